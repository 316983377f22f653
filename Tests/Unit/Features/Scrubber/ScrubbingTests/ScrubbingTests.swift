import MartletBytes
import MartletClocks
import MartletLogStorage
import MartletScrubbing
import Testing

@Suite struct ReplicaVerdictTests {
    /// A digest of the offsets from 0 on, with one part for each. nil is an offset that was not read.
    private func digest(_ sums: Int64?...) throws -> LogDigest {
        let encoded = sums.flatMap { sum -> [Int64] in [sum ?? 0, sum == nil ? 0 : 1] }
        return try #require(LogDigest(startOffset: 0, endOffset: Int64(sums.count), encoded: encoded))
    }

    @Test func onlyAMajorityOutvotesAReplica() throws {
        var verdict = ReplicaVerdict()
        verdict.add(
            own: try digest(1, 2, 2, 1, 1, 1, nil),
            others: [try digest(1, 1, 1, 2, 2, 2, 2), try digest(1, 1, 1, 1, 3, nil, 2)], replicaCount: 3)
        #expect(verdict.outvoted == [1..<3])
        #expect(verdict.undecided == [4..<6])
    }

    @Test func replicasThatAreAwayCountAgainstAMajority() throws {
        var verdict = ReplicaVerdict()
        verdict.add(own: try digest(1), others: [try digest(2), try digest(2)], replicaCount: 4)
        #expect(verdict.outvoted.isEmpty)
        #expect(verdict.undecided == [0..<1])
    }

    @Test func digestsWithPartsOfDifferentSizesAreCompared() throws {
        let long = try #require(LogDigest(startOffset: 0, endOffset: 64, encoded: Array(repeating: 2, count: 64)))
        let short = try digest(1, 1, 1, 7, 9)
        #expect(short.differences(from: long) == [2..<4])
        #expect(long.differences(from: short) == [2..<4])
    }

    @Test func noDigestOfAPeerTraps() {
        #expect(LogDigest(startOffset: -1, endOffset: .max, encoded: []) == nil)
        #expect(LogDigest(startOffset: 2, endOffset: 1, encoded: []) == nil)
        #expect(LogDigest(startOffset: 0, endOffset: .max, encoded: [1]) == nil)
        #expect(LogDigest(of: 0..<Int64.max).differences(from: LogDigest(of: (Int64.max - 1)..<Int64.max)).isEmpty)
    }
}

@Suite struct SlicePlanTests {
    @Test func thePositionWaitsForTheOldestSlice() throws {
        let segments = [LogSlice(offsets: 0..<100, bytes: 1_000), LogSlice(offsets: 100..<101, bytes: 5_000)]
        var plan = SlicePlan(segments: segments, within: [20..<Int64.max], sliceBytes: 400)
        let slices = (0..<4).compactMap { _ in plan.begin() }
        try #require(slices.map(\.offsets) == [20..<60, 60..<100, 100..<101])
        plan.finish(slices[2], at: 101)
        plan.finish(slices[1], at: 70)
        #expect(plan.firstUnreadOffset == 20)
        plan.finish(slices[0], at: 60)
        #expect(plan.firstUnreadOffset == 70)
        let rest = plan.begin()
        plan.finish(try #require(rest), at: 100)
        #expect(plan.isFinished)
    }

    @Test func pausesKeepTheRate() {
        let rate = ScrubRate(bytesPerSecond: 1 << 20)
        #expect(rate.pause(afterReading: 2 << 20, in: .milliseconds(500)) == .milliseconds(1_500))
        #expect(rate.pause(afterReading: 0, in: .zero) > .zero)
        #expect(ScrubRate(bytesPerSecond: 0).pause(afterReading: 1 << 30, in: .zero) == .zero)
    }
}

@Suite struct ScrubCheckpointTests {
    private let start = WallTime(timestamp: 1_700_000_000_000)
    private let day = Interval.seconds(86_400)

    @Test func aPassGoesOnAfterARestart() {
        var checkpoint = ScrubCheckpoint(now: start)
        checkpoint.endPass(isWhole: false, now: start + day)
        checkpoint.position = PassPosition(
            partition: TopicIDPartition(topicID: .zero, partition: 3), offset: 77, isWhole: false)
        var bytes = checkpoint.encode()
        #expect(ScrubCheckpoint(decoding: bytes) == checkpoint)
        #expect(checkpoint.timeUntilPass(interval: day, uptime: .zero, now: start + day) == .zero)
        bytes[6] ^= 1
        #expect(ScrubCheckpoint(decoding: bytes) == nil)
    }

    @Test func onlyAWholePassCounts() {
        var checkpoint = ScrubCheckpoint(now: start)
        #expect(checkpoint.timeUntilPass(interval: day, uptime: .zero, now: start) == .seconds(60))
        checkpoint.endPass(isWhole: true, now: start)
        #expect(checkpoint.timeUntilPass(interval: day, uptime: day, now: start) == day)
        #expect(checkpoint.timeUntilPass(interval: day, uptime: day, now: start - day) == .zero)
        checkpoint.endPass(isWhole: false, now: start + day)
        #expect(checkpoint.passAgeMs(now: start + day) == day.milliseconds)
        #expect(checkpoint.timeUntilPass(interval: day, uptime: day, now: start + day) == .seconds(3_600))
    }
}
