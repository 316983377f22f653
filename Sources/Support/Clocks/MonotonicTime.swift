/// A moment on the clock that never goes back, in nanoseconds since the machine started.
public struct MonotonicTime: Hashable, Sendable {
    public var nanoseconds: Int64

    @inlinable
    public init(nanoseconds: Int64) { self.nanoseconds = nanoseconds }

    /// Later than any deadline.
    public static let distantFuture = MonotonicTime(nanoseconds: .max)
}

extension MonotonicTime: Comparable {
    @inlinable
    public static func < (left: MonotonicTime, right: MonotonicTime) -> Bool { left.nanoseconds < right.nanoseconds }

    @inlinable
    public static func + (left: MonotonicTime, right: Interval) -> MonotonicTime {
        MonotonicTime(nanoseconds: left.nanoseconds.saturatingAdd(right.nanoseconds))
    }

    @inlinable
    public static func - (left: MonotonicTime, right: MonotonicTime) -> Interval {
        let (difference, overflow) = left.nanoseconds.subtractingReportingOverflow(right.nanoseconds)
        return overflow ? .forever : Interval(nanoseconds: difference)
    }
}
