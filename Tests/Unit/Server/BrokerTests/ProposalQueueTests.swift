import MartletBytes
import MartletClocks
import MartletMetadata
import MartletTestSupport
import Testing

@testable import MartletBroker
@testable import MartletControlPlane

@Suite struct ProposalQueueTests {
    private let log = ScriptedLog()
    private let queue: ProposalQueue

    init() {
        let follower = MetadataFollower()
        log.follow(follower.receive) {}
        queue = ProposalQueue(log, follower, monotonicClock: { 0 }, wallClock: { 0 })
    }

    private static func producerIDs(_ nextId: Int64) -> MetadataRecord {
        .producerIds(ProducerIdsRecord(brokerId: 1, brokerEpoch: 0, nextId: nextId))
    }

    /// Adds a decision that takes the next ten producer ids.
    private func takeTen(_ completion: @escaping (_ from: Int64, _ isStored: Bool) -> Void) {
        queue.add { image in
            let first = image.nextProducerId
            return Decision(records: [ProposalQueueTests.producerIDs(first + 10)]) { completion(first, $0) }
        }
    }

    @Test func aDecisionWaitsForTheOneBeforeIt() {
        var taken: [Int64] = []
        for _ in 0..<3 { takeTen { first, _ in taken.append(first) } }
        #expect(log.proposed.count == 1)
        while log.store() {}
        #expect(taken == [0, 10, 20])
    }

    @Test func anOvertakenDecisionIsMadeAgainOverTheNewerImage() {
        var taken: [Int64] = []
        for _ in 0..<2 { takeTen { first, _ in taken.append(first) } }
        log.overtake([ProposalQueueTests.producerIDs(500)])
        #expect(taken.isEmpty)
        while log.store() {}
        #expect(taken == [500, 510])
    }

    @Test func recordsAreProposedInTheFormOfThePresentFormatLevel() {
        let origins = MetadataRecord.mirror(.schemaOrigins(mirror: "m", "a"))
        let oldForm = MetadataRecord.mirror(.topic(.zero, MirroredTopic(mirror: "m", sourceName: "a", sourceID: .zero)))
        queue.add { _ in Decision(records: [origins]) { _ in } }
        #expect(log.proposed.first?.records == [oldForm])
        log.overtake([.formatLevel(.one)])
        #expect(log.proposed.first?.records == [origins])
    }

    @Test func whatIsNotStoredEndsNothing() {
        var outcomes: [Bool] = []
        for _ in 0..<3 { takeTen { _, isStored in outcomes.append(isStored) } }
        log.respond(.failed("broken"))
        #expect(queue.hasFailed)
        log.respond(.refused("full"))
        #expect(log.store())
        #expect(outcomes == [false, false, true] && !queue.hasFailed)
        #expect(queue.follower.image.nextProducerId == 10)
    }

    @Test(arguments: [false, true]) func onlyTheMonotonicClockEndsTheWaitOfADecision(isLate: Bool) {
        var now = MonotonicTime.zero
        var wallTime = WallTime(timestamp: 0)
        let timed = ProposalQueue(log, queue.follower, monotonicClock: { now }, wallClock: { wallTime })
        var outcomes: [Bool] = []
        for _ in 0..<2 {
            timed.add { _ in Decision(records: [ProposalQueueTests.producerIDs(10)]) { outcomes.append($0) } }
        }
        now = isLate ? 10_000 : 9_999
        wallTime = 3_600_000
        log.respond(.failed("broken"))
        log.store()
        #expect(outcomes == [false, !isLate])
    }

    @Test(arguments: [false, true]) func aDecisionWithoutRecordsFailsWithTheLog(needsNewestImage: Bool) {
        var outcomes: [Bool] = []
        for _ in 0..<2 {
            queue.add { _ in Decision(records: [], needsNewestImage: needsNewestImage) { outcomes.append($0) } }
        }
        log.respond(.failed("etcd does not respond"))
        log.respond(.refused("full"))
        #expect(outcomes == [!needsNewestImage, true])
    }

    @Test(
        arguments: [
            .removal(mirror: "m"), .settings(mirror: "m", [:]), .settings(mirror: "m", ["sasl.password": "new"]),
        ] as [MirrorRecord])
    func historyIsErasedWhenASecretWasDropped(change: MirrorRecord) {
        func store(_ record: MirrorRecord) {
            queue.add { _ in Decision(records: [.mirror(record)]) { _ in } }
            log.store()
            queue.writeSnapshotIfDue()
        }
        store(.settings(mirror: "m", ["sasl.password": "old", "state": "running"]))
        store(.settings(mirror: "m", ["sasl.password": "old", "state": "paused"]))
        #expect(log.erasures.isEmpty)
        log.erasureProblem = "full"
        store(change)
        log.erasureProblem = nil
        for _ in 0..<2 { queue.writeSnapshotIfDue() }
        #expect(log.erasures == [3, 3], "until it has succeeded")
    }

    @Test func theLogClosesBehindWhatWaits() {
        var lines: [String] = []
        takeTen { _, _ in lines.append("stored") }
        queue.close { _ in lines.append("closed") }
        takeTen { _, isStored in lines.append("stored later: \(isStored)") }
        #expect(lines.isEmpty)
        log.store()
        log.respond(.refused("closed"))
        #expect(lines == ["stored", "closed", "stored later: false"])
    }
}

/// A metadata log whose outcomes a test decides.
private final class ScriptedLog: MetadataLog {
    private(set) var proposed: [(records: [MetadataRecord], completion: (ProposalOutcome) -> Void)] = []
    private var deliver: (MetadataDelivery) -> Void = { _ in }
    private var position = MetadataPosition.start
    private var count: UInt64 = 0
    private(set) var erasures: [Int64] = []
    var erasureProblem: String?

    func follow(_ deliver: @escaping (MetadataDelivery) -> Void, caughtUp: @escaping () -> Void) {
        self.deliver = deliver
        caughtUp()
    }

    func propose(
        _ records: [MetadataRecord], behind predecessor: ProposalID, now: WallTime,
        completion: @escaping (ProposalOutcome) -> Void
    ) {
        #expect(predecessor == id(count), "decided over an old image")
        proposed.append((records, completion))
    }

    private func id(_ number: UInt64) -> ProposalID { number == 0 ? .none : ProposalID(UUID(high: 1, low: number)) }

    private func append(_ records: [MetadataRecord]) {
        let batch = MetadataBatch(firstOffset: position.offset + 1, controllerEpoch: 1, time: 0, records: records)
        position = MetadataPosition(offset: batch.endOffset - 1, controllerEpoch: 1)
        count += 1
        deliver(.entries([MetadataEntry(id: id(count), predecessor: id(count - 1), batch: batch)]))
    }

    func respond(_ outcome: ProposalOutcome) { proposed.removeFirst().completion(outcome) }

    /// Stores the pending proposal. Returns false if there is none.
    @discardableResult
    func store() -> Bool {
        guard let records = proposed.first?.records else { return false }
        append(records)
        respond(.stored(position))
        return true
    }

    /// Stores an entry of another writer before the pending proposal.
    func overtake(_ records: [MetadataRecord]) {
        append(records)
        respond(.overtaken)
    }

    func eraseHistory(
        before offset: Int64, keeping image: ClusterImage, now: WallTime, completion: @escaping (String?) -> Void
    ) {
        erasures.append(offset)
        completion(erasureProblem)
    }

    func wantsSnapshot(now: WallTime) -> Bool { false }
    func writeSnapshot(of image: ClusterImage, now: WallTime, completion: @escaping (String?) -> Void) {
        completion(nil)
    }
    func close(now: WallTime, completion: @escaping (String?) -> Void) { completion(nil) }
}
