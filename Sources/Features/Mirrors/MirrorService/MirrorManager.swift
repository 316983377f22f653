import BrokerCore
import Bytes
import GroupService
import KafkaConnections
import KafkaMessages
import KafkaProtocol
import LogStorage
import MartletCollections
import Metadata
import Mirroring
import Partitions
import RegistryService
import Replication
import Runtime

/// The mirrored partitions that one shard leads, from their first fetch to their first own record.
package final class MirrorManager: ShardService {
    private static let lookInterval = Interval.milliseconds(250)

    let view: ClusterView
    let host: PartitionHost
    let writer: PartitionWriter
    let groups: GroupManager
    let controllerChannel: ControllerChannel
    let schemas: SchemaManager
    let audit: AuditLogger
    let peers: Peers<MirrorManager>
    private(set) var partitions: [PartitionKey: MirroredPartition] = [:]
    private let sessions: SessionEnvironment
    private var fetchers: [String: MirrorFetcher] = [:]
    private var isRegroupingDue = false
    private var isLookDue = false
    private(set) var hasEnded = false
    /// Only shard 0 has one, from its first use on.
    var supervisor: MirrorSupervisor?
    /// Made when the first mirror needs it, because its loop takes part in every tick.
    private(set) lazy var environment = makeEnvironment()

    package init(_ shard: ShardContext, _: Void, _ peers: Peers<MirrorManager>) {
        (view, host, writer, controllerChannel) = (shard.view, shard.partitions, shard.writer, shard.controllerChannel)
        (groups, schemas) = (shard.service(GroupManager.self), shard.service(SchemaManager.self))
        (audit, self.peers) = (shard.environment.access.audit, peers)
        sessions = shard.environment
    }

    package var apis: [ServedApi] { [ServedApi(.manageMirrors, self, ManageMirrorsHandler.handle)] }

    var loop: EventLoop { writer.loop }

    private func makeEnvironment() -> MirrorFetcher.Environment {
        let checkpoints = MirrorCheckpoints(loop, controllerChannel)
        let verifier = MirrorVerifier(loop, view.context.pool, checkpoints)
        verifier.advanced = { [unowned self, unowned verifier] partition in
            if partition.unverifiedBytes >= MirrorVerifier.readBytes / 2 { verifier.verify(partition) }
            fetchers[partition.topic.mirror]?.scheduleStep()
        }
        return .init(
            links: SocketClientLoop(loop, view.context), writer: writer, checkpoints: checkpoints,
            verifier: verifier)
    }

    // MARK: Partitions

    package func becameLeader(_ hosted: HostedPartition) {
        resigned(hosted)
        let mirrors = view.image.mirrors
        guard hosted.isReadOnly, let topic = mirrors.topics[hosted.topicID] else { return }
        partitions[hosted.key] = MirroredPartition(
            hosted, topic, mirrors.notes(of: hosted.topicID, hosted.id.partition))
        regroupSoon()
    }

    package func resigned(_ hosted: HostedPartition) {
        guard !partitions.isEmpty, let partition = partitions.removeValue(forKey: hosted.key) else { return }
        partition.hasEnded = true
        regroupSoon()
    }

    package func metadataChanged(_ delta: ClusterDelta) {
        let mirrors = delta.image.mirrors
        if peers.index == 0, !hasEnded, supervisor != nil || !mirrors.settings.isEmpty { ownSupervisor.update() }
        guard delta.mirrorsChanged else { return }
        sessions.producerWarnings = delta.image.mirrors.producerWarnings
        for (key, partition) in partitions {
            partition.topic = mirrors.topics[key.topicID] ?? partition.topic
            partition.notes = mirrors.notes(of: key.topicID, key.partition)
        }
        regroup()
    }

    package func collectMetrics(then: @escaping (Result<MetricsSection, MetricsUnavailable>) -> Void) {
        peers.callAll({ $0.report() }, then: { then(.success(MetricsSection($0.write))) })
    }

    private func report() -> MirrorsReport {
        var report = MirrorsReport(isFailing: supervisor?.reconcilers.mapValues { $0.status.problem != nil } ?? [:])
        for (key, partition) in partitions {
            report.partitions[partition.topic.mirror, default: []].append(
                MirroredPartitionStatus(key, reported: partition.status(on: loop), partition.topic, in: view.image))
        }
        return report
    }

    package func stop() {
        hasEnded = true
        for partition in partitions.values { partition.hasEnded = true }
        partitions = [:]
        regroup()
        supervisor?.end()
    }

    // MARK: Fetchers

    private func regroupSoon() {
        guard !isRegroupingDue else { return }
        isRegroupingDue = true
        loop.perform { [self] in
            isRegroupingDue = false
            regroup()
        }
    }

    /// Gives each running mirror a fetcher with its present settings and partitions.
    private func regroup() {
        let image = view.image
        let byMirror = Dictionary(grouping: partitions.values.filter(\.isMirroring), by: \.topic.mirror)
        for (name, fetcher) in fetchers
        where byMirror[name] == nil || fetcher.settings.texts != image.mirrors.settings[name] {
            fetcher.shut()
            fetchers[name] = nil
        }
        for (name, own) in byMirror {
            do throws(InvalidMirror) {
                let settings = try MirrorSettings(image.mirrors.settings[name] ?? [:])
                guard settings.state == .running else { continue }
                let fetcher =
                    if let known = fetchers[name] { known } else {
                        try MirrorFetcher(settings, of: name, node: view.nodeID, environment)
                    }
                fetchers[name] = fetcher
                fetcher.partitions = own
                fetcher.bytesPerSecond = settings.bytesPerSecond.map { limit in
                    let all = image.mirroredTopics(of: name).filter { !$0.mirrored.isPromoted }.map(
                        \.topic.partitions.count
                    )
                    .reduce(0, +)
                    return max(limit / Int64(max(all, own.count)) * Int64(own.count), 1)
                }
            } catch {
                for partition in own { partition.fail(error.description, at: loop.now) }
            }
        }
        if !partitions.isEmpty {
            writer.beforeWrites { [self] in for partition in partitions.values { promote(partition) } }
        }
        scheduleLook()
    }

    // MARK: Regular work

    private func scheduleLook() {
        guard !isLookDue, !partitions.isEmpty else { return }
        isLookDue = true
        loop.schedule(after: MirrorManager.lookInterval) { [self] in
            writer.beforeWrites { [self] in
                isLookDue = false
                look()
                scheduleLook()
            }
        }
    }

    private func look() {
        for partition in partitions.values {
            promote(partition)
            guard partition.isMirroring else { continue }
            environment.verifier.verify(partition)
            partition.hosted.mirrorAppender.deleteRecords(
                before: min(partition.wantedStart, partition.progress.verified ?? 0))
        }
        for fetcher in fetchers.values { fetcher.scheduleStep() }
    }

    /// Advances a promotion: records where the mirrored records end, writes the markers there, or releases the
    /// partition.
    private func promote(_ partition: MirroredPartition) {
        guard partition.topic.isPromoted, !partition.isChanging else { return }
        let hosted = partition.hosted
        guard let end = partition.notes.end else {
            // Every broker that can become the leader must have the same end.
            if hosted.replica.isFullyReplicated { environment.checkpoints.noteEnd(of: partition) }
            return
        }
        // A write that fails takes the markers back, so this is repeated until they are committed.
        try? hosted.mirrorAppender.finish()
        if hosted.replica.highWatermark >= end.firstOwnOffset { resigned(hosted) }
    }
}
