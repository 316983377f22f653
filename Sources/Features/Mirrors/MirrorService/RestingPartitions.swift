import MartletBytes
import MartletKafkaClientCore
import MartletLogStorage
import MartletMirroring
import MartletPartitions
import MartletReplication
import MartletRuntime

/// The partitions of one `MirrorFetcher` that have nothing to do. Neither its steps nor the maintenance visit them.
///
/// A `PartitionWatch` at each broker of the source reports when one has to wake. Its other responses say that all its
/// partitions are still at their ends. A partition takes note of that only when it is needed: see `takeConfirmation`.
final class RestingPartitions {
    /// With fewer partitions it saves too little for a further connection to each broker.
    static let minimumPartitions = 32
    /// A partition rests when the source has had no record for it for this long.
    private static let idleTime = Interval.seconds(1)
    /// Nothing reports that a guarantee has become due, or that this cluster cannot take records any more.
    private static let reviewInterval = Interval.seconds(10)

    private let client: Client
    private let loop: EventLoop
    private let onWake: (MirroredPartition) -> Void
    private var bySource: [TopicPartition: MirroredPartition] = [:]
    /// By the source's brokers.
    private var watches: [Int32: PartitionWatch] = [:]
    private var nextReview = MonotonicTime(nanoseconds: 0)

    init(client: Client, loop: EventLoop, onWake: @escaping (MirroredPartition) -> Void) {
        self.client = client
        self.loop = loop
        self.onWake = onWake
    }

    var isEmpty: Bool { bySource.isEmpty }

    func accepts(_ partition: MirroredPartition) -> Bool {
        guard let idle = partition.idleSource, loop.now - idle.since >= Self.idleTime else { return false }
        return bySource[partition.source] == nil && partition.hasNothingToDo(now: loop.wallTime)
    }

    /// Lets a partition rest that `accepts` has accepted.
    func add(_ partition: MirroredPartition, wanted: WantedRecords, leader: Int32) {
        let watch = watches[leader] ?? makeWatch(at: leader)
        watches[leader] = watch
        watch.add(wanted, logStartOffset: partition.idleSource?.logStartOffset ?? -1)
        partition.watch = watch
        bySource[partition.source] = partition
    }

    func wakeAll() { for partition in bySource.values { wake(partition) } }

    func reviewIfDue() {
        guard loop.now >= nextReview else { return }
        nextReview = loop.now + Self.reviewInterval
        for partition in bySource.values {
            partition.takeConfirmation()
            if !partition.hasNothingToDo(now: loop.wallTime) { wake(partition) }
        }
    }

    private func makeWatch(at broker: Int32) -> PartitionWatch {
        PartitionWatch(client: client, node: broker) { [weak self] source, event, confirmation in
            guard let self, let partition = bySource[source] else { return }
            if let confirmation { partition.take(confirmation) }
            if event == .failed { partition.mirroring.distrust() }
            wake(partition)
        }
    }

    private func wake(_ partition: MirroredPartition) {
        partition.takeConfirmation()
        partition.watch?.remove(partition.source)
        partition.watch = nil
        partition.idleSource = nil
        bySource[partition.source] = nil
        onWake(partition)
    }
}

extension MirroredPartition {
    /// Does what the fetch would have done that the watch has last spared the partition, if it rests.
    func takeConfirmation() {
        if let confirmation = watch?.confirmation(of: source) { take(confirmation) }
    }

    fileprivate func take(_ confirmation: PartitionWatch.Confirmation) {
        guard let end = progress.sourceEnd else { return }
        progress.sourceResponded(end: end, now: confirmation.receivedAt)
        tombstones.sourceResponded(
            end: end, localEnd: end, hasRecords: hosted.log.logStartOffset < end, sentAt: confirmation.sentAt)
    }

    /// Whether everything that the source had is mirrored, committed and verified, and nothing has to be deleted or stored.
    fileprivate func hasNothingToDo(now: WallTime) -> Bool {
        let log = hosted.log
        let end = log.logEndOffset
        guard isMirroring, mirroring.isFollowing, problem == nil, hosted.mirrorAppender.obstacle == nil else {
            return false
        }
        guard progress.sourceEnd == end, progress.verified == end, hosted.replica.highWatermark == end else {
            return false
        }
        guard max(targetStartOffset, deletions.sourceStartOffset) <= log.logStartOffset else { return false }
        guard log.oldestOpenTransaction == nil, !tombstones.isStoredProvisional else { return false }
        return tombstones.guaranteeToStore(highWatermark: end, now: now) == nil
    }
}
