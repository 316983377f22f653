import MartletClocks

// Tests write times and intervals as numbers of milliseconds.

extension Interval: ExpressibleByIntegerLiteral {
    public init(integerLiteral milliseconds: Int64) { self = .milliseconds(milliseconds) }
}

extension MonotonicTime: ExpressibleByIntegerLiteral {
    public init(integerLiteral milliseconds: Int64) { self.init(milliseconds: milliseconds) }

    public init(milliseconds: Int64) { self.init(nanoseconds: Interval.milliseconds(milliseconds).nanoseconds) }
}

extension WallTime: ExpressibleByIntegerLiteral {
    public init(integerLiteral timestamp: Int64) { self.init(timestamp: timestamp) }
}
