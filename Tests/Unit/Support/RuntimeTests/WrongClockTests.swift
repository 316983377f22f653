import MartletRuntime
import MartletTestSupport
import Testing

@Suite struct WrongClockTests {
    private static let day: Int64 = 86_400_000

    /// The jumps that are seen if the wall clock is wrong by so much at these times.
    private func jumps(_ readings: [(time: Int64, error: Int64)]) -> [Int64] {
        var clock = ClockJumpDetector(wall: WallTime(timestamp: 100 * Self.day), monotonic: .zero)
        return readings.map { time, error in
            let wall = WallTime(timestamp: 100 * Self.day + time + error)
            return clock.jump(wall: wall, monotonic: MonotonicTime(milliseconds: time)).milliseconds
        }
    }

    @Test func correctionsAddUp() { #expect(jumps([(1, 50_000), (2, 100_000), (3, 150_000)]) == [0, 0, 0]) }

    @Test(arguments: [day, -day]) func aJumpThatIsTakenBackLeavesNothing(error: Int64) {
        #expect(jumps([(1, error), (2, 0), (2 * Self.day, error)]) == [error, 0, error])
    }

    @Test(arguments: [day, -day]) func aClockIsWrongOnlyIfTwoOthersSaySo(error: Int64) {
        let reference = ReferenceClock()
        let correct = WallTime(timestamp: 100 * Self.day)
        let wrong = correct + .milliseconds(error)
        reference.update(with: [correct], at: .zero)
        #expect(reference.skew(of: wrong, at: .zero) == nil)
        reference.update(with: [correct, wrong], at: .zero)
        #expect(reference.skew(of: wrong, at: .zero) == .zero)
        #expect(reference.skew(of: correct, at: .zero) == .zero)
        reference.update(with: [correct, correct], at: .zero)
        reference.update(with: [], at: .zero)
        #expect(reference.skew(of: wrong, at: .zero)?.milliseconds == error)
        let tomorrow = correct + .milliseconds(Self.day)
        #expect(reference.skew(of: tomorrow, at: MonotonicTime(milliseconds: Self.day)) == .zero)
    }

    @Test func theTimeSinceTheLastRunCountsOnceItIsConfirmed() {
        let stop = WallTime(timestamp: 100 * Self.day)
        let start = stop + .milliseconds(7 * Self.day)
        func lead(after readings: [WallTime], atMs elapsed: Int64 = 0) -> Int64 {
            let reference = ReferenceClock()
            reference.doubtTime(after: stop, at: .zero)
            reference.update(with: readings, at: .zero)
            let wall = start + .milliseconds(elapsed)
            return reference.unconfirmedLead(of: wall, at: MonotonicTime(milliseconds: elapsed)).milliseconds
        }
        #expect(lead(after: [], atMs: Self.day - 1) == 7 * Self.day)
        #expect(lead(after: [], atMs: Self.day) == 0)
        #expect(lead(after: [start]) == 0)
        #expect(lead(after: [start - .milliseconds(Self.day)]) == Self.day)
        #expect(lead(after: [stop - .milliseconds(Self.day)]) == 7 * Self.day)
        #expect(lead(after: [stop, stop]) == 0, "the skew counts from now on")
    }

    @Test func theBoundsIncludeEachTimeThatMayBeTrue() {
        func bounds(jump: Int64, skew: Int64?) -> ClosedRange<Int64> {
            let reading = ClockReading(
                system: WallTime(timestamp: 100), jump: .milliseconds(jump), skew: skew.map(Interval.milliseconds))
            return reading.earliest.timestamp...reading.latest.timestamp
        }
        #expect(bounds(jump: 0, skew: nil) == 100...100)
        #expect(bounds(jump: 10, skew: nil) == 90...100)
        #expect(bounds(jump: -10, skew: nil) == 100...110)
        #expect(bounds(jump: 0, skew: 10) == 90...100)
        #expect(bounds(jump: 0, skew: -10) == 100...110)
        #expect(bounds(jump: 10, skew: 0) == 90...100)
        #expect(bounds(jump: -10, skew: 0) == 100...100)
    }

    @Test func aJumpThatLastsIsBelievedAfterADay() {
        #expect(jumps([(1, 70_000), (Self.day, 70_000), (Self.day + 1, 70_000)]) == [70_000, 70_000, 0])
    }
}
