public import MartletClocks

/// The times of the last probes of one log directory.
public struct ProbeHistory: Sendable {
    private struct Probe {
        let time: Interval
        let end: MonotonicTime
        let storedBytes: Int
        let bulkTime: Interval
    }

    private static let length = 5
    private static let fewestForMedian = 3
    private static let mebibyte = 1 << 20

    private var probes: [Probe] = []

    public init() {}

    /// - Parameters:
    ///   - time: nil for a probe that has failed, after which nothing is known of the directory.
    ///   - storedBytes: the bytes of records that the directory has made durable since the broker's start.
    ///   - bulkTime: how long it has spent on large syncs since then.
    public mutating func add(_ time: Interval?, storedBytes: Int, bulkTime: Interval, now: MonotonicTime) {
        guard let time else { return forget() }
        probes.append(Probe(time: time, end: now, storedBytes: storedBytes, bulkTime: bulkTime))
        if probes.count > ProbeHistory.length { probes.removeFirst() }
    }

    /// To be called when the probes stop, since their times would grow stale.
    public mutating func forget() { probes = [] }

    /// nil while there are too few probes.
    public var median: Interval? {
        guard probes.count >= ProbeHistory.fewestForMedian else { return nil }
        return probes.map(\.time).sorted()[(probes.count - 1) / 2]
    }

    /// Zero without any probe.
    public var longest: Interval { probes.map(\.time).max() ?? .zero }

    /// The time by which other brokers judge the disk.
    ///
    /// A probe waits behind the writes of the logs. So the probes of a saturated disk measure its queue, and are slow on the
    /// fastest disk too. Such a disk counts as no slower than the time in which it has lately stored one MiB.
    public func syncTime(isSaturated: Bool) -> Interval? {
        guard let median else { return nil }
        guard isSaturated, load.bytesPerSecond > 0 else { return median }
        return min(median, .microseconds(Int64(ProbeHistory.mebibyte * 1_000_000 / load.bytesPerSecond)))
    }

    /// The load between the first probe and the last.
    public var load: DiskLoad {
        guard let first = probes.first, let last = probes.last else { return DiskLoad() }
        let milliseconds = Int((last.end - first.end).milliseconds)
        guard milliseconds > 0 else { return DiskLoad() }
        return DiskLoad(
            bytesPerSecond: (last.storedBytes - first.storedBytes) * 1_000 / milliseconds,
            bulkShare: Double((last.bulkTime - first.bulkTime).milliseconds) / Double(milliseconds))
    }
}
