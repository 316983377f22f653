public import Bytes
import Records
import Runtime

/// The batches of idempotent producers that one shard has lately refused with an error after which they are sent again.
///
/// A log takes any sequence from a producer that it does not know, since that producer's earlier batches may have expired.
/// Without this table that loses records:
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
        let expiry: MonotonicTime
    }

    /// For how long after a refusal a producer is expected to send the batch again. Clients wait for a second at most.
    private static let retention = Interval.seconds(10)
    /// Clients can make up any number of producers. Refusals beyond these are not remembered.
    private static let capacity = 20_000

    private let loop: EventLoop
    private var refusals: [Key: Refusal] = [:]
    /// Stored, because it is read for every batch.
    public private(set) var isEmpty = true

    init(loop: EventLoop) { self.loop = loop }

    /// Remembers a refused batch. Bytes that do not begin with the header of an idempotent producer's batch are ignored.
    public func add(_ records: UnsafeMutableRawBufferPointer, topic: Topic, partition: Int32) {
        guard let header = Self.header(of: records) else { return }
        let key = Self.key(of: header, topic: topic, partition: partition)
        guard refusals.count < Self.capacity || refusals[key] != nil else { return }
        let sequence = min(header.baseSequence, lowestSequence(of: key) ?? .max)
        refusals[key] = Refusal(lowestSequence: sequence, expiry: loop.now + Self.retention)
        if isEmpty { scheduleExpiry() }
        isEmpty = false
    }

    /// Whether an earlier batch of the same producer was refused for this partition.
    public func hasBatch(before records: UnsafeMutableRawBufferPointer, topic: Topic, partition: Int32) -> Bool {
        guard let header = Self.header(of: records),
            let refused = lowestSequence(of: Self.key(of: header, topic: topic, partition: partition))
        else { return false }
        return refused < header.baseSequence
    }

    private func lowestSequence(of key: Key) -> Int32? {
        guard let refusal = refusals[key], loop.now < refusal.expiry else { return nil }
        return refusal.lowestSequence
    }

    private func scheduleExpiry() {
        loop.schedule(after: Self.retention) { [weak self] in self?.removeExpired() }
    }

    private func removeExpired() {
        refusals = refusals.filter { loop.now < $0.value.expiry }
        isEmpty = refusals.isEmpty
        if !isEmpty { scheduleExpiry() }
    }

    private static func header(of records: UnsafeMutableRawBufferPointer) -> RecordBatchHeader? {
        guard let header = try? RecordBatchHeader(UnsafeRawBufferPointer(records)) else { return nil }
        return header.hasProducerId ? header : nil
    }

    private static func key(of header: RecordBatchHeader, topic: Topic, partition: Int32) -> Key {
        Key(topic: topic, partition: partition, producerID: header.producerId, producerEpoch: header.producerEpoch)
    }
}
