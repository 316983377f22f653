import Bytes
import MartletCollections

/// What a consumer's task and its driver share: what is fetched, what is handed out, and what is processed.
///
/// What was handed out counts as processed when more is requested.
struct RecordQueue {
    typealias Offsets = [CorePartition: Int64]

    /// What the task has to do when `takeRecords` has nothing for it.
    enum Step {
        case tryAgain
        case deliver(ConsumerEvent)
        /// Tell the driver that the last `revoked` or `lost` event is processed.
        case release
        case resumeFetching
        case wait(Promise<Void>)
        case fail(KafkaError)
        case end
    }

    enum Item {
        case chunk(FetchedChunk)
        case failure(KafkaError)
    }

    /// Counts of the records of the chunk that is being read.
    private struct Cursor {
        let chunk: FetchedChunk
        var processed = 0
        var delivered = 0
        var limit: Int
    }

    private struct Progress {
        /// Of the next record to hand out, unless the cursor is in this partition.
        var position: Int64
        /// Where to go back to if a transaction is aborted.
        var committed: Int64
    }

    /// Whether nothing more will be fetched.
    var isComplete = false { didSet { wake() } }
    private let limit: Int
    private(set) var bytes = 0
    /// Whether the driver has to wait for `resumeFetching`.
    private(set) var isFull = false
    private var items = Deque<Item>()
    /// They overtake records.
    private var events = Deque<ConsumerEvent>()
    private var cursor: Cursor?
    private var partitions: [CorePartition: Progress] = [:]
    private var isReleasing = false
    /// Whether a partition has gone with records that were handed out and not committed.
    private var hasOrphans = false
    private var failure: KafkaError?
    private var waiter: Promise<Void>?

    init(limit: Int) { self.limit = limit }

    // MARK: For the task

    mutating func takeRecords(atMost count: Int) -> ConsumerBatch? {
        guard let first = cursor?.delivered, let limit = cursor?.limit else { return nil }
        cursor?.processed = first
        guard first < limit, events.isEmpty, !isReleasing else { return nil }
        let end = first + min(count, limit - first)
        cursor?.delivered = end
        return cursor.map { ConsumerBatch(chunk: $0.chunk, range: first..<end) }
    }

    mutating func advance() -> Step {
        if let failure { return .fail(failure) }
        if exchange(&isReleasing, with: false) { return .release }
        if let event = events.popFirst() {
            switch event {
            case .revoked, .lost: isReleasing = true
            case .records, .assigned, .offsetReset: break
            }
            return .deliver(event)
        }
        if let cursor, cursor.delivered < cursor.limit { return .tryAgain }
        closeCursor()
        if isFull, bytes < limit {
            isFull = false
            return .resumeFetching
        }
        switch items.popFirst() {
        case .failure(let error): return .fail(error)
        case .chunk(let chunk):
            bytes -= chunk.size
            // A chunk begins before the last commit if the log has become shorter. An abort must not jump over its records.
            if let committed = partitions[chunk.partition]?.committed {
                partitions[chunk.partition]?.committed = min(committed, chunk.position(after: 0))
            }
            cursor = Cursor(chunk: chunk, limit: chunk.entries.count)
            return .tryAgain
        case nil where isComplete: return .end
        case nil where waiter?.isResolved == false:
            return .fail(KafkaError(.invalidState, "another task is reading this consumer"))
        case nil:
            let promise = Promise<Void>()
            waiter = promise
            return .wait(promise)
        }
    }

    /// The offsets after all that was handed out, which counts as processed from now on.
    mutating func offsetsToCommit() -> Result<Offsets, KafkaError> {
        if let failure { return .failure(failure) }
        if let delivered = cursor?.delivered { cursor?.processed = delivered }
        return .success(processedOffsets)
    }

    /// Fails if the transaction may have results of records that another member will read again.
    mutating func transactionalOffsets() -> Result<Offsets, KafkaError> {
        hasOrphans
            ? .failure(KafkaError(.partitionsLost, "a partition was revoked before its records were committed"))
            : offsetsToCommit()
    }

    mutating func committed(_ offsets: Offsets) {
        for (partition, offset) in offsets { partitions[partition]?.committed = offset }
    }

    func position(of partition: CorePartition) -> Int64? {
        guard let cursor, cursor.delivered > 0, cursor.chunk.partition == partition else {
            return partitions[partition]?.position
        }
        return cursor.chunk.position(after: cursor.delivered)
    }

    // MARK: For the driver

    var processedOffsets: Offsets {
        var offsets = partitions.mapValues { $0.position }
        if let cursor { offsets[cursor.chunk.partition] = cursor.chunk.position(after: cursor.processed) }
        return offsets
    }

    mutating func append(_ chunk: FetchedChunk) {
        if partitions[chunk.partition] == nil {
            partitions[chunk.partition] = Progress(
                position: chunk.position(after: 0), committed: chunk.position(after: 0))
        }
        items.append(.chunk(chunk))
        bytes += chunk.size
        isFull = isFull || bytes >= limit
        wake()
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
        discard(Set(partitions.keys))
    }

    /// Removes what was fetched from these partitions and not handed out.
    mutating func discard(_ discarded: Set<CorePartition>) {
        if let current = cursor, discarded.contains(current.chunk.partition) {
            if current.delivered == 0 { cursor = nil } else { cursor?.limit = current.delivered }
        }
        for item in exchange(&items, with: []) {
            switch item {
            case .chunk(let chunk) where discarded.contains(chunk.partition): bytes -= chunk.size
            case .failure(let error) where error.partition.map { discarded.contains($0.core) } == true: break
            default: items.append(item)
            }
        }
        wake()
    }

    mutating func move(to offsets: Offsets) {
        discard(Set(offsets.keys))
        for (partition, offset) in offsets {
            // An abort still has to bring back the records that were handed out before.
            let uncommitted = partitions[partition].flatMap {
                position(of: partition) == $0.committed ? nil : $0.committed
            }
            partitions[partition] = Progress(position: offset, committed: min(uncommitted ?? offset, offset))
        }
        if let current = cursor?.chunk.partition, offsets[current] != nil { cursor = nil }
    }

    /// Discards what was fetched from a log that was truncated to `end`, and returns the offset to fetch next.
    mutating func truncate(_ partition: CorePartition, to end: Int64) -> Int64 {
        discard([partition])
        return min(position(of: partition) ?? end, end)
    }

    /// Returns where the partitions with uncommitted records have to be moved to.
    mutating func beginRewind() -> Offsets {
        hasOrphans = false
        return partitions.mapValues { $0.committed }.filter { position(of: $0) != $1 }
    }

    mutating func remove(_ partition: CorePartition) {
        if position(of: partition) != partitions[partition]?.committed { hasOrphans = true }
        if cursor?.chunk.partition == partition { cursor = nil }
        partitions[partition] = nil
    }

    private mutating func closeCursor() {
        guard let cursor = cursor.take(), let before = partitions[cursor.chunk.partition] else { return }
        let position = cursor.chunk.position(after: cursor.delivered)
        // Markers of transactions are nothing to go back for.
        let isClean = cursor.delivered == 0 && before.committed == before.position
        partitions[cursor.chunk.partition] = Progress(
            position: position, committed: isClean ? position : before.committed)
    }

    private mutating func wake() { waiter.take()?.resolve(.success(())) }
}
