/// One incarnation of a producer. A higher epoch of the same id fences the lower ones (KIP-98).
public struct ProducerIDAndEpoch: Sendable, Hashable {
    public var id: Int64
    public var epoch: Int16

    /// The value that means "no producer" in requests and responses.
    public static let unknown = ProducerIDAndEpoch(id: -1, epoch: -1)

    public init(id: Int64, epoch: Int16) {
        self.id = id
        self.epoch = epoch
    }
}

/// The end of a producer's transaction, as it is written into each partition of the transaction.
public struct TransactionMarker: Sendable, Hashable {
    public let producer: ProducerIDAndEpoch
    public let isCommit: Bool
    /// The leader epoch of the partition of `__transaction_state` whose coordinator sends the marker.
    public let coordinatorEpoch: Int32

    public init(producer: ProducerIDAndEpoch, isCommit: Bool, coordinatorEpoch: Int32) {
        self.producer = producer
        self.isCommit = isCommit
        self.coordinatorEpoch = coordinatorEpoch
    }
}

/// The role of a batch of a coordinator's log in a producer's transaction.
public enum TransactionPart: Sendable, Hashable {
    /// Records that count only once a marker commits them.
    case records(of: ProducerIDAndEpoch)
    /// A marker, whose batch has no other records.
    case marker(TransactionMarker)
}
