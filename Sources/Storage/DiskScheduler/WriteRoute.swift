import MartletBugInjection
import MartletLogStorage

/// The way by which a write, the batches that are staged for one segment of a log, becomes durable.
///
/// `choose` decides, and `DiskScheduler` carries it out. It asks when a write gets buffer space, or else once the write
/// is in the segment. A write passes through these states. It may be acknowledged from the one with a star on (with
/// `acks=all`, once the other in-sync replicas have come as far):
///
///     buffered   staged → in the buffer  → confirmed* → flushed → synced → released
///     logged     staged → in the segment → confirmed* → synced → released
///     direct     staged → in the segment → synced*
///     deferred   staged → in the segment* → synced
///
/// | state          | the batches are                          | after kill -9 | after a power loss |
/// |----------------|------------------------------------------|---------------|--------------------|
/// | staged         | in the request's memory, or a copy of it | lost          | lost               |
/// | in the buffer  | in memory; their entry is on its way     | may be lost   | may be lost        |
/// | in the segment | in the page cache                        | kept          | may be lost        |
/// | confirmed      | durable in the write-ahead log           | replayed      | replayed           |
/// | flushed        | the same, and in the page cache too      | replayed      | replayed           |
/// | synced         | durable in the segment                   | kept          | kept               |
/// | released       | the same, and a replay skips their entry | kept          | kept               |
///
/// So only a deferred write can be lost after its acknowledgement, and only by a power loss. *Replayed* means that the
/// next start copies the batches from the write-ahead log to their position in the segment. Recovery then truncates
/// the log at the first batch that is torn. A *release* is an entry that ends the replay of earlier writes. Without it,
/// a replay would undo a later truncation or compaction.
///
/// The states are not stored with each write. They are ranges of a log's offsets: see `Log.writtenOffset`,
/// `bufferedOffset`, `durableOffset` and `syncedOffset`. These advance in order, so a confirmed write is acknowledged
/// only after the direct writes before it are synced. A flush or a sync may overtake a confirmation. If the write-ahead
/// log has no space for an entry, it refuses it: the log is flushed and synced, and the write ends as a direct one.
enum WriteRoute {
    /// Into the log's buffer and the write-ahead log. Many such writes later reach the segment in one system call.
    case buffered
    /// Into the segment and the write-ahead log, where one sync serves the writes of all logs.
    case logged
    /// Into the segment, which the next sync round syncs. The disk gets the bytes only once.
    case direct
    /// Into the segment, which is synced when `flush.messages` or `flush.ms` says so. This is only for topics with
    /// `flush.messages` above Martlet's default of 1.
    case deferred

    /// What the route depends on besides the write itself, for one shard and one directory.
    struct Conditions {
        /// Whether the write has got memory in its log's buffer, and disk space in its segment.
        var hasBufferSpace: Bool
        /// Whether more than two logs were written lately.
        var areManyLogsWritten: Bool
        /// Bytes of entries that wait for the write-ahead log.
        var bytesInFlight: Int
        var hasDirectoryFailed: Bool
    }

    private static var largeBytes: Int64 { Threshold.writeAheadBypass.isSmall ? 1_024 : 128 << 10 }
    /// Without a limit, producers that wait for no acknowledgement could fill the memory with entries.
    private static var maximumBytesInFlight: Int { Threshold.writeAheadBytesInFlight.isSmall ? 1_024 : 16 << 20 }

    /// Chooses the route of a write, without I/O or side effects. The table in the module's README is its test.
    ///
    /// It runs for each write, and is inlined so that a condition is computed only if it is needed.
    @inline(__always)
    static func choose(for write: NextWrite, under conditions: Conditions) -> WriteRoute {
        switch write.kind {
        case .needsNoSync: return .deferred
        case .firstInSegment, .needsDirectorySync, .keepsDirectRoute, .unavailable: return .direct
        case .loggable: break
        }
        if write.byteCount >= directBytes(for: write, under: conditions) { return .direct }
        if conditions.hasDirectoryFailed || conditions.bytesInFlight >= maximumBytesInFlight { return .direct }
        return conditions.hasBufferSpace ? .buffered : .logged
    }

    /// The size from which a sync of the segment is better than writing the bytes twice.
    private static func directBytes(for write: NextWrite, under conditions: Conditions) -> Int64 {
        // A round that syncs many segments takes long.
        if conditions.areManyLogsWritten { return largeBytes }
        // It cannot be acknowledged before the sync of the earlier write, so logging it gains little.
        if write.followsUnloggedWrite { return largeBytes / 16 }
        return largeBytes / 4
    }

    var usesWriteAheadLog: Bool { self == .buffered || self == .logged }
}
