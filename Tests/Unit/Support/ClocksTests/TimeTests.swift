import MartletClocks
import Testing

struct TimeTests {
    private let now = MonotonicTime(nanoseconds: 5_999_999)
    private let wall = WallTime(timestamp: 1_000)

    @Test func differencesSaturateWithTheirSign() {
        #expect(now - MonotonicTime.distantPast == Interval.forever)
        #expect(MonotonicTime.distantPast - now < Interval.zero)
        #expect(wall - WallTime.distantPast == Interval.forever)
        #expect(WallTime.distantPast - wall < Interval.zero)
    }

    @Test func distantTimesStayDistant() {
        let second = Interval.seconds(1)
        #expect(MonotonicTime.distantPast - second == MonotonicTime.distantPast)
        #expect(WallTime.distantPast - second == WallTime.distantPast)
        #expect(WallTime.distantFuture + second == WallTime.distantFuture)
    }

    @Test func everyTimestampHasAnAge() {
        #expect(wall.ageMs(of: 400) == 600)
        #expect(wall.ageMs(of: .max) == 0)
        #expect(wall.ageMs(of: .min) == .max)
    }

    @Test func fractionsOfAMillisecondAreRounded() {
        let waits: [Interval] = [.zero, .nanoseconds(1), .milliseconds(1), .microseconds(1_001)]
        #expect(waits.map(\.millisecondsRoundedUp) == [0, 1, 1, 2])
        #expect(now.startOfMillisecond.nanoseconds == 5_000_000)
    }
}
