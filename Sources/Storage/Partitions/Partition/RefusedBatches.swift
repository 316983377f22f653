public import MartletBytes
public import MartletRecords
import MartletRuntime

/// The batches of idempotent producers that one shard has lately refused with a retriable error.
///
/// A log takes any sequence from a producer that it does not know, since that producer's earlier batches may have
/// expired. Without this table that loses records:
///
/// 1. A new producer sends the sequences 0 and 1 without waiting. The first gets NOT_ENOUGH_REPLICAS.
/// 2. A follower joins the in-sync replicas, so the second is appended and acknowledged.
/// 3. librdkafka concludes that the first is in the log too, and reports it as delivered.
///
/// Three tables keep the batches of an unknown producer in order. Each is where the first batch can fail:
///
/// - **Before the log**, in this table. There may be no log or even topic yet, so it belongs to the shard. The shard of
///   the connection and that of the partition each consult their own. A later batch gets NOT_ENOUGH_REPLICAS. The retry
///   may go to another broker, so an entry ends after some later batches or minutes.
/// - **At the transaction coordinator**, in `TransactionalAppender.awaitedSequences`: the batch was held while its
///   transaction was verified, and then got a retriable error. A later batch gets OUT_OF_ORDER_SEQUENCE_NUMBER until
///   one is appended. Transactions of version 2 (KIP-890) need no entry, since their first sequence has to be 0.
/// - **In the log**, in `ProducerState.revertedEntries`: the batch was appended, but its write failed and was reverted.
///   A later batch gets NOT_ENOUGH_REPLICAS until one is appended or the producer expires.
///
/// The log keeps the batches of a known producer in order by itself. The first and the last table then only choose the
/// error: see `PartitionAppender.errorForSequenceGap`.
public final class RefusedBatches {
    /// A topic that this shard does not know yet has only the name in the request.
    public enum Topic: Hashable {
        case id(UUID)
        case name(String)
    }

    /// One epoch of a producer in one partition.
    public struct Key: Hashable {
        let topic: Topic
        let partition: Int32
        let producerID: Int64
        let producerEpoch: Int16
    }

    private struct Refusal {
        let firstSequence: Int32
        /// How many batches with later sequences have arrived since.
        var laterBatchCount = 0

        func precedes(_ header: RecordBatchHeader) -> Bool {
            RecordBatchHeader.sequence(firstSequence, precedes: header.baseSequence)
        }
    }

    /// A producer has at most five batches in flight. One that sends far more has given the refused batch up, or has
    /// sent it to another leader. A short timeout would not do, since a quota can keep the next batch in its socket for
    /// a long time.
    private static let maximumLaterBatches = 10
    /// A refusal is remembered for at least this long. That is beyond the request timeouts of clients.
    private static let generationLifetime = Interval.seconds(300)
    /// Clients can make up any number of producers, so a generation also ends at this size.
    private static let generationCapacity = 10_000

    private let loop: EventLoop
    private var current: [Key: Refusal] = [:]
    private var previous: [Key: Refusal] = [:]
    private var hasTimer = false
    /// Stored, because it is read for every batch.
    public private(set) var isEmpty = true

    init(loop: EventLoop) { self.loop = loop }

    /// Remembers a refused batch. Bytes that are not a batch of an idempotent producer are ignored.
    public func add(_ records: UnsafeMutableRawBufferPointer, topic: Topic, partition: Int32) {
        guard let header = try? RecordBatchHeader(UnsafeRawBufferPointer(records)), header.hasProducerId else { return }
        let key = Self.key(of: header, topic: topic, partition: partition)
        let earlier = remove(key)
        if let earlier, earlier.precedes(header) {
            insert(Refusal(firstSequence: earlier.firstSequence), for: key)
        } else {
            insert(Refusal(firstSequence: header.baseSequence), for: key)
        }
    }

    /// Finds the refusal of a batch that has the producer of `header` and an earlier sequence.
    public func refusal(before header: RecordBatchHeader, topic: Topic, partition: Int32) -> Key? {
        guard header.hasProducerId else { return nil }
        let key = Self.key(of: header, topic: topic, partition: partition)
        guard let refusal = current[key] ?? previous[key] else { return nil }
        return refusal.precedes(header) ? key : nil
    }

    /// Counts a batch that has arrived behind a refused one, and forgets the refusal at `maximumLaterBatches`.
    public func countBatch(after key: Key) {
        guard var refusal = remove(key) else { return }
        refusal.laterBatchCount += 1
        if refusal.laterBatchCount < Self.maximumLaterBatches { insert(refusal, for: key) }
    }

    private func insert(_ refusal: Refusal, for key: Key) {
        if current.count >= Self.generationCapacity { beginGeneration() }
        current[key] = refusal
        isEmpty = false
        scheduleGeneration()
    }

    private func remove(_ key: Key) -> Refusal? {
        let refusal = current.removeValue(forKey: key) ?? previous.removeValue(forKey: key)
        isEmpty = current.isEmpty && previous.isEmpty
        return refusal
    }

    private func beginGeneration() {
        previous = current
        current = [:]
        isEmpty = previous.isEmpty
    }

    private func scheduleGeneration() {
        guard !hasTimer, !isEmpty else { return }
        hasTimer = true
        loop.schedule(after: Self.generationLifetime) { [weak self] in
            guard let self else { return }
            hasTimer = false
            beginGeneration()
            scheduleGeneration()
        }
    }

    private static func key(of header: RecordBatchHeader, topic: Topic, partition: Int32) -> Key {
        Key(topic: topic, partition: partition, producerID: header.producerId, producerEpoch: header.producerEpoch)
    }
}
