import Testing

@testable import MartletStreams

struct CommitLimitTests {
    private let limit = CommitLimit(maximumBytes: 16_000_000, transactionTimeout: .seconds(10))

    /// Makes a commit as large as the limit allows. Returns false if it has timed out.
    private func commit(bytesPerSecond: Int) -> Bool {
        let needed = Duration.seconds(Double(limit.bytes) / Double(bytesPerSecond))
        limit.adjust(afterCommitOf: limit.bytes, duration: min(needed, .seconds(10)))
        return needed <= .seconds(10)
    }

    @Test(arguments: [5_000, 500_000]) func commitsShrinkUntilTheyFitAndStayThere(bytesPerSecond: Int) {
        let outcomes = (0..<30).map { _ in commit(bytesPerSecond: bytesPerSecond) }
        #expect(outcomes.first == false)
        #expect(!outcomes.dropFirst(5).contains(false))
    }

    @Test func theLimitRecoversAfterAnOutage() {
        limit.adjust(afterCommitOf: 0, duration: .seconds(120))
        for _ in 0..<24 { #expect(commit(bytesPerSecond: 100_000_000)) }
        #expect(limit.bytes == 16_000_000)
    }
}
