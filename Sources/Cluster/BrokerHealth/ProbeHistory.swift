public import MartletClocks

/// The times of the last probes of one log directory.
public struct ProbeHistory: Sendable {
    private static let length = 5
    private static let fewestForMedian = 3

    private var times: [Interval] = []

    public init() {}

    /// - Parameter time: nil for a probe that has failed, after which nothing is known of the directory.
    public mutating func add(_ time: Interval?) {
        guard let time else { return forget() }
        times.append(time)
        if times.count > ProbeHistory.length { times.removeFirst() }
    }

    /// To be called when the probes stop, since their times would grow stale.
    public mutating func forget() { times = [] }

    /// nil while there are too few probes.
    public var median: Interval? {
        guard times.count >= ProbeHistory.fewestForMedian else { return nil }
        return times.sorted()[(times.count - 1) / 2]
    }

    /// Zero without any probe.
    public var longest: Interval { times.max() ?? .zero }
}
