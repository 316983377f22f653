import MartletBytes
import MartletCollections
import MartletKafkaClientCore

/// What a consumer's tasks and its driver share: the fetched records, the events, and the progress.
struct RecordQueue {
    typealias Offsets = ConsumerProgress.Offsets

    /// What the task has to do when `takeRecords` has nothing for it.
    enum Step {
        case tryAgain
        case deliver(ConsumerEvent)
        /// Tell the driver that the last `revoked` or `lost` event is handled.
        case release
        case resumeFetching
        case wait(Promise<Void>)
        case fail(KafkaError)
        case end
    }

    private enum Item {
        case chunk(FetchedChunk)
        case failure(KafkaError)
    }

    /// The chunk that is being read.
    private struct Cursor {
        let chunk: FetchedChunk
        let slot: Int
        /// The indices of the records that are not handed out yet.
        var rest: Range<Int>
    }

    var progress = ConsumerProgress()
    /// The partitions according to the events that were handed out.
    var assignment: Set<TopicPartition> = []
    /// Whether nothing more will be fetched.
    var isComplete = false { didSet { wake() } }
    /// Whether nothing more is handed out, because the application has asked for that.
    var isFinished = false { didSet { wake() } }
    /// Is thrown in place of the end, if a reader has failed with records in a buffer of its own.
    var errorAfterFinish: KafkaError?
    /// Whether transactions commit the offsets. An automatic commit beside them could replace a newer offset.
    var isTransactional = false
    private(set) var failure: KafkaError?
    private(set) var bytes = 0
    /// Whether the driver has to wait for `resumeFetching`.
    private(set) var isFull = false
    private let limit: Int
    private var items = Deque<Item>()
    /// They overtake records.
    private var events = Deque<ConsumerEvent>()
    private var cursor: Cursor?
    private var isReleasing = false
    private var waiter: Promise<Void>?

    init(limit: Int) { self.limit = limit }

    var hasEnded: Bool { isFinished || (isComplete && isEmpty) }

    private var isEmpty: Bool { items.isEmpty && events.isEmpty && !isWithinChunk }
    private var isWithinChunk: Bool { cursor?.rest.isEmpty == false }

    // MARK: For the task

    private var mayHandOutRecords: Bool { events.isEmpty && !isReleasing && !isFinished }

    /// Takes records of the chunk that is being read.
    @inline(__always)
    mutating func takeRecords(atMost count: Int) -> ConsumerBatch? {
        guard let current = cursor, !current.rest.isEmpty, mayHandOutRecords else { return nil }
        let taken = current.rest.prefix(count)
        cursor?.rest = taken.upperBound..<current.rest.upperBound
        return progress.handOut(taken, of: current.chunk, slot: current.slot)
    }

    /// Takes records of any partitions, up to the next event or error.
    mutating func takeFetchedRecords(atMost count: Int) -> [ConsumerRecord] {
        var records: [ConsumerRecord] = []
        while records.count < count, mayHandOutRecords {
            if let batch = takeRecords(atMost: count - records.count) {
                records += batch
            } else if !openNextChunk() {
                break
            }
        }
        return records
    }

    mutating func advance() -> Step {
        if let failure { return .fail(failure) }
        if isFinished { return errorAfterFinish.map(Step.fail) ?? .end }
        if exchange(&isReleasing, with: false) { return .release }
        if let event = takeEvent() { return .deliver(event) }
        if isWithinChunk { return .tryAgain }
        if takeRoom() { return .resumeFetching }
        if openNextChunk() { return .tryAgain }
        if case .failure(let error)? = items.popFirst() { return .fail(error) }
        if isComplete { return .end }
        guard waiter?.isResolved != false else {
            return .fail(KafkaError(.invalidState, "another task is reading this consumer"))
        }
        let promise = Promise<Void>()
        waiter = promise
        return .wait(promise)
    }

    /// Returns true once when a full queue has room again. The caller then has to resume the driver's fetching.
    mutating func takeRoom() -> Bool {
        guard isFull, bytes < limit else { return false }
        isFull = false
        return true
    }

    private mutating func takeEvent() -> ConsumerEvent? {
        let event = events.popFirst()
        switch event {
        case .assigned(let partitions): assignment.formUnion(partitions)
        case .revoked(let partitions), .lost(let partitions):
            assignment.subtract(partitions)
            isReleasing = true
        case .records, .offsetReset, nil: break
        }
        return event
    }

    /// Returns false unless the next item is a chunk.
    private mutating func openNextChunk() -> Bool {
        cursor = nil
        guard case .chunk(let chunk)? = items.first else { return false }
        _ = items.popFirst()
        bytes -= chunk.size
        cursor = progress.open(chunk).map { Cursor(chunk: chunk, slot: $0, rest: chunk.entries.indices) }
        return true
    }

    // MARK: For the driver

    mutating func append(_ chunk: FetchedChunk) {
        if progress[chunk.partition] == nil { progress.restart(chunk.partition, at: chunk.position(after: 0)) }
        items.append(.chunk(chunk))
        bytes += chunk.size
        isFull = isFull || bytes >= limit
        wake()
    }

    /// Refuses to commit a position beyond the consumer's own, unless it is unverified. A reader with a buffer would
    /// otherwise skip records, and the position's epoch would not show that:
    ///
    /// 1. It has offsets 10 to 99 in its buffer. The broker is restored from a backup that ends at 10.
    /// 2. New records get those offsets, in the same leader epoch.
    /// 3. It finishes the old record 22, and commits 23.
    func check(toCommit positions: LogPositions) -> Result<LogPositions, KafkaError> {
        for (partition, position) in positions where !position.isUnverified {
            if let reached = progress[partition]?.position, position.offset <= reached.offset { continue }
            guard assignment.contains(TopicPartition(partition)) else {
                return .failure(KafkaError(.partitionsLost, "\(partition) is not this member's"))
            }
            let message = "\(partition) has lost records before offset \(position.offset), or was not read up to there"
            return .failure(KafkaError(.transactionAborted, message))
        }
        return .success(positions)
    }

    /// Adds the error of a partition behind its records, unless it has one there.
    mutating func append(_ error: KafkaError) {
        for case .failure(let earlier) in items where earlier.partition == error.partition { return }
        items.append(.failure(error))
        wake()
    }

    mutating func append(_ event: ConsumerEvent) {
        events.append(event)
        wake()
    }

    /// From now on nothing is handed out but this error.
    mutating func fail(_ error: KafkaError) {
        failure = failure ?? error.with { $0.isRetriable = false }
        discard(Set(progress.all.map(\.partition)))
    }

    /// Removes what was fetched from these partitions and not handed out.
    mutating func discard(_ discarded: Set<CorePartition>) {
        if let current = cursor, discarded.contains(current.chunk.partition) { cursor = nil }
        for item in exchange(&items, with: []) {
            switch item {
            case .chunk(let chunk) where discarded.contains(chunk.partition): bytes -= chunk.size
            case .failure(let error) where error.partition.map { discarded.contains($0.core) } == true: break
            default: items.append(item)
            }
        }
        wake()
    }

    mutating func move(to positions: LogPositions) {
        discard(Set(positions.keys))
        for (partition, position) in positions { progress.restart(partition, at: position) }
    }

    /// Discards what was fetched from a log that was truncated to `end`, and returns the position to fetch next.
    mutating func truncate(_ partition: CorePartition, to end: CoreLogPosition) -> CoreLogPosition {
        discard([partition])
        if let position = progress[partition]?.position, position.offset < end.offset { return position }
        progress[partition]?.move(to: end)
        return end
    }

    private mutating func wake() { waiter.take()?.resolve(.success(())) }
}
