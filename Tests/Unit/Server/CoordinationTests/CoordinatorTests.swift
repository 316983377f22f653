import MartletBytes
import MartletClocks
import MartletKafkaProtocol
import MartletTestSupport
import Testing

@testable import MartletCoordination

@Suite struct CoordinatorTests {
    private let coordinator = Coordinator(
        CounterMachine(), limits: { CoordinatorLimits(record: 4, decision: 3 * 34) }, ids: { .zero })

    private func at(_ milliseconds: Int64) -> CoordinatorTime {
        CoordinatorTime(clock: MonotonicTime(milliseconds: milliseconds), wall: WallTime(timestamp: milliseconds))
    }

    private func call(_ command: CounterMachine.Command, _ number: UInt64, at moment: Int64 = 0) {
        coordinator.handle(command, from: ReplyToken(number), at: at(moment))
    }

    private func records(
        _ write: DecidedBatch
    ) -> [CounterMachine.Record] {
        write.records.map { .init(name: String(decoding: $0.key, as: UTF8.self), value: Int($0.value?.first ?? 0)) }
    }

    private func responses() -> [String] {
        coordinator.takeResponses().map { response in
            switch response.outcome {
            case .success(let value): "\(response.token.number):\(value)"
            case .failure(let failure): "\(response.token.number):\(failure.errorCode)"
            }
        }
    }

    @Test func aReplyWaitsForTheRecordsItRestsOn() {
        coordinator.load(.init(name: "a", value: 5))
        coordinator.finishLoading(at: at(0))
        call(.read("a"), 1)
        #expect(responses() == ["1:5"])
        call(.add("a", 1), 2)
        call(.read("a"), 3)
        #expect(responses().isEmpty)
        let first = coordinator.takeRecords()
        #expect(records(first) == [.init(name: "a", value: 6)])
        call(.read("a"), 4)
        call(.add("b", 1), 5)
        #expect(responses().isEmpty)
        coordinator.committed(first.version, at: at(0))
        #expect(responses() == ["2:6", "3:6", "4:6"])
        let second = coordinator.takeRecords()
        coordinator.committed(second.version, at: at(0))
        #expect(responses() == ["5:1"])
        #expect(!coordinator.hasRecords)
    }

    @Test func aFailedWriteTakesBackEverythingSinceAndNothingBefore() {
        coordinator.finishLoading(at: at(0))
        call(.add("a", 1), 1)
        let kept = coordinator.takeRecords()
        call(.add("a", 1), 2)
        let failed = coordinator.takeRecords()
        call(.add("b", 1), 3)
        let after = coordinator.takeRecords()
        call(.add("c", 1), 4)
        call(.read("a"), 5)
        coordinator.failed(failed.version, because: .notStored, at: at(0))
        coordinator.failed(after.version, because: .notStored, at: at(0))
        #expect(
            responses() == [
                "2:COORDINATOR_NOT_AVAILABLE", "3:COORDINATOR_NOT_AVAILABLE", "4:COORDINATOR_NOT_AVAILABLE",
                "5:COORDINATOR_NOT_AVAILABLE",
            ])
        #expect(!coordinator.hasRecords)
        #expect(coordinator.machine.counters.current == ["a": 1])
        coordinator.committed(kept.version, at: at(0))
        #expect(responses() == ["1:1"])
        // The next write succeeds.
        call(.add("a", 1), 6)
        call(.read("b"), 7)
        let next = coordinator.takeRecords()
        coordinator.committed(next.version, at: at(0))
        #expect(responses() == ["6:2", "7:0"])
    }

    @Test func aReadAfterAFailureWaitsOnlyForWhatIsUnderWay() {
        coordinator.finishLoading(at: at(0))
        call(.add("a", 1), 1)
        let under = coordinator.takeRecords()
        call(.add("a", 1), 2)
        let failing = coordinator.takeRecords()
        coordinator.failed(failing.version, because: .notStored, at: at(0))
        _ = responses()
        call(.read("a"), 3)
        #expect(responses().isEmpty)
        coordinator.committed(under.version, at: at(0))
        #expect(responses() == ["1:1", "3:1"])
        call(.read("a"), 4)
        #expect(responses() == ["4:1"])
    }

    @Test func aNoteTellsHowAWriteEnded() {
        coordinator.finishLoading(at: at(0))
        call(.addAndNote("a"), 1)
        let first = coordinator.takeRecords()
        call(.addAndNote("a"), 2)
        let second = coordinator.takeRecords()
        coordinator.committed(first.version, at: at(0))
        #expect(coordinator.machine.notes == ["a committed 2"])
        coordinator.failed(second.version, because: .notStored, at: at(0))
        #expect(coordinator.machine.notes == ["a committed 2", "a failed 1", "reverted"])
    }

    /// Decisions before and after it in the same write are not affected.
    @Test func aDecisionThatIsTooLargeIsTakenBackByItself() {
        coordinator.finishLoading(at: at(0))
        call(.add("a", 1), 1)
        call(.add("large", 1), 2)
        call(.addAndNote("large"), 3)
        call(.read("large"), 4)
        call(.add("a", 1), 5)
        #expect(responses() == ["2:UNKNOWN_SERVER_ERROR"])
        #expect(coordinator.machine.notes == ["reverted", "large failed 0", "reverted"])
        #expect(coordinator.machine.counters.current == ["a": 2])
        let write = coordinator.takeRecords()
        #expect(records(write).map(\.value) == [1, 2])
        #expect(write.records.map(\.value) == [[1], [2]])
        coordinator.committed(write.version, at: at(0))
        #expect(responses() == ["1:1", "4:0", "5:2"])
    }

    @Test func aBatchHasWholeDecisions() {
        coordinator.finishLoading(at: at(0))
        call(.add("a", 1), 1)
        call(.addToAll(["a", "b"]), 2)
        call(.add("c", 1), 3)
        call(.addToAll(["d", "e", "f"]), 4)
        // Each batch has space for two records.
        var batches: [DecidedBatch] = []
        while coordinator.hasRecords { batches.append(coordinator.takeRecords(upTo: 2 * 34)) }
        #expect(batches.map { $0.records.count } == [1, 2, 1, 3])
        coordinator.committed(batches[1].version, at: at(0))
        #expect(responses() == ["1:1", "2:2"])
        coordinator.failed(batches[2].version, because: .notStored, at: at(0))
        #expect(coordinator.machine.counters.current == ["a": 2, "b": 1])
        #expect(responses() == ["3:COORDINATOR_NOT_AVAILABLE", "4:COORDINATOR_NOT_AVAILABLE"])
    }

    @Test func decisionsShareABatchWhileThereIsSpace() {
        coordinator.finishLoading(at: at(0))
        for number in UInt64(1)...5 { call(.add("a", 1), number) }
        #expect(records(coordinator.takeRecords(upTo: 3 * 34)).map(\.value) == [1, 2, 3])
        #expect(records(coordinator.takeRecords(upTo: 3 * 34)).map(\.value) == [4, 5])
    }

    @Test func whatIsDecidedSeparatelyIsStoredAsFarAsItComes() {
        coordinator.finishLoading(at: at(0))
        call(.addToEach(["a", "b", "c", "d", "e"]), 1)
        let first = coordinator.takeRecords(upTo: 2 * 34)
        let second = coordinator.takeRecords(upTo: 2 * 34)
        #expect((first.records.count, second.records.count) == (2, 2))
        coordinator.failed(second.version, because: .notStored, at: at(0))
        coordinator.committed(first.version, at: at(0))
        #expect(coordinator.machine.counters.current == ["a": 1, "b": 1])
        #expect(responses() == ["1:COORDINATOR_NOT_AVAILABLE"])
        #expect(!coordinator.hasRecords)
    }

    @Test func aDecisionThatNoBatchHasSpaceForIsTakenBackAsAWhole() {
        coordinator.finishLoading(at: at(0))
        call(.addToAll(["a", "b", "c", "d"]), 1)
        #expect(responses() == ["1:UNKNOWN_SERVER_ERROR"])
        #expect(coordinator.machine.counters.current.isEmpty)
        #expect(!coordinator.hasRecords)
        call(.addToAll(["a", "b", "c"]), 2)
        coordinator.committed(coordinator.takeRecords().version, at: at(0))
        #expect(responses() == ["2:3"])
    }

    @Test func whatWasDecidedAfterAFailureDoesNotFailWithWhatFailedBefore() {
        coordinator.finishLoading(at: at(0))
        call(.add("a", 1), 1)
        let first = coordinator.takeRecords()
        call(.add("a", 1), 2)
        let second = coordinator.takeRecords()
        coordinator.failed(first.version, because: .notStored, at: at(0))
        call(.add("b", 1), 3)
        let third = coordinator.takeRecords()
        coordinator.failed(second.version, because: .notStored, at: at(0))
        _ = responses()
        coordinator.committed(third.version, at: at(0))
        #expect(responses() == ["3:1"])
    }

    @Test func deadlinesComeBackAsDecisions() {
        coordinator.finishLoading(at: at(0))
        call(.addLater("a", wait: 10), 1, at: 100)
        #expect(coordinator.nextDeadline == 110)
        coordinator.wake(at: at(109))
        #expect(!coordinator.hasRecords)
        coordinator.wake(at: at(110))
        #expect(records(coordinator.takeRecords()) == [.init(name: "a", value: 1)])
        #expect(coordinator.nextDeadline == nil)
    }

    @Test func aDeadlineThatIsSetForTheSameMomentOnAndOnHoldsUpNobody() {
        coordinator.finishLoading(at: at(0))
        call(.addOnAndOn("a"), 1, at: 100)
        coordinator.wake(at: at(100))
        #expect(records(coordinator.takeRecords()) == [.init(name: "a", value: 1)])
        #expect(coordinator.nextDeadline == 100)
        coordinator.wake(at: at(100))
        #expect(records(coordinator.takeRecords()) == [.init(name: "a", value: 2)])
    }
}
