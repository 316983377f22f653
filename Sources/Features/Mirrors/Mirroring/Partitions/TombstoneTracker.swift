import MartletClocks
import MartletMetadata

/// Knows from which offset on the source still has each tombstone that a mirrored partition needs.
///
/// Compaction keeps a tombstone for `delete.retention.ms` after it has removed the key's values. So each fetch gives a
/// `TombstoneGuarantee` for that long:
///
/// * It covers the offsets from the source's high watermark on, because compaction has not seen those yet.
/// * It covers all offsets if the local log is empty. Any value that is mirrored later has not been removed yet.
///
/// The records' timestamps cannot replace this, since the first copy of an old topic has old records and gaps too.
public struct TombstoneTracker {
    /// A mirror that is less far behind counts as up to date, even if the source keeps tombstones for no time at all.
    private static let shortestLifetimeMs: Int64 = 1_000
    /// About so many guarantees are kept, and stored, during the lifetime of one.
    private static let guaranteesPerLifetime: Int64 = 16
    /// Limits the writes to the metadata for topics with a short retention.
    private static let shortestRenewalMs: Int64 = 60_000

    /// How long the source keeps tombstones now; `max` if it does not compact the topic.
    public var retentionMs = Int64.max
    /// The guarantee in the metadata or in an export's journal, which outlasts a restart and a change of the leader.
    public var stored: TombstoneGuarantee?
    /// The oldest first. The newest alone would not do, because a mirror that always lags never reaches its offset.
    private var recent: [TombstoneGuarantee] = []

    public init() {}

    /// Says why a mirror halts at a gap that begins before `firstGuaranteedOffset`.
    public static func haltReason(gapAt offset: Int64) -> String {
        "the source may have removed a tombstone at offset \(offset) or later before it was mirrored: "
            + "its delete.retention.ms must be longer than an outage, a lag or a whole copy of the topic"
    }

    /// Whether fetching has to wait until a guarantee is stored. Otherwise this could happen:
    ///
    /// 1. A leader mirrors a value, and its cluster stops for a week.
    /// 2. The next leader finds no guarantee, and takes that moment for the beginning of the copy.
    public var needsFirstGuarantee: Bool { stored == nil && retentionMs != .max }

    /// Notes what a fetch has shown.
    ///
    /// - Parameters:
    ///   - localEnd: the end of the local log before the response is appended.
    ///   - hasRecords: whether that log has any.
    ///   - sentAt: when the request was sent. The response may have been under way for any time.
    public mutating func sourceResponded(end: Int64, localEnd: Int64, hasRecords: Bool, sentAt: WallTime) {
        guard stored != nil, end >= localEnd else { return }
        recent = recent.filter { isValid($0, at: sentAt) }
        if let newest = recent.last, let previous = recent.dropLast().last,
            previous.distanceMs(to: newest.timestamp) < spacingMs(after: previous)
        {
            recent.removeLast()
        }
        let offset = hasRecords ? end : localEnd
        recent.append(TombstoneGuarantee(offset: offset, timestamp: sentAt.timestamp, retentionMs: retentionMs))
    }

    /// Returns the offset from which on no gap hides a needed tombstone; `max` if any gap may.
    public func firstGuaranteedOffset(now: WallTime) -> Int64 {
        guard let stored else { return 0 }
        return (recent + [stored]).filter { isValid($0, at: now) }.map(\.offset).min() ?? .max
    }

    /// Returns the guarantee that should replace the stored one; nil if that one is recent enough.
    ///
    /// - Parameter highWatermark: that of the local log, up to which the next leader has the records.
    public func guaranteeToStore(highWatermark: Int64, now: WallTime) -> TombstoneGuarantee? {
        if needsFirstGuarantee {
            return TombstoneGuarantee(offset: 0, timestamp: now.timestamp, retentionMs: retentionMs)
        }
        guard let stored, let reached = recent.last(where: { $0.offset <= highWatermark }) else { return nil }
        // An operator raises the retention just before an outage. With the old one, the mirror would halt after it.
        if reached.retentionMs > stored.retentionMs, reached.timestamp >= stored.timestamp { return reached }
        let renewalMs = max(spacingMs(after: stored), Self.shortestRenewalMs)
        return stored.distanceMs(to: reached.timestamp) >= renewalMs ? reached : nil
    }

    private func isValid(_ guarantee: TombstoneGuarantee, at now: WallTime) -> Bool {
        guarantee.distanceMs(to: now.timestamp) < lifetimeMs(of: guarantee)
    }

    private func spacingMs(after guarantee: TombstoneGuarantee) -> Int64 {
        lifetimeMs(of: guarantee) / Self.guaranteesPerLifetime
    }

    /// A retention that was raised brings no tombstone back, so the shorter one counts. A tenth of it is a margin for
    /// clocks that differ, and for a compaction that was under way.
    private func lifetimeMs(of guarantee: TombstoneGuarantee) -> Int64 {
        let shorter = min(guarantee.retentionMs, retentionMs)
        return max(shorter - shorter / 10, Self.shortestLifetimeMs)
    }
}

extension TombstoneGuarantee {
    /// Counts in both directions, so that a guarantee from a clock that was years ahead does not last for years.
    fileprivate func distanceMs(to other: Int64) -> Int64 {
        WallTime(timestamp: max(timestamp, other)).ageMs(of: min(timestamp, other))
    }
}
