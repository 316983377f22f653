import MartletBugInjection
import MartletClocks

/// Decides which segments of a log may go. It is asked about one after the other, the oldest first.
struct RetentionCheck {
    private let configuration: LogConfiguration
    private let tier: RemoteTier?
    private let localStartOffset: Int64
    /// Compaction may have removed records below this offset from the disk.
    private let compactedEnd: Int64
    /// For each damaged segment, by base offset, the newest timestamp of the next intact one.
    private var timestampsAfterDamage: [Int64: Int64] = [:]
    private let now: WallTime
    private let scope: RetentionScope
    private let isDiskFull: Bool
    var bounds = ExpiryBounds.unbounded
    /// The bytes of the segments that have not been removed.
    private var remainingSize: Int64
    /// Whether the bucket has records of the log before the next segment.
    private var hasOlderRecords: Bool

    init(of log: Log, now: WallTime, scope: RetentionScope, isDiskFull: Bool) {
        configuration = log.configuration
        tier = log.tier
        localStartOffset = log.localStartOffset
        // Where the gaps are is not known. They are older than the tier, so its first removal covers them.
        let hasLocalGaps = log.hasGaps && !log.hasRemoteRecords
        compactedEnd = hasLocalGaps ? .max : log.compactedEnd
        self.now = now
        self.scope = scope
        self.isDiskFull = isDiskFull
        remainingSize = log.size
        hasOlderRecords = log.hasRemoteRecords
        var laterTimestamp: Int64?
        for segment in log.segments.segments.reversed() {
            if !segment.damage.isEmpty {
                timestampsAfterDamage[segment.baseOffset] = laterTimestamp
            } else if segment.maxTimestamp >= 0 {
                laterTimestamp = segment.maxTimestamp
            }
        }
    }

    /// Returns nil if the segment stays. With `localRetention`, it also stays until the bucket's copy is verified.
    func reason(toDelete segment: Segment) -> DeletionReason? {
        if segment.nextOffset <= localStartOffset { return .startOffset }
        if PlantedBug.retentionOvertakesStart.isOn, segment.baseOffset < localStartOffset { return .startOffset }
        guard scope >= .size else { return nil }
        if configuration.cleanupPolicy.contains(.delete) {
            if scope == .all, segment.nextOffset <= bounds.byTime, isExpired(segment) { return .time }
            if segment.nextOffset <= bounds.bySize, isSurplus(segment, limit: configuration.retentionBytes) {
                return .size
            }
        }
        return scope == .all && mayLeaveDisk(segment) ? .localRetention : nil
    }

    mutating func remove(_ segment: Segment, because reason: DeletionReason) {
        remainingSize -= segment.size
        switch reason {
        case .localRetention: hasOlderRecords = true
        case .time, .size: hasOlderRecords = false
        case .startOffset: break
        }
    }

    /// A deletion takes all earlier records with it, so those in the bucket have to be expired too. Otherwise:
    ///
    /// 1. Today's records have left the disk.
    /// 2. A producer loads records with the timestamps of last year.
    /// 3. Their segment expires at once, and the log's start passes today's records.
    ///
    /// Records in the bucket that have no timestamp were written before this segment's last write.
    private func isExpired(_ segment: Segment) -> Bool {
        let limit = configuration.retentionMs
        guard isOlder(segment.retentionTimestamp, than: limit), segment.isNewestTimeConfirmed else { return false }
        // The age of damaged records is unknown, and the time of a file is too little to have all replicas delete them.
        if let later = timestampsAfterDamage[segment.baseOffset], !isOlder(later, than: limit) { return false }
        guard hasOlderRecords, let tier else { return true }
        return isOlder(max(tier.maxTimestamp, segment.lastModified), than: limit)
    }

    /// A segment waits until the metadata on this disk says that the bucket has it. Otherwise:
    ///
    /// 1. etcd stores the pointer `0..<1000`, and all replicas remove these records.
    /// 2. All brokers crash before they have written their copies of the metadata, and etcd loses its log.
    /// 3. The metadata is recovered from the copies, with the pointer `0..<900`. The log has a hole.
    ///
    /// A full disk cannot wait for that, because the copy needs the space of these very segments.
    private func mayLeaveDisk(_ segment: Segment) -> Bool {
        guard let tier, let limits = configuration.localRetention else { return false }
        if isDiskFull { return segment.nextOffset <= tier.offsets.upperBound }
        guard segment.nextOffset <= tier.durableEnd else { return false }
        if isRestOfCompactedPart(segment) { return true }
        // The records stay in the bucket, so it does no harm to overlook some without a timestamp.
        let newest = segment.maxTimestamp >= 0 ? segment.maxTimestamp : segment.lastModified
        // One record from the future would keep all later segments on the disk.
        let timestamp = newest > now.timestamp ? segment.createdAt.timestamp : newest
        return isOlder(timestamp, than: limits.ms) || isSurplus(segment, limit: limits.bytes)
    }

    /// The segments from the time when a tiered topic was compacted leave the disk together. Otherwise:
    ///
    /// 1. The bucket has a value and its tombstone. This replica has compacted its log further, and has neither.
    /// 2. The segment that had the value leaves the disk, and the one that had the tombstone stays.
    /// 3. A reader gets the value from the bucket, and never its tombstone.
    func isRestOfCompactedPart(_ segment: Segment) -> Bool {
        hasOlderRecords && segment.baseOffset < compactedEnd
    }

    /// - Parameter limit: milliseconds; negative means no limit.
    private func isOlder(_ timestamp: Int64, than limit: Int64) -> Bool {
        let (age, overflows) = now.timestamp.subtractingReportingOverflow(timestamp)
        return limit >= 0 && !overflows && age > limit
    }

    /// Whether the log has `limit` bytes without the segment. A negative limit means none.
    private func isSurplus(_ segment: Segment, limit: Int64) -> Bool {
        limit >= 0 && remainingSize - segment.size >= limit
    }
}
