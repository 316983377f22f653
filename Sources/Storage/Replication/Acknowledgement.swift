public import MartletBytes

/// Identifies the produce request, or the coordinator, that waits for a batch. The partition only stores the token and
/// does not interpret it.
public struct AcknowledgementToken: Sendable, Hashable {
    /// The shard to which the acknowledgement goes.
    public var shard: ShardIndex
    /// The place of the batch in its request.
    public var slot: Int32
    /// The number of the connection's session on its shard. Numbers are not reused.
    public var session: UInt64
    /// The request on that connection.
    public var request: UInt64

    @inlinable
    public init(shard: ShardIndex, slot: Int32, session: UInt64, request: UInt64) {
        self.shard = shard
        self.slot = slot
        self.session = session
        self.request = request
    }

    /// The `session` of a coordinator's token. No connection has this number.
    public static let coordinatorSession: UInt64 = 0

    /// Whether a coordinator waits for the batch, and not a connection.
    public var isOfCoordinator: Bool { session == AcknowledgementToken.coordinatorSession }
}

/// The outcome of a batch that a produce request waits for.
public struct Acknowledgement: Sendable {
    public var token: AcknowledgementToken
    public var outcome: Outcome

    public enum Outcome: Sendable {
        /// The batch is as durable as its topic demands, and is below the high watermark.
        case committed
        /// The write or its sync failed. The batch may or may not be on the disk.
        case failed(StorageFailure)
    }
}

/// Why a partition accepts no writes.
public enum StorageFailure: Sendable, Equatable {
    /// The disk is full. Writes succeed again once there is space.
    case outOfSpace
    /// A write or a sync failed. The log directory accepts no more writes until a restart has recovered it.
    case fenced
    /// The partition was closed, because its topic was deleted or the broker stops.
    case closed
    /// The broker does not lead the partition any more. Another one may still commit the batch, or have cut it.
    case deposed
    /// The log directory does not respond. The batch stays in the log, and may still be committed.
    case stalled
}
