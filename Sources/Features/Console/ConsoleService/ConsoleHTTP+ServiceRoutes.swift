import BrokerCore
import HTTPServer
import MartletConfiguration

extension ConsoleHTTP: ServiceRoutes {
    package var name: String { "the console" }

    package func connect(to shard: ShardContext) { shard.service(ConsoleManager.self).serve(self) }
}

extension ConsoleManager {
    package static func makeRoutes(_ configuration: BrokerConfiguration, limits: HTTPLimits) -> (any ServiceRoutes)? {
        ConsoleHTTP(configuration, limits)
    }
}
