import MartletRuntime
import MartletTestSupport
import Testing

@Suite struct ExpiryClockTests {
    private static let day: Int64 = 86_400_000

    /// The jumps that are seen if the wall clock is wrong by so much at these times.
    private func jumps(_ readings: [(time: Int64, error: Int64)]) -> [Int64] {
        var clock = ExpiryClock(wall: WallTime(timestamp: 100 * Self.day), monotonic: .zero)
        return readings.map { time, error in
            let wall = WallTime(timestamp: 100 * Self.day + time + error)
            return clock.jump(wall: wall, monotonic: MonotonicTime(milliseconds: time)).milliseconds
        }
    }

    @Test func correctionsAddUp() { #expect(jumps([(1, 50_000), (2, 100_000), (3, 150_000)]) == [0, 0, 0]) }

    @Test(arguments: [day, -day]) func aJumpThatIsTakenBackLeavesNothing(error: Int64) {
        #expect(jumps([(1, error), (2, 0), (2 * Self.day, error)]) == [error, 0, error])
    }

    @Test func aClockIsAheadOnlyIfItIsAheadOfTwoOthers() {
        let reference = ReferenceClock()
        let today = WallTime(timestamp: 100 * Self.day)
        let tomorrow = WallTime(timestamp: 101 * Self.day)
        reference.update(with: [today], at: .zero)
        #expect(reference.lead(of: tomorrow, at: .zero) == nil)
        reference.update(with: [today, tomorrow], at: .zero)
        #expect(reference.lead(of: tomorrow, at: .zero) == nil)
        reference.update(with: [today, today], at: .zero)
        reference.update(with: [], at: .zero)
        #expect(reference.lead(of: tomorrow, at: .zero)?.milliseconds == Self.day)
        #expect(reference.lead(of: tomorrow, at: MonotonicTime(milliseconds: Self.day)) == nil)
    }

    @Test func aJumpThatLastsIsBelievedAfterADay() {
        #expect(jumps([(1, 70_000), (Self.day, 70_000), (Self.day + 1, 70_000)]) == [70_000, 70_000, 0])
    }
}
