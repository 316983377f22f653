/// The settings of one partition's log. The names are those of Kafka's topic configuration. `TopicKey` declares the
/// defaults.
public struct LogConfiguration: Sendable, Equatable {
    /// `segment.bytes`: a segment is not written past this size.
    public var segmentBytes: Int
    /// `segment.ms`: the age at which a segment that has data is rolled.
    public var segmentMs: Int64
    /// `segment.jitter.ms`: the most that is taken off `segmentMs`, by log, so that not all logs roll at once.
    public var segmentJitterMs: Int64
    /// `segment.index.bytes`: the size at which an index is full, which rolls the segment.
    public var segmentIndexBytes: Int
    /// `index.interval.bytes`: bytes of log between two entries of an index.
    public var indexIntervalBytes: Int
    /// `retention.ms`; negative means no limit.
    public var retentionMs: Int64
    /// `retention.bytes`; negative is without limit.
    public var retentionBytes: Int64
    /// `cleanup.policy`
    public var cleanupPolicy: CleanupPolicy
    /// `flush.messages`: unsynced records at which a sync is due; 1 holds every acknowledgement until its sync.
    public var flushMessages: Int64
    /// `flush.ms`: the longest that a written record stays unsynced.
    public var flushMs: Int64
    /// `file.delete.delay.ms`: how long a deleted segment stays on the disk under its `.deleted` name.
    public var fileDeleteDelayMs: Int64
    /// `preallocate`: whether a new segment gets all its disk space at once rather than in growing steps.
    public var preallocate: Bool
    /// `delete.retention.ms`: how long compaction keeps a tombstone after the pass that removed the last older record
    /// of its key.
    public var deleteRetentionMs: Int64
    /// `min.compaction.lag.ms`: the age that a record must have before it may be compacted.
    public var minCompactionLagMs: Int64
    /// `max.compaction.lag.ms`: the age at which a record is compacted whatever the ratio.
    public var maxCompactionLagMs: Int64
    /// `min.cleanable.dirty.ratio`: a log is compacted once this part of it is dirty.
    public var minCleanableDirtyRatio: Double
    /// `max.message.bytes`: the largest batch a client may append.
    public var maxMessageBytes: Int
    /// Set for a topic with `remote.storage.enable`.
    public var localRetention: LocalRetention?
    /// Whether the topic has `martlet.queue.group`, so that only records below `Log.finishedOffset` expire.
    public var waitsForQueue = false

    /// Whether the topic has `remote.storage.enable`. Its log gets a `tier` only once the uploads have caught up.
    public var isTiered: Bool { localRetention != nil }

    public init(
        segmentBytes: Int, segmentMs: Int64, segmentJitterMs: Int64, segmentIndexBytes: Int, indexIntervalBytes: Int,
        retentionMs: Int64, retentionBytes: Int64, cleanupPolicy: CleanupPolicy, flushMessages: Int64, flushMs: Int64,
        fileDeleteDelayMs: Int64, preallocate: Bool, deleteRetentionMs: Int64, minCompactionLagMs: Int64,
        maxCompactionLagMs: Int64, minCleanableDirtyRatio: Double, maxMessageBytes: Int
    ) {
        self.segmentBytes = segmentBytes
        self.segmentMs = segmentMs
        self.segmentJitterMs = segmentJitterMs
        self.segmentIndexBytes = segmentIndexBytes
        self.indexIntervalBytes = indexIntervalBytes
        self.retentionMs = retentionMs
        self.retentionBytes = retentionBytes
        self.cleanupPolicy = cleanupPolicy
        self.flushMessages = flushMessages
        self.flushMs = flushMs
        self.fileDeleteDelayMs = fileDeleteDelayMs
        self.preallocate = preallocate
        self.deleteRetentionMs = deleteRetentionMs
        self.minCompactionLagMs = minCompactionLagMs
        self.maxCompactionLagMs = maxCompactionLagMs
        self.minCleanableDirtyRatio = minCleanableDirtyRatio
        self.maxMessageBytes = maxMessageBytes
    }
}

/// What may be removed from a log that has grown old or large. Both may be set; neither keeps everything.
public struct CleanupPolicy: OptionSet, Sendable, Equatable {
    public let rawValue: UInt8

    public init(rawValue: UInt8) { self.rawValue = rawValue }

    public static let delete = CleanupPolicy(rawValue: 1)
    public static let compact = CleanupPolicy(rawValue: 2)
}

extension LogConfiguration {
    /// The size past which no segment may grow: positions in an index are 32 bits wide.
    var segmentLimit: Int64 { Int64(min(max(segmentBytes, 1), Int(Int32.max))) }

    /// The size at which a segment is rolled. Only whole segments are deleted, so a `retention.bytes` below one makes them smaller.
    var rollBytes: Int64 {
        guard cleanupPolicy.contains(.delete), retentionBytes >= 0, retentionBytes < segmentLimit else {
            return segmentLimit
        }
        let segmentsInLimit: Int64 = 8
        let smallestSegment: Int64 = 1 << 20
        return min(max(retentionBytes / segmentsInLimit, smallestSegment), segmentLimit)
    }

    /// The age at which a segment is rolled. Since only sealed segments are compacted, those of a compacted topic are
    /// rolled after `max.compaction.lag.ms` at the latest.
    var rollMs: Int64 {
        cleanupPolicy.contains(.compact) ? min(segmentMs, max(maxCompactionLagMs, 1)) : segmentMs
    }

    /// How long compaction may leave a log alone to which nobody writes. A `segment.ms` below ten minutes is meant for busy
    /// logs, and would give each record of a quiet one its own segment and its own pass.
    var quietMs: Int64 { min(max(segmentMs, 600_000), max(maxCompactionLagMs, 1)) }

    /// Entries of `size` bytes that an index may hold.
    func indexCapacity(entrySize: Int) -> Int { max(segmentIndexBytes / entrySize, 1) }
}
