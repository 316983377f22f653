import MartletRuntime
import Testing

@testable import MartletPartitions

@Suite struct ReplicationPaceTests {
    private func time(_ seconds: Int64) -> MonotonicTime { MonotonicTime(nanoseconds: seconds * 1_000_000_000) }

    @Test func transfersArePaidForOneAfterTheOther() {
        let pace = ReplicationPace()
        #expect(pace.pause(at: time(100)) == .zero)
        #expect(pace.transferred(300, bytesPerSecond: 100, now: time(100)) == .seconds(3))
        #expect(pace.transferred(200, bytesPerSecond: 100, now: time(101)) == .seconds(4))
        #expect(pace.pause(at: time(102)) == .seconds(3))
        #expect(pace.pause(at: time(106)) == .zero)
        #expect(pace.transferred(100, bytesPerSecond: 100, now: time(200)) == .seconds(1))
    }

    @Test func timeWithoutTransfersCountsAsFarAsTheCreditGoes() {
        let pace = ReplicationPace(credit: .seconds(2))
        #expect(pace.transferred(200, bytesPerSecond: 100, now: time(100)) == .zero)
        #expect(pace.transferred(100, bytesPerSecond: 100, now: time(100)) == .seconds(1))
    }

    @Test func noPauseIsLongerThanTheMaximum() {
        let pace = ReplicationPace(maximumPause: .seconds(10))
        #expect(pace.transferred(.max, bytesPerSecond: 1, now: time(100)) == .seconds(10))
        #expect(pace.transferred(500, bytesPerSecond: 100, now: time(108)) == .seconds(7))
    }
}
