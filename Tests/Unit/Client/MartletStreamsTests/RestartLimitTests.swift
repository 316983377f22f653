import Testing

@testable import MartletStreams

struct RestartLimitTests {
    private let start = ContinuousClock.now

    private func allowsRestart(_ limit: inout RestartLimit, afterSession seconds: ClosedRange<Int>) -> Bool {
        limit.sessionBegan(at: start + .seconds(seconds.lowerBound))
        return limit.allowsRestart(at: start + .seconds(seconds.upperBound))
    }

    @Test func failuresEndAfterTheTimeout() {
        var limit = RestartLimit(timeout: .seconds(100))
        let allowed = [0...10, 11...109, 110...110].map { allowsRestart(&limit, afterSession: $0) }
        #expect(allowed == [true, true, false])
    }

    @Test func aCommitOrALongSessionBeginsANewCount() {
        var limit = RestartLimit(timeout: .seconds(100))
        var allowed = [0...10, 11...611].map { allowsRestart(&limit, afterSession: $0) }
        limit.sessionCommitted()
        allowed += [612...800, 801...900].map { allowsRestart(&limit, afterSession: $0) }
        #expect(allowed == [true, true, true, false])
    }
}
