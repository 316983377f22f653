import MartletBytes
import MartletKafkaClientCore

/// What a partition's leader knows of a transaction that has records in its log, and no marker yet.
public struct OpenTransaction: Sendable, Equatable {
    public let partition: TopicPartition
    /// The offset of its first record. Readers of committed records cannot get past it.
    public let startOffset: Int64
    public let producerId: Int64
    public let producerEpoch: Int16
    /// The timestamp of the producer's last record, in milliseconds since 1970.
    public let lastTimestampMs: Int64?
    /// Of the producer's last marker; -1 if it has none.
    let coordinatorEpoch: Int32
}

/// The open transactions of some partitions.
public struct OpenTransactions: Sendable {
    /// Ordered by partition and start offset.
    public let transactions: [OpenTransaction]
    /// Why partitions are missing.
    public let problems: [ClientError]
    /// Where producers stand that have ended a transaction in a partition.
    var finished: [FinishedProducer] = []

    /// The partitions in which the transaction's producer has ended it, or a later one. With transaction version 1 only the
    /// times of the records tell that.
    public func partitions(pastTransaction open: OpenTransaction) -> [TopicPartition] {
        finished.filter { other in
            other.id == open.producerId && other.partition != open.partition
                && (other.epoch > open.producerEpoch || other.idleSinceMs ?? .min >= open.lastTimestampMs ?? .max)
        }.map(\.partition).sorted()
    }
}

struct FinishedProducer: Sendable {
    let partition: TopicPartition
    let id: Int64
    let epoch: Int32
    /// The time of its last marker; nil if it has a transaction open again.
    let idleSinceMs: Int64?
}
