/// Where a batch comes from. This decides what the log checks, and what it writes into the header.
public enum AppendOrigin: Sendable {
    /// A producer: sequences are checked, the log gives the offsets.
    case client
    /// A coordinator of this broker: no sequence is checked, the log gives the offsets.
    case coordinator
    /// A leader, and this is a follower: offsets and epochs stay as they are.
    case replication
    /// Another cluster, of which this leader mirrors a partition: offsets stay as they are, the log gives the leader
    /// epoch.
    case mirror

    var keepsOffsets: Bool { self == .replication || self == .mirror }
}

public enum AppendOutcome: Sendable, Equatable {
    /// Staged at these offsets; durable and readable only after its write and its sync.
    case appended(AppendedBatch)
    /// The producer sent this batch before: nothing is appended. The first copy may itself still wait for its sync.
    case duplicate(AppendedBatch)
    case rejected(AppendError)
}

public struct AppendedBatch: Sendable, Equatable {
    public var baseOffset: Int64
    public var lastOffset: Int64
    /// The batch's largest timestamp, in milliseconds since 1970.
    public var maxTimestamp: Int64

    public init(baseOffset: Int64, lastOffset: Int64, maxTimestamp: Int64) {
        self.baseOffset = baseOffset
        self.lastOffset = lastOffset
        self.maxTimestamp = maxTimestamp
    }
}

/// Why a batch is not appended.
public enum AppendError: Error, Sendable, Equatable {
    /// The bytes are not one whole batch.
    case corruptMessage
    /// Larger than `max.message.bytes`.
    case messageTooLarge
    /// Larger than a segment may be.
    case recordListTooLarge
    /// The sequence does not follow the producer's last one.
    case outOfOrderSequence
    /// A newer epoch of this producer has written already.
    case invalidProducerEpoch
    /// The batch does not belong to the transaction that its producer has open.
    case invalidTransactionState
    /// A newer coordinator has written a marker already.
    case transactionCoordinatorFenced
    /// A follower got a batch whose offsets lie below its log's end.
    case outOfOrderOffset
    /// A follower's log is empty, and begins inside this batch, since its leader has deleted the records before: the
    /// log has to be restarted at the batch's base offset.
    case beginsBeforeEmptyLog
    /// A follower has only deleted records, and their last epoch is newer than that of this batch. An unclean election
    /// causes that. No truncation goes below the log's start, so the log has to be restarted there.
    case divergesFromDeletedRecords
    /// A follower got a batch of an older epoch than the one in front of it, or of a newer one than its leader's.
    case wrongLeaderEpoch
    /// The log takes no writes since a write or sync failed.
    case storage
}
