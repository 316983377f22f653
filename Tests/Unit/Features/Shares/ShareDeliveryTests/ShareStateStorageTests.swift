import MartletBytes
import MartletClocks
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletShareDelivery
import MartletTestSupport
import Testing

/// Generated messages are not `Equatable`, so effects are compared as text.
extension ShareStateStorage.Effect: Equatable {
    public static func == (left: Self, right: Self) -> Bool { "\(left)" == "\(right)" }
}

final class ShareStateStorageTests {
    private typealias Effect = ShareStateStorage<Int>.Effect

    /// Its waiters are numbers.
    private var storage = ShareStateStorage<Int>()
    private var records = InFlightRecords(startingAt: 0)
    private let log = ModelLog(epochs: [1, 1, 1], leaderEpoch: 2)

    private func beginClaim(creating creation: ShareClaimCreation = .position) {
        #expect(storage.claim(creating: creation) == [.findStartOffset])
        #expect(storage.startOffsetFound(3) == [.sendClaim(startOffset: 3, creating: creation)])
    }

    private func endClaim(with value: SharePartitionValue? = nil, error: ErrorCode = .none) -> [Effect] {
        storage.claimEnded(with: value, error: error, log: log, now: 0, wall: 0)
    }

    private func claim(token: UUID = .zero) {
        beginClaim()
        #expect(endClaim(with: SharePartitionValue(claim: token)) == [.beginDeliveries(records)])
    }

    /// Finishes one more record. Its waiter is the next offset after that: 1, 2, and so on.
    @discardableResult
    private func change(deadline: MonotonicTime = .distantFuture) -> [Effect] {
        records.skip(0..<records.nextOffset + 1)
        let effects = storage.store(revision: records.revision)
        return effects + storage.waitUntilStored(Int(records.nextOffset), deadline: deadline)
    }

    @discardableResult
    private func write() -> SharePartitionValue {
        #expect(storage.writeState == .waitingForTickEnd || storage.writeState == .backingOff)
        for case .sendWrite(let value) in storage.beginWrite(of: records, log: log, now: 0, wall: 0) { return value }
        Issue.record("nothing is sent")
        return SharePartitionValue()
    }

    @Test func aFailedClaimIsRepeatedWithTheSameStartOffset() {
        beginClaim()
        #expect(storage.claim(creating: .nothing).isEmpty)
        #expect(endClaim(error: .coordinatorNotAvailable) == [.startClaimBackoff(milliseconds: 100)])
        #expect(storage.claim(creating: .nothing).isEmpty)
        #expect(storage.checkClaim().isEmpty)
        #expect(!storage.isIdle)
        #expect(storage.claimBackoffEnded(hasMembers: true) == [.sendClaim(startOffset: 3, creating: .position)])
        #expect(endClaim(error: .groupIdNotFound) == [.startClaimBackoff(milliseconds: 1_000)])
        #expect(storage.claimBackoffEnded(hasMembers: false).isEmpty)
        #expect(storage.isIdle)
    }

    @Test func aFetchLetsTheNextAttemptCreateTheGroup() {
        beginClaim(creating: .nothing)
        #expect(storage.claim(creating: .group).isEmpty)
        _ = endClaim(error: .groupIdNotFound)
        #expect(storage.refusal == nil)
        #expect(storage.claimBackoffEnded(hasMembers: true) == [.sendClaim(startOffset: 3, creating: .group)])
    }

    @Test func aFailedSearchIsLeftToTheNextRequest() {
        _ = storage.claim(creating: .position)
        #expect(storage.startOffsetSearchFailed() == [.startClaimBackoff(milliseconds: 100)])
        #expect(storage.claimBackoffEnded(hasMembers: true).isEmpty)
        #expect(storage.claim(creating: .position) == [.findStartOffset])
    }

    @Test func aSearchThatEndsAfterClosingClaimsNothing() {
        _ = storage.claim(creating: .position)
        _ = storage.close()
        #expect(storage.startOffsetFound(3).isEmpty)
    }

    @Test func fetchesLearnOfAGroupOfAnotherKind() {
        beginClaim(creating: .group)
        #expect(endClaim(error: .groupIdNotFound).first == .wakeFetches)
        #expect(storage.refusal == .inconsistentGroupProtocol)
    }

    @Test func aDamagedStateIsNotLoaded() {
        beginClaim()
        _ = endClaim(with: SharePartitionValue(ranges: [255]))
        #expect(storage.state == .claimBackoff(retries: true))
    }

    @Test func aClaimRewindsToWhereTheLogDiverges() {
        beginClaim()
        let value = SharePartitionValue(startingAt: 9, logHistory: ShareLogHistory(endOffset: 9, leaderEpoch: 1))
        var rewound = InFlightRecords(startingAt: 9)
        rewound.rewind(to: 3)
        #expect(endClaim(with: value) == [.warnOfRewind(from: 9, to: 3), .beginDeliveries(rewound)])
        #expect(storage.store(revision: rewound.revision) == [.awaitTickEnd])
    }

    @Test func aLateClaimDoesNotReopen() {
        beginClaim()
        _ = storage.close()
        #expect(endClaim(with: SharePartitionValue()).isEmpty)
        #expect(storage.state == .closed)
    }

    @Test func theChangesOfATickShareOneWrite() {
        var generator = TestSettings.generator()
        let token = UUID.random(using: &generator)
        claim(token: token)
        #expect(change() == [.awaitTickEnd])
        #expect(change().isEmpty)
        let value = write()
        #expect(value.claim == token && value.sequence == 1 && value.nextOffset == 2)
        #expect(!storage.isIdle)
        #expect(storage.writeEnded(sequence: 1, error: .none) == [.complete([1, 2], .none)])
        #expect(storage.store(revision: records.revision).isEmpty)
        #expect(storage.isIdle)
    }

    @Test func fourWritesOverlapAndALaterOneStandsForTheEarlier() {
        claim()
        for _ in 1...4 {
            change()
            write()
        }
        #expect(change().isEmpty)
        #expect(storage.writeEnded(sequence: 2, error: .none) == [.awaitTickEnd, .complete([1, 2], .none)])
        #expect(storage.writeEnded(sequence: 1, error: .notCoordinator).isEmpty)
        #expect(!storage.isFailing)
    }

    @Test func deliveriesPauseFromAFailedWriteToTheNextSuccess() {
        claim()
        change()
        write()
        #expect(storage.writeEnded(sequence: 1, error: .notCoordinator) == [.startWriteBackoff(milliseconds: 100)])
        #expect(storage.isFailing)
        #expect(change().isEmpty)
        write()
        #expect(storage.writeEnded(sequence: 2, error: .none) == [.complete([1, 2], .none), .resumeDeliveries])
        #expect(!storage.isFailing)
    }

    @Test func onlyOverdueWaitersFail() {
        claim()
        change(deadline: 10)
        change(deadline: 20)
        write()
        #expect(storage.expireWaiters(now: 9).isEmpty)
        #expect(storage.expireWaiters(now: 10).last == .complete([1], .coordinatorNotAvailable))
        #expect(storage.writeEnded(sequence: 1, error: .none) == [.complete([2], .none), .resumeDeliveries])
    }

    @Test func anEarlierWriteDoesNotProveTheClaim() {
        claim()
        change()
        write()
        #expect(storage.waitUntilClaimIsChecked(7, deadline: .distantFuture) == [.complete([7], .none)])
        #expect(storage.checkClaim() == [.awaitTickEnd])
        #expect(storage.waitUntilClaimIsChecked(8, deadline: .distantFuture).isEmpty)
        #expect(storage.writeEnded(sequence: 1, error: .none) == [.complete([1], .none)])
        write()
        let effects = storage.writeEnded(sequence: 2, error: .fencedStateEpoch)
        #expect(effects == [.endDeliveries, .complete([8], .notLeaderOrFollower)])
        #expect(change() == [.complete([2], .notLeaderOrFollower)])
        #expect(storage.close().isEmpty)
    }

    @Test func aLargeStateDelaysTheNextWrite() throws {
        claim()
        // Every second record waits for a retry: 10,000 bytes.
        let storedRange: [UInt8] = [2, 2, 2, 2, 0]
        let ranges = Array(repeatElement(storedRange, count: 2_000).joined())
        records = try InFlightRecords(SharePartitionValue(nextOffset: 4_000, ranges: ranges), now: 0, wall: 0)
        _ = storage.checkClaim()
        #expect(storage.beginWrite(of: records, log: log, now: 0, wall: 0).first == .startThrottle(milliseconds: 2))
        #expect(change().isEmpty)
        #expect(storage.throttleEnded() == [.awaitTickEnd])
    }

    /// Writes fail and overtake each other. A crash at any step would leave the offset `committed`.
    @Test func everyChangeIsConfirmedOnceAndOnlyAfterItsCommit() {
        claim()
        var generator = TestSettings.generator()
        var inFlight: [SharePartitionValue] = []
        var committed: Int64 = 0
        var confirmed: [Int] = []
        for step in 0..<2_000 {
            let isCalm = step >= 1_500
            var effects: [Effect] = []
            switch generator.next() % 3 {
            case 0 where !isCalm:
                effects = change()
            case 1 where storage.writeState != .idle:
                inFlight.append(write())
            case 2 where !inFlight.isEmpty:
                let value = inFlight.remove(at: Int.random(in: inFlight.indices, using: &generator))
                let succeeds = isCalm || Bool.random(using: &generator)
                if succeeds { committed = max(committed, value.nextOffset) }
                effects = storage.writeEnded(sequence: value.sequence, error: succeeds ? .none : .notCoordinator)
            default:
                break
            }
            for case .complete(let waiters, let error) in effects {
                #expect(error == .none && waiters.allSatisfy { $0 <= committed })
                confirmed += waiters
            }
        }
        #expect(confirmed == Array(1...Int(records.nextOffset)))
        #expect(storage.isIdle && !storage.isFailing)
    }
}
