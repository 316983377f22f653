import MartletBytes
import MartletKafkaProtocol
import MartletMetrics
import MartletPartitions
import MartletQuotas
import MartletRuntime

/// Writes some families of metrics. It runs on the blocking pool, from values that were collected before.
package struct MetricsSection: Sendable {
    let write: @Sendable (inout ExpositionWriter) -> Void

    package init(_ write: @escaping @Sendable (inout ExpositionWriter) -> Void) { self.write = write }
}

/// The data for one response to `/metrics`.
struct BrokerReport: Sendable {
    let shards: [ShardReport]
    /// The metrics of the control plane.
    let cluster: MetricsSection
    let services: [MetricsSection]
    let stalls: StallReport
    let recent: RecentMetrics
    let phase: BrokerStatus.Phase
    let troubles: [BrokerStatus.Trouble]
    let logs: OpeningProgress.Logs
    let startSeconds: Double
    let build: BuildInfo
    /// The paths of the log directories.
    let directories: [String]
    /// Size and free space of each log directory's file system; nil where unknown.
    let spaces: [DirectorySpaces.Space?]
    let budgets: StateBudgets

    /// The metrics in Prometheus' text format. Kafka's metrics come first, with the names that jmx_exporter's customary
    /// rules give to them; Martlet's own follow.
    func exposition(_ process: ProcessStatistics) -> [UInt8] {
        var writer = ExpositionWriter()
        writeTopics(to: &writer)
        writeRequests(to: &writer)
        writePartitions(to: &writer)
        cluster.write(&writer)
        writeReplicas(to: &writer)
        writeBroker(to: &writer)
        writeQuotas(to: &writer)
        writeCompaction(to: &writer)
        writeDirectories(to: &writer)
        for service in services { service.write(&writer) }
        writeAccess(to: &writer)
        writeOwn(to: &writer)
        stalls.write(to: &writer)
        BrokerReport.write(process, to: &writer)
        return writer.bytes
    }

    /// The metrics that need no shard. Sums over only some of the shards would look like counters that were reset.
    static func expositionWithoutShards(
        cluster: MetricsSection, stalls: StallReport, process: ProcessStatistics
    ) -> [UInt8] {
        var writer = ExpositionWriter()
        cluster.write(&writer)
        stalls.write(to: &writer)
        write(process, to: &writer)
        return writer.bytes
    }

    /// The sum over all shards.
    func sum(_ part: (ShardReport) -> Int) -> Int { shards.reduce(0) { $0 + part($1) } }

    /// The counts of all shards together, ordered by API key.
    var apis: [(key: ApiKey, counts: ApiCounts)] {
        var merged: [ApiKey: ApiCounts] = [:]
        for shard in shards {
            for (key, counts) in shard.apis { merged[key, default: ApiCounts()].merge(counts) }
        }
        return merged.sorted { $0.key.rawValue < $1.key.rawValue }.map { ($0.key, $0.value) }
    }
}

extension ApiKey {
    /// The names under which Kafka counts requests of this API. Kafka counts consumers' fetches under two names.
    var metricNames: [String] {
        switch self {
        case .fetch: ["Fetch", "FetchConsumer"]
        default: [metricName]
        }
    }

    /// Kafka's name of the API.
    var metricName: String {
        let name = "\(self)"
        return name.prefix(1).uppercased() + name.dropFirst()
    }
}
