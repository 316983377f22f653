import MartletKafkaMessages
import MartletRestartSafety
import Testing

/// Broker N and member N of etcd have the host hN. One partition has three replicas and a minimum of two.
struct RestartSafetyTests {
    private var state: ClusterState

    init() {
        let ids: [Int32] = [1, 2, 3]
        let brokers = ids.map { id in
            var broker = ClusterState.Broker(id: id, status: .running)
            broker.hosts = ["h\(id)", "shared"]
            return broker
        }
        var partition = ClusterState.Partition(topic: "t", index: 0, replicas: ids, inSync: ids)
        partition.minimumInSync = 2
        state = ClusterState(
            brokers: brokers, partitions: [partition],
            etcdMembers: ids.map { EtcdMemberStatus(name: "m\($0)", hosts: ["h\($0)"]) })
    }

    private func codes(stopping name: String, allowsDowntime: Bool = false) throws -> [String] {
        let machine = try #require(state.machine(named: name))
        return state.obstacles(toStopping: machine, allowsDowntime: allowsDowntime).map(\.code)
    }

    private mutating func silenceMember(at index: Int) {
        state.etcdMembers?[index].problem = "no response"
        state.etcdMembers?[index].isSilent = true
    }

    @Test func aHostCountsWithAllItsProcesses() throws {
        #expect(try codes(stopping: "H2") == [])
        #expect(state.machine(named: "2")?.members.map(\.name) == ["m2"])
        #expect(try codes(stopping: "shared") == ["etcd.downtime", "partitions.downtime"])
    }

    @Test mutating func aSilentBrokerIsNoReplicaButMayItselfBeStopped() throws {
        state.brokers[2].status = .silent
        #expect(try codes(stopping: "1") == ["broker.silent", "partitions.minimum"])
        #expect(try codes(stopping: "3") == [])
    }

    @Test mutating func downtimeIsAllowedOnlyWhereWaitingCannotHelp() throws {
        state.partitions[0].minimumInSync = 3
        #expect(try codes(stopping: "1") == ["partitions.downtime"])
        #expect(try codes(stopping: "1", allowsDowntime: true) == [])
        #expect(state.obstaclesToNextRestart(after: 1).isEmpty)
        state.partitions[0].inSync = [1, 2]
        #expect(try codes(stopping: "1", allowsDowntime: true) == ["partitions.minimum"])
        #expect(state.obstaclesToNextRestart(after: 1).map(\.code) == ["partitions.minimum"])
    }

    @Test mutating func aBrokerThatIsCutOffCallsNoMachineDown() throws {
        for index in 0..<3 { silenceMember(at: index) }
        state.brokers[0].etcdProblem = "no response"
        state.brokers[1].status = .silent
        state.brokers[2].status = .fenced
        #expect(try codes(stopping: "3").contains("etcd.unavailable"))
        state.brokers[1].status = .refusing
        #expect(try codes(stopping: "3") == [])
    }

    @Test mutating func aLearnerIsNoPartOfTheMajority() throws {
        state.etcdMembers?[2].isLearner = true
        #expect(try codes(stopping: "1") == ["etcd.downtime"])
    }

    @Test mutating func aMemberUnderAnotherNameMayBeOnTheMachine() throws {
        state.etcdMembers?[0].hosts = ["10.0.0.1"]
        #expect(try codes(stopping: "1") == [])
        silenceMember(at: 2)
        #expect(try codes(stopping: "1") == ["etcd.majority", "etcd.member"])
    }

    @Test mutating func oldMetadataAndUnknownMembersMeanNo() throws {
        state.brokers[1].hasNewerMetadata = true
        state.etcdMembers = []
        #expect(try codes(stopping: "1") == ["etcd.unknown", "metadata.old"])
    }

    @Test mutating func neitherAMoveNorADrainedBrokerKeepsANewPodUnready() throws {
        state.brokers += [.init(id: 4, status: .running), .init(id: 5, status: .fenced)]
        state.partitions[0].adding = [4]
        #expect(state.obstaclesToNextRestart(after: 4).isEmpty)
        #expect(try codes(stopping: "4") == ["partitions.moving"])
        #expect(state.obstaclesToCompleteness.map(\.code) == ["broker.behind", "broker.dead"])
    }
}
