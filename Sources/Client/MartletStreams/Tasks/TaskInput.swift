import MartletClient
import MartletCollections

/// One partition that a task reads, with the records that are fetched.
final class TaskInput {
    let partition: TopicPartition
    /// Its index in the plan.
    let source: Int
    /// For a repartition topic whose order matters.
    let buffer: ReorderBuffer?
    /// The offset after all that is fetched, including markers of transactions.
    var fetchedOffset: Int64 = 0
    /// How many more offsets the last fetch has seen; nil before the first one.
    var lag: Int64?
    /// Whether the first record may be an `UnfinishedRecord`. It saves the others a lookup.
    var mayBeUnfinished = true
    /// The memory of the fetched records, in bytes.
    private(set) var size = 0
    /// Of the last record that was appended.
    private(set) var lastOffset: Int64?
    private var records = Deque<(record: ConsumerRecord, size: Int)>()

    init(partition: TopicPartition, source: Int, buffer: ReorderBuffer?) {
        self.partition = partition
        self.source = source
        self.buffer = buffer
    }

    var first: ConsumerRecord? { records.first?.record }
    /// Whether the partition has no more records than the fetched ones, as far as is known.
    var isCaughtUp: Bool { lag == 0 }
    /// The records before it are processed, or wait in the buffer.
    var readOffset: Int64 { first?.offset ?? fetchedOffset }
    /// That of the first record that is not processed; nil if all fetched ones are.
    var unprocessedPosition: LogPosition? { buffer?.heldPosition ?? first?.position }
    /// The records before it are processed.
    var processedOffset: Int64 { unprocessedPosition?.offset ?? fetchedOffset }

    func append(_ record: ConsumerRecord, size: Int) {
        records.append((record: record, size: size))
        self.size += size
        lastOffset = record.offset
    }

    func removeFirst() { size -= records.popFirst()?.size ?? 0 }

    /// Forgets all that is fetched.
    func rollBack() {
        buffer?.forgetPositions()
        fetchedOffset = 0
        lag = nil
        mayBeUnfinished = true
        size = 0
        lastOffset = nil
        records = Deque()
    }
}
