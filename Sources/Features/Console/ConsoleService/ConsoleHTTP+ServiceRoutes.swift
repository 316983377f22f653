import MartletBrokerCore
import MartletConfiguration
import MartletHTTPServer

extension ConsoleHTTP: ServiceRoutes {
    package var name: String { "the console" }

    package func connect(to shard: ShardContext) { shard.service(ConsoleAPIService.self).serve(self) }
}

extension ConsoleAPIService {
    package static func makeRoutes(_ configuration: BrokerConfiguration, limits: HTTPLimits) -> (any ServiceRoutes)? {
        ConsoleHTTP(configuration, limits: limits)
    }
}
