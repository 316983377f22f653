/// A moment on the clock that never goes back, in nanoseconds since the machine started. Arithmetic saturates.
public struct MonotonicTime: Hashable, Sendable {
    public var nanoseconds: Int64

    @inlinable
    public init(nanoseconds: Int64) { self.nanoseconds = nanoseconds }

    /// The start of the clock.
    @inlinable public static var zero: MonotonicTime { MonotonicTime(nanoseconds: 0) }
    /// Earlier than any deadline.
    @inlinable public static var distantPast: MonotonicTime { MonotonicTime(nanoseconds: .min) }
    /// Later than any deadline.
    @inlinable public static var distantFuture: MonotonicTime { MonotonicTime(nanoseconds: .max) }

    /// This moment without its fraction of a millisecond.
    @inlinable public var startOfMillisecond: MonotonicTime {
        MonotonicTime(nanoseconds: nanoseconds - nanoseconds % 1_000_000)
    }
}

extension MonotonicTime: Comparable {
    @inlinable
    public static func < (left: MonotonicTime, right: MonotonicTime) -> Bool { left.nanoseconds < right.nanoseconds }

    @inlinable
    public static func + (left: MonotonicTime, right: Interval) -> MonotonicTime {
        MonotonicTime(nanoseconds: left.nanoseconds.saturatingAdd(right.nanoseconds))
    }

    @inlinable
    public static func - (left: MonotonicTime, right: Interval) -> MonotonicTime {
        MonotonicTime(nanoseconds: left.nanoseconds.saturatingSubtract(right.nanoseconds))
    }

    @inlinable
    public static func - (left: MonotonicTime, right: MonotonicTime) -> Interval {
        Interval(nanoseconds: left.nanoseconds.saturatingSubtract(right.nanoseconds))
    }
}
