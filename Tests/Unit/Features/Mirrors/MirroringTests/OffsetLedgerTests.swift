import MartletBytes
import MartletMirroring
import MartletTestSupport
import Testing

struct OffsetLedgerTests {
    private let partition = TopicPartition(topic: "t", partition: 0)

    @Test func anUnchangedOffsetIsRenewedBeforeItExpires() {
        var ledger = OffsetLedger()
        ledger.committed(5, in: partition, now: 1_000)
        #expect(!ledger.isDue(5, in: partition, present: 5, renewalMs: 100, now: 1_099))
        #expect(ledger.isDue(5, in: partition, present: 5, renewalMs: 100, now: 1_100))
        #expect(ledger.isDue(5, in: partition, present: nil, renewalMs: 100, now: 1_001))
    }

    @Test func aLedgerIsDroppedOnlyAfterAWholeRoundWithoutItsGroup() {
        var ledgers = OffsetLedgers()
        for group in ["a", "b", "c"] { ledgers[group].committed(5, in: partition, now: 0) }
        func followingBack() -> [String] {
            ["a", "b", "c"].filter { ledgers[$0].isDue(4, in: partition, present: 5, renewalMs: 100, now: 0) }
        }
        ledgers.receive(["a"], endsRound: false)
        #expect(followingBack() == ["a", "b", "c"])
        ledgers.receive(["c"], endsRound: true)
        #expect(followingBack() == ["a", "c"])
        ledgers.receive(["c"], endsRound: true)
        #expect(followingBack() == ["c"])
    }

    @Test func whatWasCommittedHereMovesOnlyForwardAndOnlyWithTheSource() {
        var ledger = OffsetLedger()
        #expect(!ledger.isDue(5, in: partition, present: 6, renewalMs: 100, now: 0))
        ledger.committed(5, in: partition, now: 0)
        #expect(!ledger.isDue(5, in: partition, present: 2, renewalMs: 100, now: 999))
        #expect(!ledger.isDue(6, in: partition, present: 9, renewalMs: 100, now: 999))
        #expect(ledger.isDue(6, in: partition, present: 2, renewalMs: 100, now: 0))
    }

    @Test func aNewLeaderMakesOnlyTheMirrorsOwnOffsetDueAgain() {
        let orders = TopicPartition(topic: "orders", partition: 0)
        var ledger = OffsetLedger()
        ledger.committed(5, in: orders, verifiedInEpoch: 1, now: 0)
        #expect(!ledger.isDue(5, in: orders, present: 5, currentEpoch: 1, renewalMs: 100, now: 0))
        #expect(ledger.isDue(5, in: orders, present: 5, currentEpoch: 2, renewalMs: 100, now: 0))
        #expect(!ledger.isDue(5, in: orders, present: 3, currentEpoch: 2, renewalMs: 100, now: 0))
    }
}
