import MartletKafkaProtocol
import MartletPartitions
import MartletReplication

/// What a response says about a partition that has no records for the client.
struct IdleOffsets {
    let highWatermark: Int64
    let lastStableOffset: Int64
    let logStartOffset: Int64
    /// Whether the list of aborted transactions is empty, as for `read_committed`, or null.
    let listsAbortedTransactions: Bool

    init(_ header: FetchResponsePartition) {
        highWatermark = header.highWatermark
        lastStableOffset = header.lastStableOffset
        logStartOffset = header.logStartOffset
        listsAbortedTransactions = header.abortedTransactions != nil
    }

    func fill(_ header: inout FetchResponsePartition) {
        header.highWatermark = highWatermark
        header.lastStableOffset = lastStableOffset
        header.logStartOffset = logStartOffset
        if listsAbortedTransactions { header.abortedTransactions = [] }
    }
}

/// One partition of a fetch context, with the offsets last sent to the client.
final class FetchInterest: PartitionSubscriber {
    var target: FetchTarget
    unowned let context: FetchContext
    var isDirty = false
    /// The index in `FetchInterests.all`.
    var position = 0
    /// Set in a kept context while a read would find no records, but only these offsets. Any change of the partition or of the
    /// request clears it.
    var idleOffsets: IdleOffsets?
    var subscriberIndex = 0
    /// Whether the partition was removed from its context. A running read may still refer to it.
    private(set) var isWithdrawn = false
    /// The high watermark in the last response. With -1, the next response includes the partition in any case.
    var sentHighWatermark: Int64 = -1
    var sentLogStartOffset: Int64 = -1
    private weak var publisher: (any PartitionPublisher)?

    init(_ target: FetchTarget, context: FetchContext) {
        self.target = target
        self.context = context
    }

    /// Makes a withdrawn interest stand for another partition of its context, which saves an allocation.
    func reuse(for target: FetchTarget) {
        precondition(isWithdrawn && !isDirty, "nothing refers to the former partition")
        self.target = target
        isWithdrawn = false
        sentHighWatermark = -1
        sentLogStartOffset = -1
    }

    /// Applies what another request without a session says about the partition.
    func request(_ wanted: FetchPartition) {
        guard wanted != target.wanted else { return }
        target.wanted = wanted
        idleOffsets = nil
    }

    func isSameTopic(as other: FetchInterest) -> Bool { target.key.isSameTopic(as: other.target.key) }

    /// Subscribes to changes of the partition, unless it is subscribed already. Does nothing once the partition was
    /// removed from its context, which can happen while a fetch still reads.
    func subscribe(to publisher: any PartitionPublisher) {
        guard !isWithdrawn, self.publisher !== publisher else { return }
        self.publisher?.unsubscribe(self)
        self.publisher = publisher
        publisher.subscribe(self)
        // The high watermark may have moved since the read, which the end of a follower's feed does not show.
        if context.isPrivileged { context.markDirty(self) }
    }

    func withdraw() {
        isWithdrawn = true
        idleOffsets = nil
        guard let publisher else { return }
        publisher.unsubscribe(self)
        self.publisher = nil
    }

    func partitionMoved(bytes: Int) {
        guard !isWithdrawn else { return }
        context.arrived(bytes: bytes, in: self)
    }

    func partitionClosed() {
        publisher = nil
        guard !isWithdrawn else { return }
        context.arrived(bytes: .max, in: self)
    }
}
