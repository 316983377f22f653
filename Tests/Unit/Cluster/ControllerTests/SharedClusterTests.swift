import MartletBytes
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import Testing

@testable import MartletController

@Suite struct ClusterDefaultsTests {
    /// A second broker decides with the settings of the first one, whatever its own are.
    @Test func decisionsDependOnTheMetadataAlone() throws {
        let first = [("num.partitions", "4"), ("default.replication.factor", "2")]
        var cluster = try TestCluster.shared(brokers: 3, settings: first)
        let other = try TestCluster.configuration([
            ("num.partitions", "9"), ("default.replication.factor", "1"), ("min.insync.replicas", "3"),
            ("unclean.leader.election.enable", "true"), ("offsets.topic.replication.factor", "1"), ("node.id", "2"),
        ])
        cluster.controller = Controller(configuration: other, image: cluster.image)
        #expect(cluster.controller.bootstrap(isShared: true).records.isEmpty)
        let response = try cluster.create([topic("t", partitions: -1, replicas: -1)])[0]
        #expect((response.numPartitions, response.replicationFactor) == (4, 2))
        let rules = cluster.controller.electionRules(of: "t")
        #expect(rules.minimumInSyncReplicas == 1 && !rules.isUncleanAllowed)
        #expect(cluster.controller.chosenReplicationFactor(ofInternal: "__consumer_offsets") == nil)
    }

    @Test func theDefaultsCanBeChangedButNotRemoved() throws {
        var cluster = try TestCluster.shared(brokers: 1)
        #expect(try cluster.configure(.allBrokers, "num.partitions", "3") == ErrorCode.none)
        #expect(try cluster.create([topic("t", partitions: -1)])[0].numPartitions == 3)
        #expect(try cluster.configure(.allBrokers, "num.partitions", "0") == .invalidConfig)
        #expect(try cluster.configure(.allBrokers, "num.partitions", nil) == .invalidConfig)
        #expect(try cluster.configure(.allBrokers, "log.retention.ms", "5") == ErrorCode.none)
        #expect(try cluster.configure(.allBrokers, "log.dirs", "/x") == .invalidRequest)
    }

    /// A broker that is alone uses its own settings, and clients see them as such.
    @Test func aBrokerThatIsAloneStoresNoDefaults() throws {
        var cluster = try TestCluster(settings: [("num.partitions", "2")])
        #expect(cluster.image.configuration(of: .allBrokers) == ["min.insync.replicas": "1"])
        #expect(try cluster.configure(.allBrokers, "num.partitions", "3") == .invalidRequest)
        try cluster.take(cluster.controller.bootstrap(isShared: true).records)
        #expect(cluster.image.configuration(of: .allBrokers)["num.partitions"] == "2")
    }

    @Test func aClusterHasTheRetentionOfTheBrokerFromWhichItHasGrown() throws {
        var cluster = try TestCluster(settings: [
            ("log.retention.hours", "1000"), ("offsets.retention.minutes", "99999"),
        ])
        #expect(try cluster.configure(.broker(1), "log.cleanup.policy", "compact") == ErrorCode.none)
        try cluster.take(cluster.controller.bootstrap(isShared: true).records)
        let defaults = cluster.image.configuration(of: .allBrokers)
        #expect(defaults["log.retention.ms"] == "3600000000")
        #expect(defaults["log.cleanup.policy"] == "compact")
        #expect(defaults["martlet.offsets.min.retention.minutes"] == "99999")
        #expect(defaults["log.retention.bytes"] == nil)

        #expect(try cluster.configure(.allBrokers, "log.retention.ms", nil) == ErrorCode.none)
        #expect(cluster.controller.bootstrap(isShared: true).records.isEmpty)
        try cluster.take(cluster.controller.bootstrap(isShared: true, hasGrown: true).records)
        #expect(cluster.image.configuration(of: .allBrokers) == defaults)
    }

    @Test func anyBrokerChangesTheSettingsOfAnyOther() throws {
        var cluster = try TestCluster.shared(brokers: 2)
        #expect(try cluster.configure(.broker(2), "log.retention.ms", "5") == ErrorCode.none)
        #expect(cluster.image.configuration(of: .broker(2)) == ["log.retention.ms": "5"])
        #expect(try cluster.configure(.broker(3), "log.retention.ms", "5") == .invalidRequest)
    }
}

@Suite struct UpkeepTests {
    private func upkeep(_ cluster: inout TestCluster, balancesLeaders: Bool = true) throws -> Int {
        let records = cluster.controller.upkeep(balancesLeaders: balancesLeaders).records
        try cluster.take(records)
        return records.count
    }

    @Test func leadershipsReturn() throws {
        var cluster = try TestCluster.shared(brokers: 2)
        _ = try cluster.create([topic("t", partitions: -1, replicas: -1, assignments: [(0, [1, 2]), (1, [2, 1])])])
        #expect(try upkeep(&cluster) == 0)
        try cluster.fence([1])
        try cluster.unfence(1)
        #expect(try upkeep(&cluster) == 0)
        _ = try cluster.alterInSync("t", to: [2, 1])
        #expect(try upkeep(&cluster, balancesLeaders: false) == 0)
        #expect(try upkeep(&cluster) == 1)
        #expect(cluster.summary("t") == "leader 1 in sync 2,1")
        #expect(try upkeep(&cluster) == 0)
    }

    @Test func leadershipsStayIfBalancingIsTurnedOff() throws {
        var cluster = try TestCluster.shared(brokers: 2, settings: [("auto.leader.rebalance.enable", "false")])
        _ = try cluster.create([topic("t", partitions: -1, replicas: -1, assignments: [(0, [1, 2])])])
        try cluster.fence([1])
        try cluster.unfence(1)
        _ = try cluster.alterInSync("t", to: [2, 1])
        #expect(try upkeep(&cluster) == 0)
    }

    @Test func internalTopicsGetReplicasAsBrokersJoin() throws {
        let name = "__consumer_offsets"
        var cluster = try TestCluster.shared(brokers: 1)
        let created = cluster.controller.autoCreateTopics([name], using: &cluster.random)
        try cluster.take(created.records)
        _ = try cluster.create([topic("t")])
        #expect(try upkeep(&cluster) == 0)
        for id in 2...4 as ClosedRange<Int32> {
            _ = try cluster.start(NodeID(id))
            try cluster.unfence(NodeID(id))
        }
        #expect(try upkeep(&cluster) == 50)
        #expect(try upkeep(&cluster) == 0)
        var shares: [NodeID: Int] = [:]
        for (index, state) in try #require(cluster.image.topics[name]).partitions.enumerated() {
            for id in state.addingReplicas { shares[id, default: 0] += 1 }
            _ = try cluster.alterInSync(name, index, to: state.replicas)
        }
        #expect(shares.keys.sorted() == [2, 3, 4])
        #expect(shares.values.allSatisfy { (32...35).contains($0) })
        let states = try #require(cluster.image.topics[name]).partitions
        #expect(states.allSatisfy { $0.inSyncReplicas.count == 3 && !$0.isReassigning })
        #expect(try upkeep(&cluster) == 0)

        // Whoever gives the topic fewer replicas has chosen its factor.
        _ = try cluster.reassign(name, to: [1, 2])
        try cluster.verifyReplica(of: name)
        #expect(cluster.image.configuration(of: .allBrokers)["offsets.topic.replication.factor"] == "2")
        #expect(try upkeep(&cluster) == 0)
    }

    @Test func aMoveOfOneInternalPartitionToThreeBrokersLetsTheOthersGrow() throws {
        let name = "__consumer_offsets"
        var cluster = try TestCluster.shared(brokers: 1)
        let created = cluster.controller.autoCreateTopics([name], using: &cluster.random)
        try cluster.take(created.records)
        for id in 2...3 as ClosedRange<Int32> {
            _ = try cluster.start(NodeID(id))
            try cluster.unfence(NodeID(id))
        }
        _ = try cluster.reassign(name, to: [1, 2, 3])
        #expect(try upkeep(&cluster) == 49)
    }

    @Test(arguments: [[1], [1, 2]] as [[NodeID]], [false, true])
    func internalTopicsGrowAgainAfterBrokersWereRemoved(staying: [NodeID], isConfigured: Bool) throws {
        let names = ["__consumer_offsets", "__transaction_state", "_schemas"]
        var settings = [("offsets.topic.num.partitions", "1"), ("transaction.state.log.num.partitions", "1")]
        if isConfigured { settings.append(("offsets.topic.replication.factor", "\(staying.count)")) }
        var cluster = try TestCluster.shared(brokers: 3, settings: settings)
        try cluster.take(cluster.controller.autoCreateTopics(names, using: &cluster.random).records)
        for name in names {
            _ = try cluster.reassign(name, to: staying)
            if let state = cluster.image.topics[name]?.partitions[0], state.isReassigning {
                _ = try cluster.alterInSync(name, to: state.replicas)
                try cluster.verifyReplica(of: name)
            }
        }
        for id in [2, 3] as [NodeID] where !staying.contains(id) {
            try cluster.fence([id])
            #expect(try cluster.unregister(id) == .none)
            _ = try upkeep(&cluster)
            #expect(names.allSatisfy { cluster.image.topics[$0]?.partitions[0].replicas == staying })
        }
        for id in [4, 5] as [NodeID] {
            _ = try cluster.start(id)
            try cluster.unfence(id)
        }
        while try upkeep(&cluster) > 0 {}
        let counts = names.map { cluster.image.topics[$0]?.partitions[0].replicas.count }
        #expect(counts == [isConfigured ? staying.count : 3, 3, 3])
    }

    /// Other registrations are left from an earlier `node.id`, and nobody fences them.
    @Test func aBrokerThatIsAloneHasNoUpkeep() throws {
        var cluster = try TestCluster(brokers: 2)
        try cluster.take(cluster.controller.autoCreateTopics(["__consumer_offsets"], using: &cluster.random).records)
        #expect(try upkeep(&cluster) == 0)
    }

    @Test func manyLeadershipsReturnInSteps() throws {
        var cluster = try TestCluster.shared(brokers: 2)
        let assignments = (0..<1_500).map { (Int32($0), [Int32(1), 2]) }
        _ = try cluster.create([topic("t", partitions: -1, replicas: -1, assignments: assignments)])
        try cluster.fence([1])
        try cluster.unfence(1)
        let changes = (0..<1_500).compactMap { cluster.inSyncChange("t", $0, to: [2, 1]) }
        try cluster.take(cluster.controller.alterPartitions(changes).records)
        #expect(try [upkeep(&cluster), upkeep(&cluster), upkeep(&cluster)] == [1_000, 500, 0])
    }
}

@Suite struct RackPlacementTests {
    static let layouts: [[String?]] = [
        ["a", "b", "c"], ["a", "a", "b", "b"], ["a", "a", "b", "b", "c", "c"], ["a", "a", "a", "b", "b", "c"],
        [nil, nil, "a"],
    ]

    @Test(arguments: layouts) func replicasAreInDifferentRacks(_ racks: [String?]) throws {
        var cluster = try TestCluster.shared(racks: racks)
        let factor = min(Set(racks).count, 3)
        _ = try cluster.create([topic("t", partitions: Int32(racks.count * 20), replicas: Int16(factor))])
        var leaders: [NodeID: Int] = [:]
        for state in try #require(cluster.image.topics["t"]).partitions {
            let used = state.replicas.map { racks[Int($0.rawValue) - 1] }
            #expect(Set(used).count == factor)
            leaders[state.leader, default: 0] += 1
        }
        #expect(leaders.values.allSatisfy { $0 == 20 })
    }

    @Test func aRackIsUsedTwiceWhenAllAreUsed() throws {
        var cluster = try TestCluster.shared(racks: ["a", "a", "a", "b"])
        _ = try cluster.create([topic("t", partitions: 12, replicas: 3)])
        for state in try #require(cluster.image.topics["t"]).partitions {
            #expect(state.replicas.contains(4) && Set(state.replicas).count == 3)
        }
    }

    @Test func stoppingAndFencedBrokersAreTheLastChoice() throws {
        var cluster = try TestCluster.shared(brokers: 4)
        try cluster.fence([1])
        try cluster.stop(2)
        _ = try cluster.create([topic("t", partitions: 8, replicas: 2), topic("u", partitions: 8, replicas: 3)])
        for state in try #require(cluster.image.topics["t"]).partitions { #expect(Set(state.replicas) == [3, 4]) }
        for state in try #require(cluster.image.topics["u"]).partitions {
            #expect(Set(state.inSyncReplicas) == [3, 4] && [3, 4].contains(state.leader))
        }
    }
}
