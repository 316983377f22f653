import MartletBytes
import MartletClocks
import MartletMetadata
import MartletTestSupport
import Testing

@testable import MartletBrokerHealth

/// The policy of broker 1, whose decisions take effect at once.
private struct Observer {
    /// For each witness, the brokers that it accuses. A broker without an entry sends no report.
    typealias Accusations = [NodeID: [NodeID]]

    var settings = DemotionPolicy.Settings(isEnabled: true, firstWait: 30_000)
    var hasHangingDisk = false
    /// Whether the last decision was to leave the in-sync replicas.
    private(set) var leaves = false
    private var policy = DemotionPolicy(nodeID: 1)
    private var delta = ClusterDelta(base: .empty)
    private var now: MonotonicTime = 0

    var demoted: NodeID? { delta.image.automaticDemotion?.broker }
    var evidence: Demotion.Evidence? { delta.image.automaticDemotion?.demotion.evidence }

    init(brokers: Int32 = 3) throws {
        try store(.formatLevel(.three))
        for id in 1...brokers { try register(NodeID(id), epoch: 7) }
    }

    mutating func register(_ id: NodeID, epoch: BrokerEpoch) throws {
        let registration = BrokerRegistrationRecord(
            brokerId: id, brokerEpoch: epoch, incarnationId: .zero, endpoints: [], rack: nil, features: [],
            logDirectories: [], isFenced: false)
        try store(.brokerRegistration(registration))
    }

    /// Observes the same accusations every 200 ms.
    mutating func run(
        for duration: Interval, _ accusations: Accusations, symptom: Symptom = .unresponsive, silence: Interval = 0
    ) throws {
        let reports = accusations.mapValues { accused in
            HealthReport(
                accusations: accused.map { Accusation(broker: $0, epoch: 7, symptom: symptom, measurement: 800) })
        }
        let peers = delta.image.brokers.keys.filter { $0 != 1 }.map {
            PeerObservation(id: $0, epoch: 7, silence: silence, hasResponded: true, report: reports[$0])
        }
        let end = now + duration
        while now < end {
            now = now + 200
            policy.observe(
                peers, own: reports[1]?.accusations ?? [], hasHangingDisk: hasHangingDisk, image: delta.image, now: now)
            try decide()
        }
    }

    private mutating func decide() throws {
        let decision = policy.decision(in: delta.image, settings: settings, now: now)
        leaves = decision == .leaveInSyncReplicas
        guard let decision, !leaves else { return }
        if let demoted { try store(.demotion(DemotionRecord(brokerId: demoted, demotion: nil))) }
        guard case .demote(let id, let evidence) = decision else { return }
        let demotion = Demotion(time: WallTime(timestamp: now.nanoseconds), evidence: evidence)
        try store(.demotion(DemotionRecord(brokerId: id, demotion: demotion)))
    }

    private mutating func store(_ record: MetadataRecord) throws {
        try delta.replay(record, at: MetadataPosition(offset: delta.image.position.offset + 1, controllerEpoch: 1))
    }
}

@Suite struct DemotionPolicyTests {
    private let healthy: [NodeID: [NodeID]] = [1: [], 2: [], 3: []]
    private let thirdIsSick: [NodeID: [NodeID]] = [1: [3], 2: [3], 3: []]

    @Test func aMajorityDemotesAtOnce() throws {
        var observer = try Observer()
        try observer.run(for: 60_000, [1: [3], 2: [], 3: []], symptom: .slowDisk)
        #expect(observer.demoted == nil)
        try observer.run(for: 200, thirdIsSick, symptom: .slowDisk)
        #expect(observer.demoted == 3)
        #expect(observer.evidence == .init(symptom: .slowDisk, measurement: 800, witnesses: [1, 2], wait: 30_000))
    }

    @Test func anAccusationOfAnEarlierRegistrationDoesNotCount() throws {
        var observer = try Observer()
        try observer.register(3, epoch: 8)
        try observer.run(for: 60_000, thirdIsSick)
        #expect(observer.demoted == nil)
    }

    @Test(
        arguments: [(2, [1: [2]]), (3, [1: [2, 3]]), (4, [1: [3, 4], 2: [3, 4]])] as [(Int32, [NodeID: [NodeID]])])
    func aMinorityDemotesNobody(brokers: Int32, accusations: [NodeID: [NodeID]]) throws {
        var observer = try Observer(brokers: brokers)
        try observer.run(for: 60_000, accusations)
        #expect(observer.demoted == nil)
    }

    @Test(
        arguments: [([1: [], 2: [3], 3: [2]], 3), ([1: [2], 3: []], 2), ([1: [], 2: [1, 3], 3: []], 2)]
            as [([NodeID: [NodeID]], NodeID)])
    func oneEndOfABrokenLinkIsDemotedForAsLongAsItIsBroken(accusations: [NodeID: [NodeID]], end: NodeID) throws {
        var observer = try Observer()
        try observer.run(for: 1_000, accusations)
        #expect(observer.demoted == nil)
        try observer.run(for: 200, accusations)
        #expect(observer.demoted == end)
        try observer.run(for: 600_000, accusations)
        #expect(observer.demoted == end)
        #expect(observer.evidence?.wait == 30_000)
    }

    @Test func eachRelapseDoublesTheWaitUntilTheBrokerHasBeenWellForLong() throws {
        var observer = try Observer()
        for wait: Interval in [30_000, 60_000, 120_000, 240_000, 480_000, 600_000, 600_000] {
            try observer.run(for: 1_000, thirdIsSick)
            try observer.run(for: wait - 200, healthy)
            #expect(observer.demoted == 3)
            try observer.run(for: 200, healthy)
            #expect(observer.demoted == nil)
        }
        try observer.run(for: 600_000, healthy)
        try observer.run(for: 200, thirdIsSick)
        #expect(observer.evidence?.wait == 30_000)
    }

    @Test func aBrokerWithoutAReportHasNotRecovered() throws {
        var observer = try Observer()
        try observer.run(for: 200, thirdIsSick)
        try observer.run(for: 60_000, [1: [], 2: []])
        #expect(observer.demoted == 3)
    }

    @Test func onlyABrokerThatHasRecoveredGivesWayToAnother() throws {
        var observer = try Observer()
        try observer.run(for: 200, thirdIsSick)
        try observer.run(for: 60_000, [1: [2, 3], 2: [], 3: [2]])
        #expect(observer.demoted == 3)
        try observer.run(for: 4_800, [1: [2], 3: [2]])
        #expect(observer.demoted == 3)
        try observer.run(for: 200, [1: [2], 3: [2]])
        #expect(observer.demoted == 2)
    }

    /// It may have been paused whenever the others accused it.
    @Test func aDemotedBrokerDoesNotGiveWayByItself() throws {
        var observer = try Observer()
        try observer.run(for: 200, [1: [], 2: [1], 3: [1]])
        try observer.run(for: 60_000, [1: [2], 3: [2]])
        #expect(observer.demoted == 1)
    }

    @Test(arguments: [(2, true), (3, false)] as [(Int32, Bool)])
    func aBrokerWhoseDiskHangsNeedsOneWitness(brokers: Int32, isEnabled: Bool) throws {
        var observer = try Observer(brokers: brokers)
        observer.settings.isEnabled = isEnabled
        let accused: Observer.Accusations = [1: [], 2: [1], 3: []]
        try observer.run(for: 9_000, accused, symptom: .stalledDisk)
        #expect(!observer.leaves)
        observer.hasHangingDisk = true
        try observer.run(for: 9_000, healthy)
        #expect(!observer.leaves)
        try observer.run(for: 600, accused, symptom: .stalledDisk)
        #expect(!observer.leaves)
        try observer.run(for: 200, accused, symptom: .stalledDisk)
        #expect(observer.leaves)
        observer.hasHangingDisk = false
        try observer.run(for: 200, accused, symptom: .stalledDisk)
        #expect(!observer.leaves && observer.demoted == nil)
    }

    @Test func aBrokerWithoutAReportWitnessesAHangOnlyIfItResponds() throws {
        var observer = try Observer(brokers: 2)
        observer.hasHangingDisk = true
        try observer.run(for: 9_000, [:], silence: 5_000)
        #expect(!observer.leaves)
        try observer.run(for: 800, [:])
        #expect(observer.leaves)
    }

    @Test func turningItOffEndsTheDemotion() throws {
        var observer = try Observer()
        try observer.run(for: 200, thirdIsSick)
        observer.settings.isEnabled = false
        try observer.run(for: 400, thirdIsSick)
        #expect(observer.demoted == nil)
    }
}
