import Admin
import ArgumentParsing
import CommandSession
import KafkaClientCore
import KafkaConnections
import Runtime
import SchemaClient

/// The option that says where the schema registry is.
struct RegistryOptions: ParsableArguments {
    @Option(valueName: "URL", help: "The schema registry, such as http://localhost:8081. (default: ask the broker)")
    var registry: String?

    func client(_ connection: ClusterOptions) throws -> RegistryClient {
        let configured = connection.settings["schema.registry.url"].map { String($0.prefix { $0 != "," }) }
        let url = try registry ?? configured ?? RegistryOptions.find(connection)
        return RegistryClient(
            url: url, timeout: .seconds(Int64(connection.timeout)),
            access: try RegistryAccess(to: url, connection.settings))
    }

    private static func find(_ connection: ClusterOptions) throws -> String {
        var location = RegistryLocation.unknown
        try ClusterSession.run(connection) { session in
            let preferred = connection.bootstrap.endpoints
            session.call({ session.admin.cluster.findRegistry(preferring: preferred, completion: $0) }) {
                location = $0
                session.finish()
            }
        }
        switch location {
        case .found(let url): return url
        case .notAuthorized:
            throw SchemaFailure(
                "this user may not ask the brokers where the schema registry is. Name it with --registry https://HOST:PORT, "
                    + "or by schema.registry.url in the client's settings")
        case .unknown:
            throw SchemaFailure(
                "no broker says where a schema registry is. Name one with --registry URL, or start the broker with "
                    + "--set \(RegistryLocation.setting)=\(connection.settings["sasl.mechanism"] == nil ? "" : "https://")localhost:8081"
            )
        }
    }
}

extension RegistryAccess {
    init(to url: String, _ settings: ClientSettings) throws {
        try self.init(to: url, security: settings.security) { settings[$0] }
    }
}
