import MartletBytes

/// Says that the source keeps each tombstone that a mirrored partition needs, for some time.
public struct TombstoneGuarantee: Sendable, Equatable {
    /// The tombstones that a guarantee covers.
    public enum Scope: Sendable, Equatable {
        /// Those from this offset on, whichever replica of the source is read.
        case everyReplica(fromOffset: Int64)
        /// All of them, as long as no other replica is read than that of this broker.
        ///
        /// The leader epoch in which it was read shows whether another broker has led since; -1 if that is of no use.
        case oneReplica(broker: Int32, leaderEpoch: Int32 = -1)

        /// Covers no tombstone at all.
        public static let revoked = everyReplica(fromOffset: .max)
    }

    public let scope: Scope
    /// When that time begins, in milliseconds since 1970, by the clock of the mirrored partition's leader.
    public let timestamp: Int64
    /// How long the source kept tombstones then.
    public let retentionMs: Int64

    public init(scope: Scope, timestamp: Int64, retentionMs: Int64) {
        self.scope = scope
        self.timestamp = timestamp
        self.retentionMs = retentionMs
    }

    /// Reads what `encode` has written.
    ///
    /// - Throws: if fewer than 24 bytes remain.
    public init(from cursor: inout ByteCursor) throws(DecodeError) {
        let scope = try Scope(from: &cursor)
        try self.init(scope: scope, timestamp: cursor.int64(), retentionMs: cursor.int64())
    }

    /// Writes the form that both the metadata and the journal of a mirror into Apache Kafka store.
    public func encode(into writer: inout ByteWriter) {
        scope.encode(into: &writer)
        writer.write(timestamp)
        writer.write(retentionMs)
    }
}

/// A scope takes eight bytes: an offset, or two int32s of which the first is negative.
///
/// | Scope | Bytes |
/// |---|---|
/// | `everyReplica` | the offset |
/// | `oneReplica` | the complement of the leader epoch plus one, and the complement of the broker |
///
/// So a version that knows only offsets takes a replica to cover all of them. One that knows no epochs takes a replica with an
/// epoch for that of another broker, which is the safe side.
extension TombstoneGuarantee.Scope {
    fileprivate init(from cursor: inout ByteCursor) throws(DecodeError) {
        var ahead = cursor
        guard try ahead.int32() < 0 else {
            self = .everyReplica(fromOffset: try cursor.int64())
            return
        }
        let nextEpoch = ~(try cursor.int32())
        // Damaged bytes must not make a negative broker.
        let broker = ~(try cursor.int32()) & .max
        self = .oneReplica(broker: broker, leaderEpoch: nextEpoch - 1)
    }

    fileprivate func encode(into writer: inout ByteWriter) {
        switch self {
        case .everyReplica(let offset):
            writer.write(offset)
        case .oneReplica(let broker, let leaderEpoch):
            let nextEpoch = max(leaderEpoch &+ 1, 0)
            writer.write(~nextEpoch)
            writer.write(~broker)
        }
    }
}

extension FormatLevel {
    /// Whether a guarantee for one replica has a leader epoch.
    public var hasEpochsInGuarantees: Bool { self >= .eight }
}
