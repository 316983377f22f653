import MartletBytes
import MartletKafkaConnections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletLogStorage
import MartletMetadata
import MartletPartitions
import MartletReplication
import MartletRuntime

/// Measures the rates of a shard's topics and connections, and reports them with the sizes of its logs and its
/// refused writes.
package final class UsageService: ShardService {
    /// One shard's part of a response to DescribeUsage.
    struct Report: Sendable {
        /// In the order of the request, with only what the shard has measured.
        var topics: [DescribeUsageResponse.TopicUsage] = []
        var clients: [DescribeUsageResponse.ConnectedClient] = []
        var history: [DescribeUsageResponse.RateSample] = []
        var refusedWrites: [DescribeUsageResponse.RefusedWrites] = []
        var refusedConnections: [DescribeUsageResponse.RefusedConnections] = []
        /// By log directory.
        var directoryBytes: [Int64] = []
    }

    let peers: Peers<UsageService>
    private unowned let shard: ShardContext
    private var traffic = TrafficSampler()
    private var lastSample: MonotonicTime

    package init(shard: ShardContext, shared _: Void, peers: Peers<UsageService>) {
        self.shard = shard
        self.peers = peers
        lastSample = shard.loop.now
        shard.loop.repeat(every: .seconds(5)) { [unowned self] in sample() }
    }

    package var apis: [ServedApi] { [ServedApi(.describeUsage, self, DescribeUsageHandler.handle)] }

    package func stop() { refusedWrites.logDueEntries() }

    package func collectMetrics(completion: @escaping (Result<MetricsSection, MetricsUnavailable>) -> Void) {
        let connections = shard.connections?.acceptor.refusals.metrics()
        peers.callAll { service in
            service.refusedWrites.metrics(topics: service.shard.topics)
        } completion: { writes in
            let section = MetricsSection { writer in
                writes.write(to: &writer)
                connections?.write(to: &writer)
            }
            completion(.success(section))
        }
    }

    private var refusedWrites: RefusedWriteMonitor { shard.environment.refusedWrites }

    private var sessions: [ClientSession] {
        guard let connections = shard.connections else { return [] }
        return Array(connections.sessions.all)
    }

    private func sample() {
        let loop = shard.loop
        let seconds = Double((loop.now - lastSample).nanoseconds) / 1e9
        lastSample = loop.now
        traffic.sample(
            shard.topics.entries.lazy.map { ($0.id, $0.metrics.counts) }, after: seconds, now: loop.wallTime)
        for session in sessions {
            session.usage.activity.sample(after: seconds)
            session.counters.advance(to: loop.now)
        }
    }

    /// Makes the next report's `recordsEnd` exact in the partitions that this shard leads.
    func findRecordsEnds(in topics: [UUID], completion: @escaping () -> Void) {
        let routes = topics.lazy.flatMap { [shard] in shard.topics[$0]?.partitions ?? [] }
        let led = routes.compactMap(\.hosted).filter(\.replica.isLeader)
        RecordsEndSearch.run(in: led, loop: shard.loop, completion: completion)
    }

    /// Reports what this shard has measured, as far as the request wants it.
    ///
    /// - Parameter owner: whose connections and refused writes are reported; nil for everybody's.
    func report(on topics: [UUID], request: DescribeUsageRequest, owner: Principal?) -> Report {
        var report = Report(topics: topics.map { usage(of: $0, withPartitions: request.includePartitions) })
        if request.includeClients {
            report.clients = sessions.filter { owner == nil || $0.identity.principal == owner }.map(describe)
        }
        if request.includeRefusedWrites { report.refusedWrites = refusedWrites.describeEntries(of: owner) }
        if request.includeRefusedConnections, owner == nil {
            report.refusedConnections = shard.connections?.acceptor.refusals.describeEntries() ?? []
        }
        guard request.includeBroker else { return report }
        report.history = traffic.history(now: shard.loop.wallTime)
        report.directoryBytes = shard.view.context.directories.map { _ in 0 }
        shard.topics.forEachHosted { report.directoryBytes[$0.directory.rawValue] += $0.log.size }
        return report
    }

    private func usage(of id: UUID, withPartitions: Bool) -> DescribeUsageResponse.TopicUsage {
        var topic = DescribeUsageResponse.TopicUsage(rates: traffic.rates(of: id))
        let routes = shard.topics[id]?.partitions ?? []
        let image = shard.view.image
        let isBackedUp = image.isBackedUp(id)
        if isBackedUp { topic.leaderRemoteBytes = 0 }
        if isBackedUp, let time = image.remote.store?.completePointTime {
            topic.restorePointAgeMs = shard.loop.wallTime.ageMs(of: time)
        }
        for index in routes.indices {
            guard let hosted = routes[index].hosted else { continue }
            let size = hosted.log.size
            topic.replicaCount += 1
            topic.replicaBytes += size
            guard hosted.replica.isLeader else { continue }
            var row = DescribeUsageResponse.PartitionUsage(
                partitionIndex: Int32(index), size: size, startOffset: hosted.log.logStartOffset,
                endOffset: hosted.replica.highWatermark)
            if isBackedUp {
                row.remoteSize = image.remote[hosted.key].size
                topic.leaderRemoteBytes += row.remoteSize
            }
            if hosted.log.configuration.isTiered { row.localStartOffset = hosted.log.localStartOffset }
            topic.leaderCount += 1
            topic.leaderBytes += row.size
            let skipped = SkippedOffsets(image.remote.skippedOffsets(of: hosted.key))
            row.skippedOffsets = skipped.bounds
            if withPartitions, hosted.recordsEnd < row.endOffset { row.recordsEnd = hosted.recordsEnd }
            topic.leaderRecords &+= skipped.recordCount(from: row.startOffset, to: row.endOffset)
            if withPartitions { topic.partitions.append(row) }
        }
        return topic
    }

    private func describe(_ session: ClientSession) -> DescribeUsageResponse.ConnectedClient {
        let access = session.identity.access
        let activity = session.usage.activity
        let (bytesIn, bytesOut) = activity.bytes
        var client = DescribeUsageResponse.ConnectedClient(
            clientId: activity.clientID, software: session.usage.software?.description.clippedForAudit,
            principal: access.login.principal.description.clippedForAudit, host: access.host, port: access.peer.port,
            listener: access.listener, connectedMs: activity.connectedAt.timestamp, requests: activity.requests,
            bytesIn: bytesIn, bytesOut: bytesOut, rates: activity.rates, writes: activity.writes.names.sorted(),
            reads: activity.reads.names.sorted(), telemetryDueMs: session.telemetryDueMs ?? -1)
        session.counters.report(in: &client, now: shard.loop.now)
        return client
    }
}
