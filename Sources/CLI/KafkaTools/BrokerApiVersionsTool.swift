import MartletAdminCore
import MartletCommandSession
import MartletKafkaClientCore
import MartletKafkaProtocol
import MartletKafkaToolSyntax

/// `kafka-broker-api-versions`. As with Kafka's tool, the exit status is 0 if any broker has listed the cluster's brokers.
struct BrokerApiVersionsTool: ToolCommand {
    static let summary = "Lists the brokers, and the versions of the requests that each serves."
    static let options = ToolConnection.adminOptions

    /// Shorter than that of the other tools, because health checks call this one.
    private static let timeoutMs: Int32 = 15_000

    private let connection: ToolConnection

    init(_ arguments: ToolArguments) throws {
        connection = try ToolConnection(admin: arguments, timeoutMs: Self.timeoutMs)
    }

    func run() throws {
        try connection.run { session in
            let cluster = try session.call { session.client.describeCluster(topics: [], completion: $0) }
            let brokers = cluster.brokers.values.sorted { $0.nodeId < $1.nodeId }
            guard !brokers.isEmpty else { throw CommandFailure("the cluster lists no broker") }
            for broker in brokers {
                let versions = try session.wait {
                    session.admin.cluster.describeVersions(at: .node(broker.nodeId), completion: $0)
                }
                session.write(Self.text(of: broker, versions: versions))
            }
        }
    }

    private static func text(of broker: ClusterMetadata.Broker, versions: Result<ApiVersionsResponse, ClientError>)
        -> String
    {
        let node = "\(broker.endpoint) (id: \(broker.nodeId) rack: \(broker.rack ?? "null") isFenced: false)"
        switch versions {
        case .success(let response): return "\(node) -> (\n\t\(lines(of: response).joined(separator: ",\n\t"))\n)\n"
        case .failure(let error): return "\(node) -> ERROR: \(error)\n"
        }
    }

    private static func lines(of response: ApiVersionsResponse) -> [String] {
        var lines: [Int16: String] = [:]
        for row in ApiVersionTable.all where row.listeners.contains(.broker) && !row.key.isOwn {
            lines[row.key.rawValue] = "\(row.name)(\(row.key.rawValue)): UNSUPPORTED"
        }
        for served in response.apiKeys { lines[served.apiKey] = line(of: served) }
        return lines.sorted { $0.key < $1.key }.map(\.value)
    }

    private static func line(of served: ApiVersionsResponse.ApiVersion) -> String {
        let range =
            served.minVersion == served.maxVersion
            ? "\(served.minVersion)" : "\(served.minVersion) to \(served.maxVersion)"
        guard let known = ApiKey(rawValue: served.apiKey)?.row else { return "UNKNOWN(\(served.apiKey)): \(range)" }
        let usability =
            if served.minVersion > known.versions.upperBound {
                "unusable: node too new"
            } else if served.maxVersion < known.versions.lowerBound {
                "unusable: node too old"
            } else {
                "usable: \(min(served.maxVersion, known.versions.upperBound))"
            }
        return "\(known.name)(\(served.apiKey)): \(range) [\(usability)]"
    }
}
