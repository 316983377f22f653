import MartletBytes
import MartletRuntime

/// The times between which something has happened. All machines of a `QueueModelRun` have the same clock.
typealias TimeWindow = ClosedRange<WallTime>

/// The settings of the share group that a `QueueModelRun` changes.
struct QueueSettings: Equatable {
    var isOrdered = true
    var blocksOnDead = false
    var delayMs: Int64 = 0
    var longestDelayMs: Int64 = 600_000
    var lockMs: Int64 = 8_000
    var backoffMs: Int64 = 200

    var blocksKeys: Bool { isOrdered && blocksOnDead }

    var texts: [String: String] {
        [
            "martlet.share.order": isOrdered ? "key" : "none",
            "martlet.share.order.on.dead": blocksOnDead ? "block" : "continue",
            "martlet.share.delay.ms": "\(delayMs)", "martlet.share.delay.max.ms": "\(longestDelayMs)",
            "share.record.lock.duration.ms": "\(lockMs)", "martlet.share.retry.backoff.ms": "\(backoffMs)",
        ]
    }

    /// Returns other settings. Most have an order, because most promises are about that.
    func changed(using generator: inout SeededGenerator) -> QueueSettings {
        // Brokers refuse to lower the longest delay, except to 0.
        let longestDelays: [Int64] = longestDelayMs == 0 ? [5_000, 600_000] : [0, 600_000, 600_000]
        var next = self
        while next == self {
            next.isOrdered = generator.chance(0.7)
            if generator.chance(0.5) { next.blocksOnDead.toggle() }
            if generator.chance(0.5) { next.delayMs = generator.any(of: [0, 0, 0, 3_000]) }
            if generator.chance(0.5) { next.longestDelayMs = generator.any(of: longestDelays) }
            if generator.chance(0.5) { next.lockMs = generator.any(of: [3_000, 8_000, 15_000]) }
            if generator.chance(0.5) { next.backoffMs = generator.any(of: [0, 200, 1_000]) }
        }
        return next
    }

    func dueTime(of job: JobRecord) -> WallTime {
        let delayed = job.timestamp + .milliseconds(delayMs)
        guard longestDelayMs > 0, let requested = job.requestedTime else { return delayed }
        return max(delayed, requested)
    }

    func refusesTime(of job: JobRecord) -> Bool {
        guard longestDelayMs > 0, let requested = job.requestedTime else { return false }
        return requested > job.timestamp + .milliseconds(longestDelayMs)
    }
}

/// Which settings a broker may have had at which time. During a change it may have the old ones or the new ones.
struct QueueSettingsHistory {
    private var earlier: [(settings: QueueSettings, window: TimeWindow)] = []
    private(set) var current: QueueSettings
    private var currentSince = WallTime.distantPast

    init(_ first: QueueSettings) { current = first }

    mutating func change(to settings: QueueSettings, during window: TimeWindow) {
        earlier.append((current, currentSince...window.upperBound))
        current = settings
        currentSince = window.lowerBound
    }

    /// The result is never empty.
    func possible(during window: TimeWindow) -> [QueueSettings] {
        let recent = earlier.reversed().prefix { $0.window.upperBound >= window.lowerBound }
        let settings = recent.filter { $0.window.overlaps(window) }.map(\.settings)
        return window.upperBound >= currentSince ? settings + [current] : settings
    }
}
