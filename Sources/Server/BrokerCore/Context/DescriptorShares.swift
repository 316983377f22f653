import HTTPServer
import MartletConfiguration

/// Divides the process's limit of open files between logs, HTTP and the connections of clients, so that no connections can
/// use up the share of the logs.
public struct DescriptorShares: Sendable {
    /// Open files for the logs of all shards.
    public let logs: Int
    /// Connections to the listeners of Kafka's protocol.
    public let connections: Int
    /// The limits of each HTTP server: that of the metrics, and that of the schema registry.
    package let http: HTTPLimits

    /// - Parameter limit: how many files the process may have open.
    public init(limit: Int, _ configuration: BrokerConfiguration) {
        logs = limit / 2
        var http = HTTPLimits()
        http.connections = max(min(http.connections, limit / 32), 2)
        self.http = http
        let ofHTTP = [configuration.observability.httpListeners, configuration.registryListeners]
            .filter { !$0.isEmpty }.reduce(0) { $0 + http.connections + $1.count * http.spareConnections }
        // The reserve is for event loops, listeners, files that are open for a moment, and logs that exceed their share
        // until some are closed.
        let reserve = 32 + limit / 16
        connections = max(limit - logs - reserve - ofHTTP, 1)
    }
}
