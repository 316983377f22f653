import MartletClocks

/// The measured use of each quota, in a table of limited size.
///
/// Each shard has such a table for the whole broker. It counts the use of its own connections at once, and that of
/// other shards when their reports arrive. If there are more than `capacity` measures, those that were unused for
/// longest are dropped. A measure without use for an hour is always dropped.
public struct QuotaUsage<Key: Hashable & Sendable>: Sendable {
    /// The use of a measure since the last report.
    public struct Report: Sendable {
        public let key: Key
        public let amount: Double
    }

    /// The values of a measure at one time.
    public struct Measure: Sendable {
        public let key: Key
        /// The use per second.
        public let rate: Double
        /// The recent pauses of clients: their length in milliseconds per second, and their number per second.
        public let throttledMs: Double
        public let throttles: Double
    }

    private struct Entry {
        var sensor = RateSensor()
        var lastUse: MonotonicTime
        var throttledMs = RateSensor()
        var throttles = RateSensor()

        init(at now: MonotonicTime) { lastUse = now }

        mutating func count(_ amount: Double, now: MonotonicTime, _ window: QuotaWindow) {
            sensor.record(amount, now: now, window)
            lastUse = now
        }
    }

    public let window: QuotaWindow
    private let capacity: Int
    private let reports: Bool
    private let idleTime = Interval.seconds(3_600)
    /// The window of Kafka's averages.
    private let throttleWindow = QuotaWindow(samples: 2, sampleMs: 30_000)
    private var entries: [Key: Entry] = [:]
    private var unreported: [Key: Double] = [:]

    /// - Parameter reports: whether use is collected for `takeReports`.
    public init(window: QuotaWindow, capacity: Int = 10_000, reports: Bool = false) {
        self.window = window
        self.capacity = max(capacity, 1)
        self.reports = reports
    }

    public var count: Int { entries.count }

    /// Counts an amount that was used. A negative amount takes back what was counted before.
    ///
    /// - Parameter limit: per second, above 0.
    /// - Returns: how long the client has to pause, in milliseconds; 0 if it is within the limit.
    public mutating func record(_ amount: Double, of key: Key, limit: Double, now: MonotonicTime) -> Int64 {
        if reports { unreported[key, default: 0] += amount }
        let window = window
        return withEntry(of: key, now: now) { entry in
            entry.count(amount, now: now, window)
            return entry.sensor.throttleMs(above: limit, now: now, window)
        }
    }

    /// Records the throttle time that a client was given.
    public mutating func throttled(_ key: Key, ms: Int64, now: MonotonicTime) {
        let window = throttleWindow
        withEntry(of: key, now: now) { entry in
            entry.lastUse = now
            entry.throttledMs.record(Double(ms), now: now, window)
            entry.throttles.record(1, now: now, window)
        }
    }

    // MARK: - Between shards

    /// Returns the use of this shard's clients since the last call.
    public mutating func takeReports() -> [Report] {
        defer { unreported.removeAll(keepingCapacity: true) }
        return unreported.compactMap { key, amount in amount == 0 ? nil : Report(key: key, amount: amount) }
    }

    /// Counts the use of another shard's clients.
    public mutating func add(_ reports: [Report], now: MonotonicTime) {
        let window = window
        for report in reports {
            withEntry(of: report.key, now: now) { $0.count(report.amount, now: now, window) }
        }
    }

    // MARK: - Looking

    /// All measures, in no particular order.
    public func measures(now: MonotonicTime) -> [Measure] {
        entries.map { key, entry in
            Measure(
                key: key, rate: entry.sensor.rate(now: now, window),
                throttledMs: entry.throttledMs.rate(now: now, throttleWindow),
                throttles: entry.throttles.rate(now: now, throttleWindow))
        }
    }

    /// Drops the measures without use for an hour.
    public mutating func expire(now: MonotonicTime) {
        for (key, entry) in entries where now - entry.lastUse >= idleTime { entries[key] = nil }
    }

    // MARK: - Keeping

    private mutating func withEntry<Value>(of key: Key, now: MonotonicTime, _ body: (inout Entry) -> Value) -> Value {
        if entries.count >= capacity, entries[key] == nil { evictIfFull(now: now) }
        return body(&entries[key, default: Entry(at: now)])
    }

    /// Drops an eighth of the measures, so that the next new measures need no search.
    private mutating func evictIfFull(now: MonotonicTime) {
        expire(now: now)
        guard entries.count >= capacity else { return }
        let oldest = entries.sorted { $0.value.lastUse < $1.value.lastUse }.prefix(max(capacity / 8, 1))
        for (key, _) in oldest { entries[key] = nil }
    }
}
