import MartletMetadata
import MartletQuotas
import Testing

@Suite struct StateBudgetTests {
    private let ann = StateOwner(.user("ann"))
    private let eve = StateOwner(.user("eve"))
    private let budget = StateBudget(limit: 1_600)

    /// Creates items of 10 bytes until one is refused, and returns their keys.
    @discardableResult
    private func flood(_ ledger: StateLedger<Int>, as owner: StateOwner) -> Range<Int> {
        let first = ledger.byteCount
        var key = first
        while ledger.admits(key, for: owner) {
            ledger.add(10, to: key)
            ledger.assign(key, to: owner)
            key += 1
        }
        return first..<key
    }

    @Test func eachUserGetsHalfOfWhatTheOthersLeave() {
        let ledger = StateLedger<Int>(budget: budget)
        #expect(flood(ledger, as: eve).count == 80)
        #expect(flood(ledger, as: ann).count == 40)
        #expect(flood(ledger, as: StateOwner(.user("bob"))).count == 20)
        #expect(flood(ledger, as: eve).isEmpty)
    }

    @Test func aUsersShareCoversAllLedgers() {
        let ledgers = [StateLedger<Int>(budget: budget), StateLedger<Int>(budget: budget)]
        #expect(ledgers.map { flood($0, as: eve).count } == [80, 0])
    }

    @Test func growthLeavesAQuarterToOtherUsers() {
        let ledger = StateLedger<Int>(budget: budget)
        for key in Array(repeating: flood(ledger, as: eve), count: 10).joined() where ledger.admits(key, for: ann) {
            ledger.add(10, to: key)
        }
        #expect((1_150...1_200).contains(budget.used))
        #expect(flood(ledger, as: ann).count >= 20)
    }

    @Test func withoutLoginsOneHugeItemStopsBeforeTheOthers() {
        let ledger = StateLedger<Int>(budget: budget)
        #expect(flood(ledger, as: .anonymous).count == 80)
        while ledger.admits(0, for: .anonymous) { ledger.add(10, to: 0) }
        #expect(budget.used == 1_200)
        #expect(ledger.admits(1, for: .anonymous))
    }

    @Test func loadedStateCountsBeyondTheLimitUntilItsLedgerIsReleased() {
        let ledger = StateLedger<Int>(budget: budget)
        do {
            let other = StateLedger<Int>(budget: budget)
            flood(other, as: eve)
            other.add(5_000, to: -1)
            #expect(budget.used == 5_800)
            #expect(flood(ledger, as: ann).isEmpty)
            withExtendedLifetime(other) {}
        }
        #expect(budget.used == 0)
        #expect(flood(ledger, as: eve).count == 80)
    }

    @Test func neitherALargeUserNorStateWithoutAnOwnerUsesUpTheReserve() {
        let ledger = StateLedger<Int>(budget: StateBudget(limit: 1_600, hasReserve: true))
        ledger.budget.add(50_000, for: eve)
        ledger.budget.add(50_000, for: .anonymous)
        #expect([eve, .anonymous, ann].map { flood(ledger, as: $0).count } == [0, 0, 10])
        #expect(ledger.admits(0, for: ann))
    }

    @Test func theReserveIsBoundedForAnyNumberOfUsers() {
        let ledger = StateLedger<Int>(budget: StateBudget(limit: 1_600, hasReserve: true))
        ledger.budget.add(50_000, for: .anonymous)
        for number in 0..<500 { flood(ledger, as: StateOwner(.user("user-\(number)"))) }
        #expect(ledger.byteCount == 1_600)
    }

    @Test func smallItemsMayExceedAShareByAnEighth() {
        budget.add(1_200, for: eve)
        #expect(!budget.hasRoom(for: 1, of: eve))
        #expect(budget.roomForSmallItems(of: eve) == 200)
    }

    @Test(arguments: [0, 700, 1_000])
    func theLargestSizeOfAnItemIsWhereALedgerStopsIt(heldBesides: Int) {
        let ledger = StateLedger<Int>(budget: budget)
        budget.add(heldBesides, for: eve)
        ledger.add(10, to: 0)
        ledger.assign(0, to: eve)
        let largest = budget.largestSize(ofItemWith: 10, of: eve)
        while ledger.admits(0, for: eve) { ledger.add(1, to: 0) }
        #expect((largest...largest + 1).contains(ledger.byteCount))
    }

    @Test func storedFingerprintsKeepTheirMeaning() {
        #expect(ann.fingerprint == 1_908_454_193)
        #expect(StateOwner(Principal.anonymous).fingerprint == 0)
    }

    @Test func anItemThatIsGoneIsNewAgain() {
        let ledger = StateLedger<Int>(budget: budget)
        flood(ledger, as: eve)
        ledger.add(100, to: 1)
        ledger.add(-10, to: 0)
        #expect(!ledger.admits(0, for: eve))
        #expect(ledger.admits(2, for: eve))
    }
}
