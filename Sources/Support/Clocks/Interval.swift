/// A length of time in nanoseconds; about 292 years at most. Arithmetic saturates.
public struct Interval: Hashable, Sendable {
    public var nanoseconds: Int64

    @inlinable
    public init(nanoseconds: Int64) { self.nanoseconds = nanoseconds }

    @inlinable public static var zero: Interval { Interval(nanoseconds: 0) }
    /// Longer than any timeout.
    @inlinable public static var forever: Interval { Interval(nanoseconds: .max) }

    @inlinable public static func nanoseconds(_ count: Int64) -> Interval { Interval(nanoseconds: count) }
    @inlinable public static func microseconds(_ count: Int64) -> Interval { Interval(count, times: 1_000) }
    @inlinable public static func milliseconds(_ count: Int64) -> Interval { Interval(count, times: 1_000_000) }
    @inlinable public static func seconds(_ count: Int64) -> Interval { Interval(count, times: 1_000_000_000) }

    @inlinable
    init(_ count: Int64, times unit: Int64) {
        let (product, overflow) = count.multipliedReportingOverflow(by: unit)
        nanoseconds = overflow ? (count < 0 ? .min : .max) : product
    }

    /// Whole milliseconds, rounded down.
    @inlinable public var milliseconds: Int64 { nanoseconds / 1_000_000 }
    /// Whole milliseconds, rounded up.
    @inlinable public var millisecondsRoundedUp: Int64 { milliseconds + (nanoseconds % 1_000_000 > 0 ? 1 : 0) }
}

extension Interval: Comparable {
    @inlinable public static func < (left: Interval, right: Interval) -> Bool { left.nanoseconds < right.nanoseconds }

    @inlinable
    public static func + (left: Interval, right: Interval) -> Interval {
        Interval(nanoseconds: left.nanoseconds.saturatingAdd(right.nanoseconds))
    }

    @inlinable
    public static func - (left: Interval, right: Interval) -> Interval {
        Interval(nanoseconds: left.nanoseconds.saturatingSubtract(right.nanoseconds))
    }

    @inlinable
    public static func * (left: Interval, right: Int64) -> Interval { Interval(left.nanoseconds, times: right) }
}

extension Int64 {
    @inlinable
    func saturatingAdd(_ other: Int64) -> Int64 {
        let (sum, overflow) = addingReportingOverflow(other)
        return overflow ? (other < 0 ? .min : .max) : sum
    }

    @inlinable
    func saturatingSubtract(_ other: Int64) -> Int64 {
        let (difference, overflow) = subtractingReportingOverflow(other)
        return overflow ? (other < 0 ? .max : .min) : difference
    }
}
