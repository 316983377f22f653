import MartletAdminCore
import MartletArgumentParsing
import MartletCommandSession
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletRuntime
import MartletSchemaClient
import MartletTopicRecords

/// The option that says where the schema registry is.
struct RegistryOptions: ParsableArguments {
    @Option(valueName: "URL", help: "The schema registry, such as http://localhost:8081. (default: ask the broker)")
    var registry: String?

    func client(_ connection: ClusterOptions) throws -> RegistryClient {
        try client(at: url(of: locate(connection), connection), connection)
    }

    /// Like `client(_:)`, for a session that is already running.
    func findClient(
        _ connection: ClusterOptions, in session: ClusterSession,
        completion: @escaping (Result<RegistryClient, any Error>) -> Void
    ) {
        if let url = configuredURL(connection) { return completion(Result { try client(at: url, connection) }) }
        session.admin.cluster.findRegistry(preferring: connection.bootstrap.endpoints) { location in
            completion(Result { try client(at: url(of: location.get(), connection), connection) })
        }
    }

    /// A decoder with which records are compared; nil if no registry is known.
    func filterDecoder(_ connection: ClusterOptions) throws -> SchemaDecoder? {
        switch try locate(connection) {
        case .found(let url): return SchemaDecoder(try client(at: url, connection))
        case .unknown: return nil
        case .notAuthorized:
            Terminal.current().writeError(
                "note: records with a schema are compared as bytes; --registry URL decodes them\n")
            return nil
        }
    }

    private func client(at url: String, _ connection: ClusterOptions) throws -> RegistryClient {
        // A registry that the brokers have named is one of them.
        let isConfigured = configuredURL(connection) != nil
        let isBroker = { (host: String) in !isConfigured || connection.bootstrap.endpoints.contains { $0.host == host }
        }
        return RegistryClient(
            url: url, timeout: .seconds(Int64(connection.timeout)),
            access: try RegistryAccess(to: url, connection.settings), isBroker: isBroker)
    }

    private func configuredURL(_ connection: ClusterOptions) -> String? {
        registry ?? connection.settings["schema.registry.url"].map { String($0.prefix { $0 != "," }) }
    }

    private func locate(_ connection: ClusterOptions) throws -> RegistryLocation {
        if let url = configuredURL(connection) { return .found(url: url) }
        let preferred = connection.bootstrap.endpoints
        return try ClusterSession.run(connection) { session in
            try session.call { session.admin.cluster.findRegistry(preferring: preferred, completion: $0) }
        }
    }

    private func url(of location: RegistryLocation, _ connection: ClusterOptions) throws -> String {
        switch location {
        case .found(let url): return url
        case .notAuthorized:
            throw SchemaFailure(
                "this user may not ask the brokers where the schema registry is. Name it with --registry https://HOST:PORT, "
                    + "or by schema.registry.url in the client's settings")
        case .unknown:
            let listener = connection.settings["sasl.mechanism"] == nil ? "localhost:8081" : "https://:8081"
            throw SchemaFailure(
                "no broker says where a schema registry is. Name one with --registry URL, or start each broker with "
                    + "the setting \(RegistryLocation.setting)=\(listener)")
        }
    }
}

extension RegistryAccess {
    init(to url: String, _ settings: ClientSettings) throws {
        try self.init(to: url, security: settings.security) { settings[$0] }
    }
}
