public import Bytes
import Records
import Runtime

/// The batches of idempotent producers that one shard has lately refused with an error after which they are sent again.
///
/// A log takes any sequence from a producer that it does not know, since that producer's earlier batches may have
/// expired. Without this table that loses records:
///
/// 1. A new producer sends the sequences 0 and 1 without waiting. The first gets NOT_ENOUGH_REPLICAS.
/// 2. A follower joins the in-sync replicas, so the second is appended and acknowledged.
/// 3. librdkafka concludes that the first is in the log too, and reports it as delivered.
public final class RefusedBatches {
    /// A topic that this shard does not know yet has only the name in the request.
    public enum Topic: Hashable {
        case id(UUID)
        case name(String)
    }

    private struct Key: Hashable {
        let topic: Topic
        let partition: Int32
        let producerID: Int64
        let producerEpoch: Int16
    }

    private struct Refusal {
        let lowestSequence: Int32
        /// How many batches with higher sequences have arrived since.
        var laterBatchCount = 0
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

    /// Remembers a refused batch. Bytes that do not begin with the header of an idempotent producer's batch are
    /// ignored.
    public func add(_ records: UnsafeMutableRawBufferPointer, topic: Topic, partition: Int32) {
        guard let header = Self.header(of: records) else { return }
        let key = Self.key(of: header, topic: topic, partition: partition)
        let sequence = min(header.baseSequence, remove(key)?.lowestSequence ?? .max)
        insert(Refusal(lowestSequence: sequence), for: key)
    }

    /// Returns whether an earlier batch of the same producer was refused for this partition, and counts this batch if
    /// so.
    public func checkForBatch(before records: UnsafeMutableRawBufferPointer, topic: Topic, partition: Int32) -> Bool {
        guard let header = Self.header(of: records) else { return false }
        let key = Self.key(of: header, topic: topic, partition: partition)
        guard var refusal = current[key] ?? previous[key], refusal.lowestSequence < header.baseSequence else {
            return false
        }
        remove(key)
        refusal.laterBatchCount += 1
        if refusal.laterBatchCount < Self.maximumLaterBatches { insert(refusal, for: key) }
        return true
    }

    private func insert(_ refusal: Refusal, for key: Key) {
        if current.count >= Self.generationCapacity { beginGeneration() }
        current[key] = refusal
        isEmpty = false
        scheduleGeneration()
    }

    @discardableResult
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

    private static func header(of records: UnsafeMutableRawBufferPointer) -> RecordBatchHeader? {
        guard let header = try? RecordBatchHeader(UnsafeRawBufferPointer(records)) else { return nil }
        return header.hasProducerId ? header : nil
    }

    private static func key(of header: RecordBatchHeader, topic: Topic, partition: Int32) -> Key {
        Key(topic: topic, partition: partition, producerID: header.producerId, producerEpoch: header.producerEpoch)
    }
}
