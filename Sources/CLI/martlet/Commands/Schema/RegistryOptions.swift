import Admin
import ArgumentParsing
import CommandSession
import KafkaClientCore
import KafkaConnections
import KafkaProtocol
import Runtime
import SchemaClient

/// The option that says where the schema registry is.
struct RegistryOptions: ParsableArguments {
    private static let setting = "martlet.registry.listeners"

    @Option(valueName: "URL", help: "The schema registry, such as http://localhost:8081. (default: ask the broker)")
    var registry: String?

    func client(_ connection: ClusterOptions) throws -> RegistryClient {
        let configured = connection.settings["schema.registry.url"].map { String($0.prefix { $0 != "," }) }
        let url = try registry ?? configured ?? RegistryOptions.find(connection)
        return RegistryClient(
            url: url, timeout: .seconds(Int64(connection.timeout)),
            access: try RegistryAccess(to: url, connection.settings))
    }

    /// The registry of the first broker that serves one; those named by `--bootstrap` come first.
    private static func find(_ connection: ClusterOptions) throws -> String {
        var found: String?
        var isRefused = false
        try ClusterSession.run(connection) { session in
            func query(_ brokers: ArraySlice<(id: Int32, address: BrokerAddress)>) {
                guard found == nil, let broker = brokers.first else { return session.finish() }
                session.admin.settings.describe(of: [.broker(broker.id)], names: [setting]) { results in
                    let listeners = (try? results.first?.get())?.first?.value ?? ""
                    if case .failure(let error) = results.first, error.code == .broker(.clusterAuthorizationFailed) {
                        isRefused = true
                    }
                    found = url(of: listeners, on: broker.address.host)
                    query(brokers.dropFirst())
                }
            }
            session.client.describeCluster { result in
                switch result {
                case .failure(let error): session.fail(error)
                case .success(let cluster):
                    var brokers = cluster.brokers.map { (id: $0.key, address: $0.value.endpoint) }
                    _ = brokers.partition { !connection.bootstrap.endpoints.contains($0.address) }
                    query(brokers[...])
                }
            }
        }
        guard found != nil || !isRefused else {
            throw SchemaFailure(
                "this user may not ask the brokers where the schema registry is. Name it with --registry https://HOST:PORT, "
                    + "or by schema.registry.url in the client's settings")
        }
        guard let found else {
            throw SchemaFailure(
                "no broker says where a schema registry is. Name one with --registry URL, or start the broker with "
                    + "--set \(setting)=\(connection.settings["sasl.mechanism"] == nil ? "" : "https://")localhost:8081"
            )
        }
        return found
    }

    /// nil unless a listener has a fixed port.
    static func url(of listeners: String, on brokerHost: String) -> String? {
        guard let listener = listeners.split(separator: ",").first, let colon = listener.lastIndex(of: ":"),
            let port = UInt16(listener[colon...].filter(\.isNumber)), port != 0
        else { return nil }
        let scheme = listener.contains("https://") ? "https://" : "http://"
        let host = listener[..<colon].filter { $0 != " " }.replacing(scheme, with: "")
        // The broker's "localhost" is not that of this machine, where another registry may run.
        let isRelative = ["", "0.0.0.0", "[::]", "localhost", "127.0.0.1", "[::1]"].contains(host)
        return scheme + (isRelative ? "\(BrokerAddress(host: brokerHost, port: port))" : "\(host):\(port)")
    }
}

extension RegistryAccess {
    init(to url: String, _ settings: ClientSettings) throws {
        try self.init(to: url, security: settings.security) { settings[$0] }
    }
}
