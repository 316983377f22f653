import MartletBytes
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import Testing

@testable import MartletController

/// Leaders and in-sync replicas as brokers come and go.
@Suite struct BrokerLossTests {
    enum Step: Sendable {
        case fence([NodeID])
        case unfence(NodeID)
        case stop(NodeID)
        /// A new run of a broker, whose log directory has all records or not.
        case start(NodeID, isComplete: Bool)
        case configure(String, String)
    }

    struct Story: Sendable, CustomTestStringConvertible {
        let testDescription: String
        var minimum = "2"
        var replicas: [Int32] = [1, 2, 3]
        let steps: [(Step, String)]
    }

    static let stories: [Story] = [
        Story(
            testDescription: "one broker after the other is lost and comes back",
            steps: [
                (.fence([1]), "leader 2 in sync 2,3"), (.fence([2]), "leader 3 in sync 3 eligible 2"),
                (.fence([3]), "leader -1 eligible 2,3"), (.unfence(1), "leader -1 eligible 2,3"),
                (.unfence(2), "leader 2 in sync 2 eligible 3"), (.unfence(3), "leader 2 in sync 2 eligible 3"),
            ]),
        Story(
            testDescription: "all brokers are lost at once",
            steps: [(.fence([1, 2, 3]), "leader -1 eligible 1,2,3"), (.unfence(3), "leader 3 in sync 3 eligible 1,2")]),
        Story(
            testDescription: "one of two eligible replicas leads where one is enough", minimum: "1", replicas: [1, 2],
            steps: [(.fence([1, 2]), "leader -1 eligible 1,2"), (.unfence(1), "leader 1 in sync 1")]),
        Story(
            testDescription: "the only replica leads again", replicas: [1],
            steps: [
                (.fence([1]), "leader -1 eligible 1"), (.unfence(1), "leader 1 in sync 1"),
                (.start(1, isComplete: true), "leader -1 eligible 1"), (.unfence(1), "leader 1 in sync 1"),
            ]),
        Story(
            testDescription: "the last known leader leads if no replica is known to be complete", replicas: [1],
            steps: [(.start(1, isComplete: false), "leader -1"), (.unfence(1), "leader 1 in sync 1")]),
        Story(
            testDescription: "an incomplete replica is neither in sync nor eligible",
            steps: [
                (.fence([3]), "leader 1 in sync 1,2"), (.start(2, isComplete: false), "leader 1 in sync 1"),
                (.unfence(2), "leader 1 in sync 1"), (.fence([1]), "leader -1 eligible 1"),
                (.start(1, isComplete: false), "leader -1"), (.unfence(3), "leader -1"),
                (.unfence(1), "leader 1 in sync 1"),
            ]),
        Story(
            testDescription: "a restart moves the lead",
            steps: [(.start(1, isComplete: true), "leader 2 in sync 2,3"), (.unfence(1), "leader 2 in sync 2,3")]),
        Story(
            testDescription: "a clean stop moves the lead",
            steps: [
                (.stop(1), "leader 2 in sync 2,3"), (.stop(2), "leader 3 in sync 3 eligible 2"),
                (.stop(3), "leader 3 in sync 3 eligible 2"), (.fence([1, 2]), "leader 3 in sync 3 eligible 2"),
                (.fence([3]), "leader -1 eligible 2,3"),
            ]),
        Story(
            testDescription: "a lower minimum ends eligibility",
            steps: [
                (.fence([1, 2]), "leader 3 in sync 3 eligible 1,2"),
                (.configure("min.insync.replicas", "1"), "leader 3 in sync 3"), (.fence([3]), "leader -1 eligible 3"),
                (.unfence(1), "leader -1 eligible 3"),
            ]),
        Story(
            testDescription: "a replica that has stopped cleanly stays eligible when its topic begins to be synced",
            steps: [
                (.configure("flush.messages", "1000"), "leader 1 in sync 1,2,3"),
                (.fence([2, 3]), "leader 1 in sync 1 eligible 2,3"), (.fence([1]), "leader -1 eligible 1,2,3"),
                (.configure("flush.messages", "1"), "leader -1 eligible 1,2,3"),
                (.start(1, isComplete: false), "leader -1 eligible 2,3"), (.unfence(1), "leader -1 eligible 2,3"),
                (.start(2, isComplete: true), "leader -1 eligible 2,3"), (.unfence(2), "leader 2 in sync 2 eligible 3"),
            ]),
        Story(
            testDescription: "any replica leads if that is allowed", minimum: "1",
            steps: [
                (.fence([1]), "leader 2 in sync 2,3"), (.fence([2, 3]), "leader -1 eligible 2,3"),
                (.unfence(1), "leader -1 eligible 2,3"),
                (.configure("unclean.leader.election.enable", "true"), "leader 1 in sync 1"),
                (.unfence(2), "leader 1 in sync 1"), (.fence([1]), "leader 2 in sync 2"),
            ]),
    ]

    @Test(arguments: stories, [FormatLevel.one, .two])
    func theLeaderIsAReplicaThatHasEverything(_ story: Story, level: FormatLevel) throws {
        var cluster = try TestCluster.shared(brokers: 3, settings: [("min.insync.replicas", story.minimum)])
        try cluster.take([.formatLevel(level)])
        _ = try cluster.create([topic("t", partitions: -1, replicas: -1, assignments: [(0, story.replicas)])])
        for (index, (step, expected)) in story.steps.enumerated() {
            switch step {
            case .fence(let ids): try cluster.fence(ids)
            case .unfence(let id): try cluster.unfence(id)
            case .stop(let id): try cluster.stop(id)
            case .start(let id, let isComplete):
                _ = try cluster.start(id) { if !isComplete { $0.keepsReplicas = [] } }
            case .configure(let key, let value):
                #expect(try cluster.configure(.topic("t"), key, value) == ErrorCode.none)
            }
            try cluster.finishElections()
            #expect(cluster.summary("t") == expected, "after step \(index + 1)")
        }
    }

    @Test func theLeaderEpochRisesWithEachLeader() throws {
        var cluster = try TestCluster.shared(brokers: 3)
        _ = try cluster.create([topic("t", partitions: -1, replicas: -1, assignments: [(0, [1, 2])])])
        func epochs() -> [Int32] {
            let state = cluster.image.topics["t"]?.partitions[0]
            return [state?.leaderEpoch.rawValue ?? -1, state?.partitionEpoch ?? -1]
        }
        #expect(epochs() == [0, 0])
        try cluster.fence([2])
        #expect(epochs() == [0, 1])
        _ = try cluster.start(1)
        #expect(epochs() == [1, 2])
        try cluster.unfence(1)
        try cluster.finishElections()
        #expect(epochs() == [2, 3])
    }

    @Test func anOldEpochChangesNothing() throws {
        var cluster = try TestCluster.shared(brokers: 2)
        let old = cluster.epoch(of: 1)
        _ = try cluster.start(1)
        try cluster.unfence(1)
        let controller = cluster.controller
        #expect(controller.fenceBrokers([(1, old), (9, old)]).records.isEmpty)
        let refusals = [controller.unfenceBroker(1, epoch: old), controller.beginStop(of: 1, epoch: old)]
        #expect(refusals.allSatisfy { $0.records.isEmpty && !$0.reply })
    }

    /// Without the feature, the last member stays in sync although it is fenced.
    @Test func withoutEligibleReplicasTheInSyncReplicasAreNeverEmpty() throws {
        var cluster = try TestCluster.shared(brokers: 2, settings: [("min.insync.replicas", "2")])
        _ = try cluster.create([topic("t", partitions: -1, replicas: -1, assignments: [(0, [1, 2])])])
        try cluster.fence([1, 2])
        #expect(cluster.summary("t") == "leader -1 eligible 1,2")
        var update = UpdateFeaturesRequest.FeatureUpdateKey()
        update.feature = FinalizedFeatures.eligibleLeaderReplicas
        update.maxVersionLevel = 0
        update.upgradeType = 2
        var request = UpdateFeaturesRequest()
        request.featureUpdates = [update]
        try cluster.take(cluster.controller.updateFeatures(request, version: 1).records)
        #expect(cluster.summary("t") == "leader -1 in sync 1,2")
        try cluster.unfence(2)
        #expect(cluster.summary("t") == "leader -1 in sync 1,2")
        try cluster.finishElections()
        #expect(cluster.summary("t") == "leader 2 in sync 2")
        #expect(try cluster.alterInSync("t", to: [2]) != .refused(.ineligibleReplica))
        try cluster.fence([2])
        #expect(cluster.summary("t") == "leader -1 in sync 2")
    }
}

@Suite struct BrokerRegistrationTests {
    @Test func aSecondBrokerWithTheSameIdIsRefusedWhileTheFirstOneRuns() throws {
        var cluster = try TestCluster.shared(brokers: 2)
        _ = try cluster.create([topic("t", partitions: -1, replicas: -1, assignments: [(0, [1, 2])])])
        let before = cluster.image
        let stranger = UUID(high: 9, low: 9)
        func code(_ result: Result<BrokerEpoch, ControllerError>) -> ErrorCode? {
            if case .failure(let error) = result { error.code } else { nil }
        }
        let refused = try cluster.start(1) {
            ($0.logDirectories, $0.keepsReplicas, $0.isPreviousAlive) = ([stranger], [stranger], true)
        }
        #expect(code(refused) == .duplicateBrokerRegistration)
        let copied = try cluster.start(3) { $0.logDirectories = [TestCluster.directory(of: 1)] }
        #expect(code(copied) == .invalidRegistration)
        let outdated = try cluster.start(3) { $0.features = [] }
        #expect(code(outdated) == .unsupportedVersion)
        #expect(cluster.image == before)

        // The same broker may start again at once. One with other directories may when the lease has ended, but it has no
        // replicas.
        #expect(code(try cluster.start(1) { $0.isPreviousAlive = true }) == nil)
        #expect(code(try cluster.start(1) { ($0.logDirectories, $0.keepsReplicas) = ([stranger], [stranger]) }) == nil)
        #expect(cluster.summary("t") == "leader 2 in sync 2")
        #expect(cluster.image.topics["t"]?.partitions[0].directories == [stranger, TestCluster.directory(of: 2)])
    }

    @Test func afterAnUncleanEndOnlySyncedTopicsKeepTheirPlaces() throws {
        var cluster = try TestCluster.shared(brokers: 1)
        _ = try cluster.create([topic("synced"), topic("lazy", configs: [("flush.messages", "100")])])
        _ = try cluster.start(1) { ($0.keepsReplicas, $0.keepsSyncedReplicas) = ([], $0.logDirectories) }
        #expect(cluster.summary("synced") == "leader -1 eligible 1")
        #expect(cluster.summary("lazy") == "leader -1")
    }

    @Test func aReplicaWithoutAKnownDirectoryNeedsAllDirectories() throws {
        var cluster = try TestCluster.shared(brokers: 0)
        let directories = [UUID(high: 1, low: 1), UUID(high: 1, low: 2)]
        _ = try cluster.start(1) { ($0.logDirectories, $0.keepsReplicas) = (directories, directories) }
        try cluster.unfence(1)
        _ = try cluster.create([topic("t")])
        _ = try cluster.start(1) { ($0.logDirectories, $0.keepsReplicas) = (directories, directories) }
        #expect(cluster.summary("t") == "leader -1 eligible 1")
        _ = try cluster.start(1) { ($0.logDirectories, $0.keepsReplicas) = (directories, [directories[0]]) }
        #expect(cluster.summary("t") == "leader -1")
    }

    @Test func aRunningBrokerStaysRegistered() throws {
        var cluster = try TestCluster.shared(brokers: 3, settings: [("min.insync.replicas", "2")])
        _ = try cluster.create([topic("t", partitions: -1, replicas: -1, assignments: [(0, [2, 3])])])
        #expect(try cluster.unregister(2) == .invalidRequest)
        try cluster.fence([2])
        #expect(cluster.summary("t") == "leader 3 in sync 3 eligible 2")
        #expect(try cluster.unregister(2) == .none)
        #expect(cluster.summary("t") == "leader 3 in sync 3")
        #expect(cluster.image.brokers.keys.sorted() == [1, 3])
    }
}
