/// A moment by the wall clock, to the millisecond. That clock can jump in both directions. Arithmetic saturates.
public struct WallTime: Hashable, Sendable {
    /// Milliseconds since 1970, as records, messages and files state a time.
    public var timestamp: Int64

    @inlinable
    public init(timestamp: Int64) { self.timestamp = timestamp }

    /// Earlier than any reading of the clock.
    @inlinable public static var distantPast: WallTime { WallTime(timestamp: .min) }
    /// Later than any reading of the clock.
    @inlinable public static var distantFuture: WallTime { WallTime(timestamp: .max) }

    /// How many milliseconds old a timestamp is at this moment; 0 if it lies in the future.
    @inlinable
    public func ageMs(of earlier: Int64) -> Int64 { max(timestamp.saturatingSubtract(earlier), 0) }
}

extension WallTime: Comparable {
    @inlinable public static func < (left: WallTime, right: WallTime) -> Bool { left.timestamp < right.timestamp }

    /// Adds the whole milliseconds of an interval.
    @inlinable
    public static func + (left: WallTime, right: Interval) -> WallTime {
        WallTime(timestamp: left.timestamp.saturatingAdd(right.milliseconds))
    }

    /// Subtracts the whole milliseconds of an interval.
    @inlinable
    public static func - (left: WallTime, right: Interval) -> WallTime {
        WallTime(timestamp: left.timestamp.saturatingSubtract(right.milliseconds))
    }

    @inlinable
    public static func - (left: WallTime, right: WallTime) -> Interval {
        .milliseconds(left.timestamp.saturatingSubtract(right.timestamp))
    }
}
