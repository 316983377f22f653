import MartletBytes
import MartletKafkaMessages
import MartletShareDelivery
import MartletTestSupport
import Testing

/// A log that is written as the epoch of each of its records.
struct ModelLog: LeaderLog {
    var epochs: [Int32]
    var start: Int64 = 0
    var leaderEpoch: LeaderEpoch

    var offsets: Range<Int64> { start..<highWatermark }
    var highWatermark: Int64 { Int64(epochs.count) }

    func epoch(at offset: Int64) -> LeaderEpoch? { offsets.contains(offset) ? LeaderEpoch(epochs[Int(offset)]) : nil }

    func end(of epoch: LeaderEpoch) -> (epoch: LeaderEpoch, endOffset: Int64)? {
        let kept = epochs[Int(start)...]
        guard let newest = kept.last, (0...newest).contains(epoch.rawValue) else { return nil }
        guard let last = kept.lastIndex(where: { $0 <= epoch.rawValue }) else { return (epoch, start) }
        return (LeaderEpoch(kept[last]), Int64(last + 1))
    }
}

struct ShareLogHistoryTests {
    private let original = ModelLog(epochs: [1, 1, 3, 3], leaderEpoch: 3)

    @Test func aLogDivergesAtItsFirstOtherRecord() {
        let history = ShareLogHistory(of: original, below: 4)
        func divergingOffset(_ epochs: [Int32]) -> Int64? {
            history.divergingOffset(in: ModelLog(epochs: epochs, leaderEpoch: 5))
        }
        #expect(divergingOffset([1, 1, 3, 3, 5]) == nil)
        #expect(divergingOffset([]) == 0)
        #expect(divergingOffset([1, 1, 3]) == 3)
        #expect(divergingOffset([1, 1, 3, 5, 5]) == 3, "it has grown past the position again")
        #expect(divergingOffset([1, 1, 1, 1, 1]) == 2, "an earlier leader is back with records that only it had")
        #expect(divergingOffset([1, 2, 2, 2, 2]) == 1)
    }

    /// Replicas enforce retention at different times.
    @Test func deletedRecordsAreNoDivergence() {
        for earlierStart in Int64(0)...4 {
            let earlier = ModelLog(epochs: original.epochs, start: earlierStart, leaderEpoch: 3)
            for laterStart in Int64(0)...5 {
                let later = ModelLog(epochs: original.epochs + [5], start: laterStart, leaderEpoch: 5)
                for position in Int64(0)...4 {
                    #expect(ShareLogHistory(of: earlier, below: position).divergingOffset(in: later) == nil)
                }
            }
        }
    }

    @Test func aDeposedLeaderFindsNoDivergence() {
        let deposed = ModelLog(epochs: [1, 1], leaderEpoch: 1)
        #expect(ShareLogHistory(of: original, below: 4).divergingOffset(in: deposed) == nil)
    }

    @Test func aPositionPastTheEndStaysUntilRecordsAreLost() {
        let history = ShareLogHistory(of: original, below: 100)
        #expect(history.divergingOffset(in: ModelLog(epochs: [1, 1, 3, 3, 5], leaderEpoch: 5)) == nil)
        #expect(history.divergingOffset(in: ModelLog(epochs: [1, 5], leaderEpoch: 5)) == 1)
    }

    @Test func aStateOfAnEarlierBuildIsJudgedByTheEpochOfItsClaim() {
        var generator = TestSettings.generator()
        var state = SharePartitionValue(startingAt: 4)
        #expect(state.effectiveLogHistory.divergingOffset(in: original) == nil, "a reset has stored no epoch")
        #expect(state.effectiveLogHistory.divergingOffset(in: ModelLog(epochs: [1], leaderEpoch: 5)) == 1)
        state.claim = UUID.random(using: &generator)
        state.leaderEpoch = 3
        #expect(state.effectiveLogHistory.divergingOffset(in: original) == nil)
        #expect(state.effectiveLogHistory.divergingOffset(in: ModelLog(epochs: [1, 1, 3, 5, 5], leaderEpoch: 5)) == 3)
    }

    /// Each leader goes on from some part of an earlier leader's log.
    @Test func noUnseenRecordIsPassedAfterAnyElections() {
        var generator = TestSettings.generator()
        var logs = [ModelLog(epochs: [], leaderEpoch: 0)]
        for epoch in Int32(1)...100 {
            var log = logs[Int.random(in: logs.indices.suffix(3), using: &generator)]
            log.leaderEpoch = LeaderEpoch(epoch)
            log.epochs = log.epochs.dropLast(Int.random(in: 0...2, using: &generator))
            log.epochs += repeatElement(epoch, count: Int.random(in: 0...5, using: &generator))
            for earlier in logs {
                let position = Int64.random(in: 0...earlier.highWatermark, using: &generator)
                let seen = earlier.epochs.prefix(Int(position))
                let common = zip(seen, log.epochs).prefix { $0 == $1 }.count
                let isRemembered = Set(seen.dropFirst(max(common - 1, 0))).count <= ShareLogHistory.maximumEpochs
                let next = ShareLogHistory(of: earlier, below: position).divergingOffset(in: log) ?? position
                #expect(next == (isRemembered ? Int64(common) : 0))
            }
            logs.append(log)
        }
    }
}
