import MartletConfiguration
import MartletHTTPServer

/// Divides the process's limit of open files between logs, HTTP and the connections of clients, so that no connections
/// can use up the share of the logs.
public struct DescriptorShares: Sendable {
    /// Open files for the logs of all shards.
    public let logs: Int
    /// Connections to the listeners of Kafka's protocol.
    public let connections: Int
    /// The limits of each HTTP server: that of the metrics, and that of the schema registry.
    package let http: HTTPLimits

    /// Divides `limit`, the number of files that the process may have open.
    public init(limit: Int, configuration: BrokerConfiguration) {
        logs = limit / 2
        var http = HTTPLimits()
        http.connections = max(min(http.connections, limit / 32), 2)
        self.http = http
        var ofHTTP = 0
        let servers = [configuration.observability.httpListeners, configuration.registryListeners]
        for listeners in servers where !listeners.isEmpty {
            ofHTTP += http.connections + listeners.count * http.spareConnections
        }
        // The reserve is for event loops, listeners, files that are open for a moment, and logs that exceed their share
        // until some are closed.
        let reserve = 32 + limit / 16
        connections = max(limit - logs - reserve - ofHTTP, 1)
    }
}
