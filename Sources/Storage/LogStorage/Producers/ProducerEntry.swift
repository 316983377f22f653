import MartletClocks

/// What the log remembers of one producer: enough to recognise batches that are sent again, and gaps.
struct ProducerEntry: Sendable {
    /// Where a batch has come from.
    enum Source: Sendable {
        case client
        /// A coordinator, a leader that has just taken the batch, or the end of the log's files. A leader's budget has admitted
        /// these producers, so their number is bounded.
        case recentCopy
        /// A history of any length, such as the one that a new replica fetches.
        case backlog
    }

    /// -1 when only a marker of an unknown producer was seen.
    var epoch: Int16 = -1
    /// Whether its newest batch is a marker.
    var endsWithMarker = false
    /// That of its newest batch.
    var source = Source.recentCopy
    var coordinatorEpoch: Int32 = -1
    /// That of its newest batch. The client chooses it, unless the batch is a marker.
    var lastTimestamp: Int64 = -1
    /// When this broker got its newest batch, or a later time. It is not stored, and in the distant future while unknown.
    var arrivalTime = WallTime.distantFuture
    /// The first offset of the transaction that is open.
    var transactionStart: Int64?
    var batches = RecentBatches()

    /// Whether it has ended a transaction, and has written nothing since.
    var isFinished: Bool { endsWithMarker && transactionStart == nil }

    /// The producer has not been heard after this time.
    var lastHeard: WallTime { isFinished && lastTimestamp >= 0 ? WallTime(timestamp: lastTimestamp) : arrivalTime }

    /// Whether `lastHeard` is the true time, and not that of a start or of a replica's catching up.
    var isLastHeardExact: Bool { isFinished || source == .client }
}

/// One batch of a producer.
struct SequencedBatch: Sendable, Equatable {
    // In this order the fields need no padding, which would be a fifth of a producer's memory.
    var lastSequence: Int32
    var offsetDelta: Int32
    var lastOffset: Int64
    var timestamp: Int64

    /// Fills a place that has no batch.
    static var unused: SequencedBatch {
        SequencedBatch(lastSequence: -1, lastOffset: -1, offsetDelta: 0, timestamp: -1)
    }

    init(lastSequence: Int32, lastOffset: Int64, offsetDelta: Int32, timestamp: Int64) {
        self.lastSequence = lastSequence
        self.lastOffset = lastOffset
        self.offsetDelta = offsetDelta
        self.timestamp = timestamp
    }

    var firstOffset: Int64 { lastOffset - Int64(offsetDelta) }

    /// Sequences wrap from 2³¹ − 1 to 0.
    var firstSequence: Int32 {
        Int32(truncatingIfNeeded: (Int64(lastSequence) - Int64(offsetDelta)) & 0x7FFF_FFFF)
    }
}

/// A producer's newest batches, oldest first: as many as a client may have in flight.
struct RecentBatches: Sendable {
    static let capacity = 5

    private var storage: InlineArray<5, SequencedBatch>
    private(set) var count = 0

    init() {
        storage = InlineArray(repeating: .unused)
    }

    subscript(index: Int) -> SequencedBatch {
        precondition(index < count, "no such batch")
        return storage[index]
    }

    var last: SequencedBatch? { count > 0 ? storage[count - 1] : nil }

    mutating func append(_ batch: SequencedBatch) {
        if count == RecentBatches.capacity {
            for index in 1..<count { storage[index - 1] = storage[index] }
            count -= 1
        }
        storage[count] = batch
        count += 1
    }

    mutating func removeAllButLast() {
        guard let last else { return }
        storage[0] = last
        count = 1
    }

    func first(firstSequence: Int32, lastSequence: Int32) -> SequencedBatch? {
        for index in 0..<count {
            let batch = storage[index]
            if batch.lastSequence == lastSequence, batch.firstSequence == firstSequence { return batch }
        }
        return nil
    }
}
