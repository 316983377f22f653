import Bytes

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
}
