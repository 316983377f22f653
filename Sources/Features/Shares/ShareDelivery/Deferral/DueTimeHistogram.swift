import MartletClocks

/// Counts how many of a large set of records are not due yet, in bounded memory. It serves only reports.
///
/// Without it, the overdue records of a group whose workers have stopped would count as scheduled, and not as lag. It
/// counts the records in buckets of time, and doubles their width whenever there are too many. A record counts as not due
/// until its bucket has ended.
struct DueTimeHistogram: Equatable, Sendable {
    private static let maximumBuckets = 1_024

    /// How many records are in the buckets that had not ended at the last `advance`.
    private(set) var count: Int64 = 0
    /// By the start of the bucket, in milliseconds since 1970.
    private var buckets: [Int64: Int64] = [:]
    private var widthMs: Int64 = 1_000
    /// Records that are due before this time are in no bucket.
    private var start: Int64 = 0

    mutating func add(_ due: WallTime) {
        guard due.timestamp >= start else { return }
        buckets[bucket(of: due.timestamp), default: 0] += 1
        count += 1
        while buckets.count > Self.maximumBuckets { widenBuckets() }
    }

    /// Takes back an `add`.
    mutating func remove(_ due: WallTime) {
        guard due.timestamp >= start else { return }
        buckets[bucket(of: due.timestamp)]? -= 1
        count -= 1
    }

    /// Drops the buckets that have ended.
    mutating func advance(to wall: WallTime) {
        let current = bucket(of: wall.timestamp)
        guard current > start else { return }
        start = current
        buckets = buckets.filter { $0.key >= current }
        count = buckets.values.reduce(0, +)
    }

    private func bucket(of timestamp: Int64) -> Int64 { timestamp - timestamp % widthMs }

    private mutating func widenBuckets() {
        widthMs *= 2
        let narrow = buckets
        buckets = [:]
        for (timestamp, count) in narrow { buckets[bucket(of: timestamp), default: 0] += count }
    }
}
