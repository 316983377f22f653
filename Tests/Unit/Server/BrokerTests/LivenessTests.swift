import MartletBytes
import MartletClocks
import MartletTestSupport
import Testing

@testable import MartletBroker
@testable import MartletControlPlane

/// What connections, leases and undone work tell a broker about the others.
@Suite struct LivenessTests {
    // MARK: Connections

    private func judgements(_ events: [PeerHealth.Event]) -> [PeerHealth.Judgement?] {
        var health = PeerHealth()
        return events.map { health.handle($0).judgement }
    }

    @Test func aRefusalAfterALossIsSuspicious() {
        #expect(judgements([.opened, .closed, .refused]) == [nil, nil, .suspicious])
        #expect(judgements([.opened, .closed, .refused, .refused, .opened]).suffix(2) == [.suspicious, .cleared])
        #expect(judgements([.opened, .closed, .opened]) == [nil, nil, nil])
    }

    /// Its address may be wrong, or the network has failed before.
    @Test func aBrokerThatWasNeverReachedIsNotSuspicious() {
        #expect(judgements([.refused, .refused]) == [.unreachable, .unreachable])
        #expect(judgements([.opened, .closed, .failed, .refused]) == [nil, nil, nil, .unreachable])
    }

    @Test func attemptsAreMadeAtOnceAndThenLessOften() {
        var health = PeerHealth()
        let events: [PeerHealth.Event] = [.opened, .closed] + Array(repeating: .refused, count: 5)
        let waits = events.map { health.handle($0).connectAfter?.milliseconds }
        #expect(waits == [nil, 0, 100, 200, 400, 800, 1_000])
    }

    // MARK: Leases

    /// Looks at the leases every half second, as a broker does.
    private final class Watcher {
        private var judge: LeaseExpiryMonitor
        var unfenced: [NodeID: BrokerEpoch] = [1: 10, 2: 20, 3: 30]
        private(set) var now: MonotonicTime = 0

        /// It has had responses for a whole lease.
        init(_ id: NodeID) {
            judge = LeaseExpiryMonitor(nodeID: id, lease: 4_000)
            for _ in 0..<10 { _ = look(alive: [1, 2, 3]) }
        }

        /// - Returns: the brokers that have to be fenced.
        func look(alive: Set<NodeID>, after wait: Int64 = 500) -> [NodeID: BrokerEpoch] {
            now = now + .milliseconds(wait)
            return judge.update(alive: alive, unfenced: unfenced, now: now)
        }
    }

    @Test func theFirstBrokerFencesAtOnceAndOthersLater() {
        #expect(Watcher(1).look(alive: [1, 2]) == [3: 30])
        let second = Watcher(2)
        #expect(second.look(alive: [1, 2]).isEmpty)
        #expect(second.look(alive: [1, 2], after: 200) == [3: 30])
        #expect(Watcher(2).look(alive: [2, 3]) == [1: 10], "the first broker is dead itself")
    }

    @Test func aBrokerThatWasWithoutResponsesWaitsForALease() {
        let watcher = Watcher(1)
        #expect(watcher.look(alive: [1], after: 2_000).isEmpty)
        for _ in 0..<7 { #expect(watcher.look(alive: [1]).isEmpty) }
        #expect(watcher.look(alive: [1]) == [2: 20, 3: 30])
    }

    @Test func aFencedBrokerFencesNobody() {
        let watcher = Watcher(1)
        watcher.unfenced = [2: 20]
        #expect(watcher.look(alive: [1]).isEmpty)
        watcher.unfenced = [1: 40, 2: 20]
        #expect(watcher.look(alive: [1]) == [2: 20])
    }

    // MARK: Work that nobody asks for

    @Test func theNextBrokerStepsInWhenWorkIsUndone() {
        var scheduler = MaintenanceScheduler(nodeID: 3)
        let looks: [(isUndone: Bool, active: [NodeID], now: MonotonicTime, isDue: Bool)] = [
            (true, [1, 2, 3], 0, false), (true, [1, 2, 3], 1_900, false), (true, [1, 2, 3], 2_000, true),
            (false, [1, 2, 3], 2_100, false), (true, [1, 2, 3], 2_200, false), (true, [2, 3], 3_200, true),
            // It is fenced.
            (true, [1, 2], 9_000, false),
        ]
        for look in looks {
            let isDue = scheduler.isDue(isUndone: look.isUndone, active: look.active, now: look.now)
            #expect(isDue == look.isDue, "\(look)")
        }
        var first = MaintenanceScheduler(nodeID: 1)
        let isDue = first.isDue(isUndone: true, active: [1, 2, 3], now: 0)
        #expect(isDue)
    }
}
