import MartletBytes
import MartletEtcdModels
import MartletMetadata
import MartletRuntime
import MartletSASL
import Testing

@testable import MartletEtcdStore

private let prefix = "/martlet/a/"
private let topicID = UUID(high: 1, low: 1)
private let orders = TopicPartition(topic: "orders", partition: 0)
private let rule = AclBinding(.allow, .user("ann"), .read, ResourcePattern(.topic, "orders"))

/// A metadata log. A copy of the value is a branch of it.
private struct History {
    static let copiedAt = WallTime(timestamp: 1_800_000_000_000)

    private var image = ClusterImage.empty
    private var entries: [AppliedEntry] = []
    private var random = ProcessRandomNumberGenerator()

    /// Brokers 1 to 3 have the topic `orders`, which broker 1 leads in epoch 1.
    init() throws {
        try append([.featureLevel(FeatureLevelRecord(name: ClusterImage.eligibleReplicasFeature, level: 1))])
        for id in 1...3 as ClosedRange<Int32> { try register(NodeID(id)) }
        try append([.topic(TopicRecord(name: "orders", id: topicID)), .acl(AclRecord(rule))])
        try lead(1, in: 1, inSync: [1, 2, 3])
    }

    var newest: AppliedEntry { entries.last ?? .none }

    mutating func append(_ records: [MetadataRecord]) throws {
        var delta = ClusterDelta(base: image)
        try delta.replay(
            MetadataBatch(firstOffset: image.position.offset + 1, controllerEpoch: 1, time: 0, records: records))
        image = delta.image
        entries.append(AppliedEntry(id: ProposalID(.random(using: &random)), position: image.position))
    }

    mutating func register(_ id: NodeID) throws {
        let record = BrokerRegistrationRecord(
            brokerId: id, brokerEpoch: BrokerEpoch(image.position.offset + 1), incarnationId: .random(using: &random),
            endpoints: [], rack: nil, features: [], logDirectories: [UUID(high: 7, low: UInt64(id.rawValue))],
            isFenced: false)
        try append([.brokerRegistration(record)])
    }

    mutating func lead(_ leader: NodeID, in epoch: LeaderEpoch, inSync: [NodeID], adding: [NodeID] = []) throws {
        var state = PartitionState(
            replicas: [1, 2, 3], directories: [.zero, .zero, .zero], inSyncReplicas: inSync, leader: leader,
            leaderEpoch: epoch)
        state.addingReplicas = adding
        try append([.partition(PartitionRecord(topicId: topicID, partition: 0, state: state))])
    }

    func copy(knowsEntries: Bool = true) -> MetadataCopy {
        MetadataCopy(
            clusterID: "c", prefix: prefix, image: image, newest: newest, time: Self.copiedAt.timestamp,
            earlier: knowsEntries ? entries.dropLast() : [], formerLogs: FormerLogs())
    }

    /// - Parameter epochs: the first offset of each leader epoch in the log of `orders`.
    func export(_ id: NodeID, start: Int64 = 0, end: Int64 = 10, epochs: [Int32: Int64] = [1: 0]) -> BrokerExport {
        var export = BrokerExport(node: id, clusterID: "c")
        export.directories = [UUID(high: 7, low: UInt64(id.rawValue))]
        (export.followed, export.copy) = (newest, copy())
        let starts = epochs.sorted { $0.key < $1.key }
            .map { ReplicaLog.EpochStart(epoch: LeaderEpoch($0.key), offset: $0.value) }
        export.logs = [
            ReplicaLog(partition: orders, topicID: topicID, startOffset: start, endOffset: end, epochs: starts)
        ]
        return export
    }

    var exports: [BrokerExport] { [export(1), export(2), export(3)] }
}

private func makePlan(
    _ exports: [BrokerExport], etcd: MetadataCopy? = nil, from: CopyHolder? = nil, missing: Set<NodeID> = [],
    now: WallTime = History.copiedAt
) throws(RecoveryRefusal) -> RecoveryPlan {
    let contents = EtcdContents(prefix: prefix, clusterID: etcd?.clusterID, copy: etcd)
    return try RecoveryPlan(try CopyComparison(exports, contents, from: from), acceptedMissing: missing, now: now)
}

extension RecoveryPlan {
    fileprivate func image() throws -> ClusterImage {
        let snapshot = MetadataSnapshot(position: position, records: replacement.snapshotRecords)
        return try ClusterDelta(base: .empty, snapshot: snapshot).image
    }

    fileprivate func partition() throws -> PartitionState { try #require(image().topics[topicID]?.partitions.first) }
}

@Suite struct CopyComparisonTests {
    @Test func theNewestCopyIsRecoveredAndNoNumberIsUsedTwice() throws {
        let old = try History()
        var new = old
        try new.append([.acl(AclRecord(rule, isRemoval: true))])
        try new.append([.producerIds(ProducerIdsRecord(brokerId: 1, brokerEpoch: 1, nextId: 2_000))])
        let exports = [old.export(1), new.export(2), old.export(3, epochs: [50_000: 0])]
        let plan = try makePlan(exports, etcd: old.copy())
        #expect(plan.comparison.holder == .broker(2))
        #expect(plan.comparison.rows.map(\.relation) == [.older, .older, .same, .older])
        let image = try plan.image()
        #expect(
            image.acls.count == 0 && image.nextProducerId > 1_000_000 && image.brokers.values.allSatisfy(\.isFenced))
        #expect(image.position.controllerEpoch == 2 && image.position.offset > 1_000_000)
        #expect(try plan.partition().leaderEpoch > 50_000)
    }

    @Test func aSecondRecoveryFromTheSameArchivesGoesBeyondTheFirst() throws {
        let exports = try History().exports
        let first = try makePlan(exports, now: History.copiedAt + .seconds(60))
        let second = try makePlan(exports, now: History.copiedAt + .seconds(120))
        #expect(try second.partition().leaderEpoch.rawValue > first.partition().leaderEpoch.rawValue + 100)
        #expect(try second.image().nextProducerId > first.image().nextProducerId + 100_000)
    }

    @Test func whatIsMissingHasToBeAccepted() throws {
        let history = try History()
        var (noCopy, noDirectory) = (history.export(3), history.export(3))
        (noCopy.copy, noDirectory.directories) = (nil, [])
        for third in [[], [noCopy], [noDirectory]] {
            let exports = [history.export(1), history.export(2)] + third
            #expect(throws: RecoveryRefusal.missing([3])) { try makePlan(exports, missing: [2]) }
            #expect(try makePlan(exports, missing: [3]).atRisk.isEmpty)
        }
        #expect(throws: RecoveryRefusal.noCopy(nil)) { try makePlan([noCopy]) }
        #expect(throws: RecoveryRefusal.noCopy(.etcd)) { try makePlan(history.exports, from: .etcd) }
    }

    @Test func copiesOfOtherClustersAreRefused() throws {
        var exports = try History().exports
        #expect(throws: RecoveryRefusal.twoExports(1)) { try makePlan(exports + [exports[0]]) }
        #expect(throws: RecoveryRefusal.otherCluster(.etcd, id: "d", expected: "c")) {
            try CopyComparison(exports, EtcdContents(prefix: prefix, clusterID: "d", copy: nil), from: .broker(1))
        }
        #expect(throws: RecoveryRefusal.otherName(1, prefix: prefix, expected: "/martlet/b/")) {
            try CopyComparison(exports, EtcdContents(prefix: "/martlet/b/", clusterID: nil, copy: nil), from: nil)
        }
        exports[2].clusterID = "d"
        #expect(throws: RecoveryRefusal.otherCluster(.broker(3), id: "d", expected: "c")) { try makePlan(exports) }
    }

    /// Broker 3 was down, and has started on a restored etcd. Its branch may be the longer one.
    @Test(arguments: [true, false], [0, 9]) func divergingCopiesAreRefused(knowsEntries: Bool, changes: Int) throws {
        var lost = try History()
        var restored = lost
        for _ in 0..<3 { try lost.append([.acl(AclRecord(rule, isRemoval: true))]) }
        try restored.register(3)
        for _ in 0..<changes { try restored.lead(3, in: 2, inSync: [3]) }
        var exports = [lost.export(1), lost.export(2), restored.export(3)]
        exports[0].copy = lost.copy(knowsEntries: knowsEntries)
        let etcd = restored.copy(knowsEntries: knowsEntries)
        let others: [CopyHolder] = changes == 0 ? [.etcd, .broker(3)] : [.broker(1), .broker(2)]
        #expect(throws: RecoveryRefusal.otherChanges(others)) { try makePlan(exports, etcd: etcd) }

        let plan = try makePlan(exports, etcd: etcd, from: .broker(2))
        #expect(plan.comparison.rows.map(\.relation) == [.diverging, .same, .same, .diverging])
        #expect(plan.replacement.formerLogs.problem(with: restored.newest) == nil)
    }

    @Test func aBrokerThatKnewMoreThanItsCopyIsNoticed() throws {
        var history = try History()
        var exports = history.exports
        try history.register(1)
        exports[1].followed = history.newest
        #expect(throws: RecoveryRefusal.otherChanges([.broker(2)])) { try makePlan(exports) }
        let logs = try makePlan(exports, from: .broker(1)).replacement.formerLogs
        #expect(logs.problem(with: history.newest) == nil)
        // A broker of which nobody has seen an export still refuses to go back.
        try history.register(1)
        #expect(logs.problem(with: history.newest) != nil)
    }

    @Test func outdatedExportsDoNotReplaceWhatEtcdHas() throws {
        var history = try History()
        let exports = history.exports
        try history.register(2)
        for source in [nil, .broker(1)] as [CopyHolder?] {
            #expect(throws: RecoveryRefusal.nothingLost) { try makePlan(exports, etcd: history.copy(), from: source) }
        }
        #expect(try makePlan(exports, etcd: history.copy(), from: .etcd).outdated == [2])
    }

    @Test func theRightsThatReturnAreNamed() throws {
        func user(_ name: Name, _ password: UInt8) -> MetadataRecord {
            let salting = ScramSalting(salt: [1], iterations: 4_096)
            return .account(.credential(user: name, ScramCredential(.sha256, salting, saltedPassword: [password])))
        }
        var old = try History()
        try old.append([user("ann", 1), user("bob", 1), user("eve", 1)])
        var new = old
        let denial = AclBinding(.deny, .user("bob"), .all, ResourcePattern(.topic, "*"))
        try new.append([
            .acl(AclRecord(rule, isRemoval: true)), .acl(AclRecord(denial)), user("bob", 2),
            .account(.credentialRemoval(user: "eve", .sha256)), .topicRemoval(TopicRemovalRecord(topicId: topicID)),
            .topic(TopicRecord(name: "later", id: UUID(high: 2, low: 2))),
        ])
        let lost = LostChanges(from: new.copy().image, to: old.copy().image)
        #expect(lost.returningRules == [rule] && lost.lostDenials == [denial] && lost.returningUsers == ["bob", "eve"])
        #expect(lost.lostTopics == ["later"] && lost.returningTopics == ["orders"])
    }

    @Test func filesAreReadAsTheyWereWrittenOrNotAtAll() throws {
        let export = try History().export(1)
        let bytes = export.encoded
        #expect(try BrokerExport(bytes) == export)
        let empty = BrokerExport(node: 4, clusterID: "c")
        #expect(try BrokerExport(empty.encoded) == empty)
        #expect(throws: StoredValueError.otherKindOfFile) { try MetadataCopy(bytes) }
        for index in bytes.indices {
            var damaged = bytes
            damaged[index] ^= 0x10
            #expect((try? BrokerExport(damaged)) == nil && (try? BrokerExport(Array(bytes[..<index]))) == nil)
        }
    }
}

@Suite struct LogElectionTests {
    private func eligible(_ exports: [BrokerExport], missing: Set<NodeID> = []) throws -> [NodeID] {
        let state = try makePlan(exports, missing: missing).partition()
        #expect(state.leader == .none && state.inSyncReplicas.isEmpty)
        return state.eligibleLeaderReplicas
    }

    @Test func theLogsDecideAndNotTheInSyncReplicas() throws {
        var history = try History()
        try history.lead(1, in: 1, inSync: [1])
        #expect(try eligible([history.export(1), history.export(2, end: 12), history.export(3, end: 12)]) == [2, 3])
        let exports = [history.export(1, end: 20), history.export(2), history.export(3, epochs: [1: 0, 2: 9])]
        #expect(try eligible(exports) == [3] && makePlan(exports).electedOutOfSync == [orders])
    }

    /// Broker 2 has led in epoch 2, and written a record that no follower has. Then broker 1 has committed its own in that place.
    @Test func aLeaderWithoutRecordsOfItsOwnKeepsWhatItHasCommitted() throws {
        var history = try History()
        try history.lead(2, in: 2, inSync: [1, 2, 3])
        let (diverged, ahead) = (
            history.export(2, epochs: [1: 0, 2: 9]), history.export(2, end: 11, epochs: [1: 0, 2: 10])
        )
        try history.lead(1, in: 3, inSync: [1, 3])
        #expect(try eligible([history.export(1), diverged, history.export(3)]) == [1, 3])
        #expect(try eligible([history.export(1), ahead, history.export(3)]) == [2])
    }

    /// Broker 3 has started on a restored etcd, and led in an epoch that the lost log has used too.
    @Test func recordsOfABranchThatIsGivenUpDoNotWin() throws {
        var lost = try History()
        var restored = lost
        try lost.lead(2, in: 2, inSync: [1, 2])
        try restored.lead(3, in: 2, inSync: [3])
        let epochs: [Int32: Int64] = [1: 0, 2: 5]
        let exports = [
            lost.export(1, epochs: epochs), lost.export(2, epochs: epochs), restored.export(3, end: 20, epochs: epochs),
        ]
        let plan = try makePlan(exports, from: .broker(1))
        #expect(try plan.partition().eligibleLeaderReplicas == [1, 2])
        #expect(plan.conflicting == [RecoveryPlan.Replica(broker: 3, partition: orders)])
    }

    @Test func aLogThatRetentionHasEmptiedIsNewerThanOldRecords() throws {
        let history = try History()
        let exports = [
            history.export(1), history.export(2, end: 50, epochs: [:]), history.export(3, end: 0, epochs: [:]),
        ]
        #expect(try eligible(exports) == [2])
    }

    @Test func aReplicaThatHasMissedADeletionDoesNotLead() throws {
        let history = try History()
        #expect(try eligible([history.export(1, start: 6), history.export(2, start: 6), history.export(3)]) == [1, 2])
        let emptied = [1, 2].map { history.export($0, start: 10, epochs: [:]) }
        #expect(try eligible(emptied + [history.export(3)]) == [1, 2])
    }

    @Test func aReplicaThatIsBeingAddedLeadsOnlyIfNoOtherIsAsGood() throws {
        var history = try History()
        try history.lead(1, in: 1, inSync: [1, 2], adding: [3])
        #expect(try eligible(history.exports) == [1, 2])
        let state = try makePlan([history.export(1), history.export(2), history.export(3, end: 11)]).partition()
        #expect(state.eligibleLeaderReplicas == [3] && state.addingReplicas.isEmpty)
    }

    @Test func thePlanSaysWhatAMissingBrokerCosts() throws {
        var history = try History()
        try history.lead(3, in: 2, inSync: [3])
        var exports = [history.export(1), history.export(2, end: 11)]
        #expect(try eligible(exports, missing: [3]) == [2] && makePlan(exports, missing: [3]).atRisk == [orders])
        exports[0].logs = []
        exports[1].logs = [
            ReplicaLog(partition: orders, topicID: UUID(high: 9, low: 9), startOffset: 0, endOffset: 99, epochs: [])
        ]
        let plan = try makePlan(exports, missing: [3])
        #expect(try plan.partition().eligibleLeaderReplicas == [3] && plan.waiting == [orders])
        #expect(plan.strays == [RecoveryPlan.Replica(broker: 2, partition: orders)])
    }

    @Test func withoutEligibleReplicasTheBestOnesAreInSync() throws {
        var history = try History()
        try history.append([.featureLevel(FeatureLevelRecord(name: ClusterImage.eligibleReplicasFeature, level: 0))])
        let state = try makePlan([history.export(1, end: 9), history.export(2), history.export(3)]).partition()
        #expect(state.inSyncReplicas == [2, 3] && state.eligibleLeaderReplicas.isEmpty && state.leader == .none)
    }
}

@Suite struct OfflineRecoveryTests {
    private let etcd = SimulatedEtcd()

    private func recovery() -> OfflineRecovery {
        let client = etcd.makeImmediateClient()
        let seed = UInt64.random(in: 0 ... .max)
        return OfflineRecovery(
            client, timers: client, random: SeededGenerator(seed: seed), settings: .init(prefix: prefix))
    }

    private func plan(_ exports: [BrokerExport], from: CopyHolder? = nil) throws -> RecoveryPlan {
        var contents: EtcdContents?
        recovery().read { contents = try? $0.get() }
        return try RecoveryPlan(
            CopyComparison(exports, try #require(contents), from: from), acceptedMissing: [], now: History.copiedAt)
    }

    private func store(_ plan: RecoveryPlan) -> [RecoveryProblem?] {
        var outcomes: [RecoveryProblem?] = []
        recovery().store(plan) { outcomes.append($0) }
        return outcomes
    }

    @Test func aPlanIsStoredOnceAndOnlyOverTheLogThatWasCompared() throws {
        var history = try History()
        let (exports, other) = (history.exports, try plan(history.exports))
        try history.register(1)
        let first = try plan(history.exports)
        #expect(store(first) == [nil] && store(first) == [nil])
        #expect(store(other) == [.changing])
        #expect(try etcd.image(of: "a") == first.image())
        for source in [nil, .etcd, .broker(1)] as [CopyHolder?] {
            #expect(throws: RecoveryRefusal.nothingLost) { try plan(exports, from: source) }
        }
    }

    @Test func theClustersInAnEtcdAreListed() {
        let client = etcd.makeImmediateClient()
        let keys = ["/martlet/a/head", "/martlet/a/log/1", "/martlet/a-b/head", "/martlet/a0/head", "/other/c/head"]
        client.run(EtcdTransaction(keys.map { .put(key: $0, value: [1]) })) { _ in }
        var names: [String] = []
        ClusterNames.read(under: "/martlet/", client) { names = $0 }
        #expect(names.sorted() == ["a", "a-b", "a0"])
    }
}
