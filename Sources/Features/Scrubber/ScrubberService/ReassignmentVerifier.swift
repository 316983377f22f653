import MartletBrokerCore
import MartletBytes
import MartletCollections
import MartletConfiguration
import MartletController
import MartletKafkaMessages
import MartletLogStorage
import MartletLogging
import MartletMetadata
import MartletPartitions
import MartletRuntime
import MartletScrubbing

/// Completes the reassignments that make no full copy, once this broker's replica can read all that the leaving ones have.
///
/// Each remaining broker does this, and the first one to succeed ends it for all. A replica is *queued*, then *read*, and
/// then *judged* until its reassignment has ended. Nothing is stored: after a restart, the replica is read again.
final class ReassignmentVerifier {
    private static let shortPause = Interval.seconds(1)
    private static let longPause = Interval.seconds(10)

    private let replicas: LocalReplicas
    private let remote: RemoteReplicas
    private let comparer: ReplicaComparer
    private let controllerChannel: ControllerChannel
    /// The check of each reassignment that waits for this broker.
    private var checks: [TopicIDPartition: ReplicaScrub] = [:]
    private var queue: Deque<ReplicaScrub> = []
    private var reading: ReplicaScrub?
    /// The reassignments that the next decision completes.
    private var verified: [(check: ReplicaScrub, partitionEpoch: Int32)] = []
    private var isCompleting = false
    private var log = LimitedLogger(Logger(label: "scrubber"), limit: 1)

    init(
        replicas: LocalReplicas, remote: RemoteReplicas, comparer: ReplicaComparer, controllerChannel: ControllerChannel
    ) {
        self.replicas = replicas
        self.remote = remote
        self.comparer = comparer
        self.controllerChannel = controllerChannel
    }

    func metadataChanged(_ delta: ClusterDelta) {
        checks = checks.filter { isAwaited($0.key) }
        if let reading, !isCurrent(reading) { cancelReading() }
        let topics = delta.changedTopics.compactMap { delta.image.topics[$0] }
        let shrinking = topics.filter { topic in topic.partitions.contains { !$0.removingReplicas.isEmpty } }
        for key in replicas.keys(in: shrinking) where isAwaited(key) && checks[key] == nil { enqueue(key) }
        readNext()
    }

    func stop() {
        checks = [:]
        cancelReading()
    }

    /// The controller has ended any other reassignment whose replicas are in sync.
    private func isAwaited(_ key: TopicIDPartition) -> Bool {
        guard let state = replicas.state(of: key), !state.removingReplicas.isEmpty else { return false }
        let node = replicas.view.nodeID
        let awaited = state.replicasAwaitedByReassignment + [node]
        return !state.removingReplicas.contains(node) && awaited.allSatisfy(state.inSyncReplicas.contains)
    }

    private func isCurrent(_ check: ReplicaScrub) -> Bool { checks[check.key] === check }

    // MARK: Reading

    private func enqueue(_ key: TopicIDPartition) {
        let settings = replicas.view.configuration.current
        let rate = ScrubRate(bytesPerSecond: max(settings.balancer.bytesPerSecond, settings.scrubber.bytesPerSecond))
        let check = ReplicaScrub(of: key, rate: rate, replicas: replicas)
        checks[key] = check
        queue.append(check)
    }

    private func cancelReading() {
        reading?.cancel()
        reading = nil
    }

    private func readNext() {
        while reading == nil, let check = queue.popFirst() {
            guard isCurrent(check) else { continue }
            reading = check
            check.start { [self] result in
                reading = nil
                comparer.record(result, of: check.key)
                if case .success = result { judge(check) } else { readAgainLater(check) }
                readNext()
            }
        }
    }

    private func readAgainLater(_ check: ReplicaScrub) {
        replicas.loop.schedule(after: Self.longPause) { [self] in
            guard isCurrent(check) else { return }
            enqueue(check.key)
            readNext()
        }
    }

    // MARK: Judging

    private func judge(_ check: ReplicaScrub, after pause: Interval) {
        replicas.loop.schedule(after: pause) { [self] in judge(check) }
    }

    private func judge(_ check: ReplicaScrub) {
        guard isCurrent(check), let state = replicas.state(of: check.key) else { return }
        replicas.describe(check.key) { [self] result in
            guard case .success(let facts) = result else { return readAgainLater(check) }
            // A log forgets its damage when it is opened again, so only a new read shows that a repair has worked.
            if facts.corruptOffsets != check.remainingDamage {
                if isCurrent(check) { enqueue(check.key) }
                return readNext()
            }
            // A broker that was removed from the cluster does not come back with its records.
            let leaving = state.removingReplicas.filter { replicas.view.image.brokers[$0] != nil }
            let conclude = { [self] (isConfirmed: Bool) in
                if isConfirmed { return complete(check, partitionEpoch: state.partitionEpoch) }
                log.warning(
                    "a reassignment waits: a replica that is to leave may have records that are damaged here or in the bucket",
                    at: replicas.loop.now, metadata: ["partition": "\(replicas.name(of: check.key))"])
                judge(check, after: Self.longPause)
            }
            confirmLoss(of: facts.corruptOffsets, in: check.key, on: leaving) { [self] isConfirmed in
                guard isConfirmed, facts.hasRemoteRecords, !leaving.isEmpty else { return conclude(isConfirmed) }
                verifyBucket(of: check.key, forDisksOf: leaving, completion: conclude)
            }
        }
    }

    /// Verifies the bucket's copy of the records that these brokers have on their disks, and this one does not. A broker that
    /// does not respond may have any record.
    private func verifyBucket(
        of key: TopicIDPartition, forDisksOf brokers: [NodeID], completion: @escaping (Bool) -> Void
    ) {
        remote.send(ReadReplicaRequest(topicId: key.topicID, partition: key.partition), to: brokers) {
            [replicas] responses in
            let start = responses?.map(\.startOffset).min() ?? 0
            replicas.verifyRemoteRecords(of: key, from: start, completion: completion)
        }
    }

    /// Finds out whether none of the brokers can read a record at these offsets. A failed repair does not prove that: this
    /// disk may have been full, or the other broker away.
    private func confirmLoss(
        of ranges: [Range<Int64>], in key: TopicIDPartition, on brokers: [NodeID], completion: @escaping (Bool) -> Void
    ) {
        guard let offsets = ranges.first, !brokers.isEmpty else { return completion(true) }
        remote.send(CompareReplicasRequest(reading: offsets, of: key, committedIn: nil), to: brokers) {
            [self] responses in
            guard let responses, !responses.contains(where: \.hasRecords),
                let end = responses.map(\.readEndOffset).min(), end > offsets.lowerBound
            else { return completion(false) }
            let rest = end < offsets.upperBound ? [end..<offsets.upperBound] : []
            confirmLoss(of: rest + ranges.dropFirst(), in: key, on: brokers, completion: completion)
        }
    }

    // MARK: Completing

    private func complete(_ check: ReplicaScrub, partitionEpoch: Int32) {
        verified.append((check, partitionEpoch))
        completeVerified()
    }

    /// Makes one decision at a time. With one for each partition, a failover would wait behind thousands of them.
    private func completeVerified() {
        guard !isCompleting else { return }
        let batch = exchange(&verified, with: []).filter { isCurrent($0.check) }
        guard !batch.isEmpty else { return }
        isCompleting = true
        let partitions = batch.map { (key: $0.check.key, epoch: $0.partitionEpoch) }
        controllerChannel.decide { controller, _ in
            let records = partitions.flatMap {
                controller.completeVerifiedReassignment(of: $0.key, partitionEpoch: $0.epoch).records
            }
            return ControllerResult(records: records, reply: ())
        } completion: { [self] (_: Void?) in
            replicas.loop.schedule(after: Self.shortPause) { [self] in
                isCompleting = false
                completeVerified()
                // This does nothing for the reassignments that have ended.
                for entry in batch { judge(entry.check) }
            }
        }
    }
}
