/// The period of one sample. Slots are aligned to the wall clock, so that all coordinators of a group use the same ones.
public struct LagSlot: Sendable, Equatable {
    /// How many slots a history shows: 24 hours, at the default interval of five minutes.
    public static let perHistory = 288
    /// In milliseconds: up to a day.
    static let intervals: ClosedRange<Int64> = 1...86_400_000

    /// The length of a slot, in milliseconds.
    public let interval: Int64
    /// How many slots lie between 1970 and this one.
    let number: Int64

    /// - Parameters:
    ///   - time: milliseconds since 1970. An earlier time counts as 0.
    ///   - interval: milliseconds, from 1 to a day.
    public init(containing time: Int64, interval: Int64) {
        precondition(Self.intervals.contains(interval), "the setting limits the interval")
        self.interval = interval
        number = max(time, 0) / interval
    }

    /// Milliseconds since 1970.
    public var startTime: Int64 { number * interval }

    /// The number of the chunk that has this slot.
    var chunk: Int64 { number / Int64(LagChunk.slotCount) }
    var indexInChunk: Int { Int(number % Int64(LagChunk.slotCount)) }

    /// The slots that a history shows while this one is the newest, the oldest first.
    var window: [LagSlot] {
        let first = max(number - Int64(Self.perHistory) + 1, 0)
        return (first...number).map { LagSlot(containing: $0 * interval, interval: interval) }
    }
}
