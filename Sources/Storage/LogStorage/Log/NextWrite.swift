/// What a log knows about its next write. The disk scheduler chooses the write's route from it (`WriteRoute`).
public struct NextWrite {
    /// What it takes to make a write durable.
    public enum Kind {
        /// It extends a segment, so an entry in the write-ahead log is enough.
        case loggable
        /// It begins a segment. A replay of the write-ahead log creates no file.
        case firstInSegment
        /// It depends on a change of the partition's directory, which only a sync of the log makes durable: the offset
        /// checksums that a first gap needs, or the removal of what a failed write has left.
        case needsDirectorySync
        /// Its topic has `flush.messages` above 1, so no acknowledgement waits for a sync.
        case needsNoSync
        /// It has been given the direct route already: see `Log.keepDirectRoute`.
        case keepsDirectRoute
        /// Nothing is staged, or the log has failed or is retired.
        case unavailable
    }

    public let kind: Kind
    public let byteCount: Int64
    /// Whether an earlier write was not logged, and waits for the sync of its segment.
    public let followsUnloggedWrite: Bool
    /// Whether the write-ahead log has earlier writes of this log that are not released.
    public let followsLoggedWrite: Bool
}

extension Log {
    /// Describes the write that is under way, or else the one that `takeWrite` would return.
    public var nextWrite: NextWrite {
        let hasDirectRoute = !staged.isEmpty && staged[0].hasDirectRoute
        return NextWrite(
            kind: hasDirectRoute ? .keepsDirectRoute : nextWriteKind, byteCount: nextWriteBytes,
            followsUnloggedWrite: hasUnloggedWrites, followsLoggedWrite: hasLoggedWrites)
    }

    /// Remembers that the next write was given the direct route before it is made. That route is safe for any batch, so
    /// it also holds for those that join the write later.
    public func keepDirectRoute() { staged[0].hasDirectRoute = true }

    var nextWriteKind: NextWrite.Kind {
        guard !staged.isEmpty, failure == nil else { return .unavailable }
        if configuration.flushMessages > 1 { return .needsNoSync }
        if staged[0].position == 0 { return .firstInSegment }
        if nextWriteHasFirstGap || syncState.writeAhead.needsDirectSync { return .needsDirectorySync }
        return .loggable
    }
}
