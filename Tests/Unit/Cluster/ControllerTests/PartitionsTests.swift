import MartletBytes
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import Testing

@testable import MartletController

@Suite struct CreatePartitionsTests {
    private func grow(
        _ cluster: inout TestCluster, _ name: String, _ count: Int32, _ assignments: [[Int32]]? = nil,
        validateOnly: Bool = false
    ) throws -> ErrorCode {
        var topic = CreatePartitionsRequest.CreatePartitionsTopic()
        topic.name = name
        topic.count = count
        topic.assignments = assignments?.map { brokers in
            var assignment = CreatePartitionsRequest.CreatePartitionsAssignment()
            assignment.brokerIds = brokers
            return assignment
        }
        var request = CreatePartitionsRequest()
        request.topics = [topic]
        request.validateOnly = validateOnly
        let result = cluster.controller.createPartitions(request, using: &cluster.random)
        try cluster.take(result.records)
        return try #require(result.reply.results.first).errorCode
    }

    private func replicas(_ cluster: TestCluster, _ name: String) -> [[NodeID]] {
        cluster.controller.image.topics[name]?.partitions.map(\.replicas) ?? []
    }

    @Test func aNewPartitionBeginsWithTheHighestLeaderEpochOfItsTopic() throws {
        var cluster = try TestCluster()
        _ = try cluster.create([topic("t", partitions: 1)])
        try cluster.take([.leaderEpochRise(LeaderEpochRiseRecord(brokerId: 1, lowestEpoch: 700))])
        #expect(try grow(&cluster, "t", 2) == .none)
        #expect(cluster.controller.image.topics["t"]?.partitions.map(\.leaderEpoch) == [700, 700])
    }

    @Test func newPartitionsFollowTheOldOnes() throws {
        var cluster = try TestCluster(brokers: 3)
        _ = try cluster.create([topic("t", partitions: 2, replicas: 2)])
        let before = replicas(cluster, "t")
        #expect(try grow(&cluster, "t", 3, validateOnly: true) == .none)
        #expect(replicas(cluster, "t") == before)
        #expect(try grow(&cluster, "t", 5) == .none)
        #expect(Array(replicas(cluster, "t").prefix(2)) == before)
        #expect(replicas(cluster, "t").map { Set($0).count } == [2, 2, 2, 2, 2])
        #expect(try grow(&cluster, "t", 7, [[3, 1], [1, 2]]) == .none)
        #expect(Array(replicas(cluster, "t").suffix(2)) == [[3, 1], [1, 2]])
        #expect(cluster.controller.image.topics["t"]?.partitions.map(\.leader).suffix(2) == [3, 1])
    }

    static let refused: [(name: String, count: Int32, assignments: [[Int32]]?, code: ErrorCode)] = [
        ("t", 2, nil, .invalidPartitions), ("t", 1, nil, .invalidPartitions), ("t", 0, nil, .invalidPartitions),
        ("t", -1, nil, .invalidPartitions), ("absent", 3, nil, .unknownTopicOrPartition),
        ("t", 3, [[99]], .invalidReplicaAssignment), ("t", 5, [[1]], .invalidReplicaAssignment),
        ("t", 3, [[1], [1]], .invalidReplicaAssignment), ("t", 3, [[1, 1]], .invalidReplicaAssignment),
        ("t", 3, [[1, 2]], .invalidReplicaAssignment),
        ("t", 3, [[]], .invalidReplicaAssignment), ("t", Int32.max, nil, .policyViolation),
    ]

    @Test(arguments: refused)
    func isRefused(_ row: (name: String, count: Int32, assignments: [[Int32]]?, code: ErrorCode)) throws {
        var cluster = try TestCluster(brokers: 2)
        _ = try cluster.create([topic("t", partitions: 2)])
        #expect(try grow(&cluster, row.name, row.count, row.assignments) == row.code)
        #expect(replicas(cluster, "t").count == 2)
    }

    @Test func aTopicNamedTwiceGetsOneResponse() throws {
        var cluster = try TestCluster()
        _ = try cluster.create([topic("t")])
        var row = CreatePartitionsRequest.CreatePartitionsTopic()
        row.name = "t"
        row.count = 3
        row.assignments = nil
        var request = CreatePartitionsRequest()
        request.topics = [row, row]
        let result = cluster.controller.createPartitions(request, using: &cluster.random)
        #expect(result.reply.results.map(\.errorCode) == [.invalidRequest])
        #expect(result.records.isEmpty)
    }
}

@Suite struct ElectLeadersTests {
    private func elect(_ cluster: inout TestCluster, _ type: Int8, _ partitions: [Int32]?) throws
        -> ElectLeadersResponse
    {
        var request = ElectLeadersRequest()
        request.electionType = type
        request.topicPartitions = partitions.map { partitions in
            var topic = ElectLeadersRequest.TopicPartitions()
            topic.topic = "t"
            topic.partitions = partitions
            return [topic]
        }
        let result = cluster.controller.electLeaders(request)
        try cluster.take(result.records)
        return result.reply
    }

    /// A topic with three partitions on two brokers, with these leaders.
    private func cluster(leaders: [NodeID], inSync: [NodeID] = [1, 2]) throws -> TestCluster {
        var cluster = try TestCluster(brokers: 2)
        let assignments = leaders.indices.map { (Int32($0), [Int32(1), 2]) }
        _ = try cluster.create([topic("t", partitions: -1, replicas: -1, assignments: assignments)])
        let topic = try #require(cluster.controller.image.topics["t"])
        try cluster.take(
            leaders.enumerated().map { index, leader in
                var state = topic.partitions[index]
                state.leader = leader
                state.inSyncReplicas = inSync
                return .partition(PartitionRecord(topicId: topic.id, partition: Int32(index), state: state))
            })
        return cluster
    }

    private func codes(_ response: ElectLeadersResponse) -> [ErrorCode] {
        response.replicaElectionResults.flatMap { $0.partitionResult.map(\.errorCode) }
    }

    @Test func leadershipGoesBackToThePreferredReplica() throws {
        var cluster = try cluster(leaders: [1, 2, 2])
        #expect(codes(try elect(&cluster, 0, [0, 1, 9])) == [.electionNotNeeded, .none, .unknownTopicOrPartition])
        let partitions = try #require(cluster.controller.image.topics["t"]).partitions
        #expect(partitions.map(\.leader) == [1, 1, 2])
        #expect(partitions.map(\.leaderEpoch) == [0, 1, 0])
        // A request for all partitions gets rows only for those with an election.
        let all = try elect(&cluster, 0, nil)
        #expect(all.replicaElectionResults.flatMap { $0.partitionResult.map(\.partitionId) } == [2])
    }

    @Test func aReplicaThatLagsIsNotPreferred() throws {
        var cluster = try cluster(leaders: [2], inSync: [2])
        #expect(codes(try elect(&cluster, 0, [0])) == [.preferredLeaderNotAvailable])
    }

    @Test func anyReplicaLeadsWhereNobodyDid() throws {
        var cluster = try cluster(leaders: [-1, 1], inSync: [2])
        #expect(codes(try elect(&cluster, 1, [0, 1])) == [.none, .electionNotNeeded])
        let state = try #require(cluster.controller.image.topics["t"]).partitions[0]
        #expect(state.leader == 2)
        #expect(state.inSyncReplicas == [2])
    }

    @Test func anUnknownTypeOfElectionIsRefused() throws {
        var cluster = try cluster(leaders: [1])
        let response = try elect(&cluster, 5, [0])
        #expect(response.errorCode == .invalidRequest)
        #expect(codes(response) == [.invalidRequest])
    }
}

@Suite struct ReassignmentTests {
    private func reassign(
        _ cluster: inout TestCluster, _ replicas: [Int32]?, partition: Int32 = 0, name: String = "t",
        mayChangeFactor: Bool = true
    ) throws -> ErrorCode {
        var row = AlterPartitionReassignmentsRequest.ReassignablePartition()
        row.partitionIndex = partition
        row.replicas = replicas
        var topic = AlterPartitionReassignmentsRequest.ReassignableTopic()
        topic.name = name
        topic.partitions = [row]
        var request = AlterPartitionReassignmentsRequest()
        request.topics = [topic]
        request.allowReplicationFactorChange = mayChangeFactor
        let result = cluster.controller.alterPartitionReassignments(request)
        try cluster.take(result.records)
        return try #require(result.reply.responses.first?.partitions.first).errorCode
    }

    @Test func oneNodesResponses() throws {
        var cluster = try TestCluster(brokers: 2)
        _ = try cluster.create([topic("t", partitions: -1, replicas: -1, assignments: [(0, [1, 2])])])
        let before = cluster.controller.image
        #expect(try reassign(&cluster, nil) == .noReassignmentInProgress)
        #expect(try reassign(&cluster, [1, 2]) == .none)
        #expect(try reassign(&cluster, [99]) == .invalidReplicaAssignment)
        #expect(try reassign(&cluster, []) == .invalidReplicaAssignment)
        #expect(try reassign(&cluster, [1, 1]) == .invalidReplicaAssignment)
        #expect(try reassign(&cluster, [-1]) == .invalidReplicaAssignment)
        #expect(try reassign(&cluster, [1], mayChangeFactor: false) == .invalidReplicationFactor)
        #expect(try reassign(&cluster, [1], partition: 8) == .unknownTopicOrPartition)
        #expect(try reassign(&cluster, [1], name: "absent") == .unknownTopicOrPartition)
        #expect(cluster.controller.image == before)
        #expect(try reassign(&cluster, [2, 1]) == .none)
        #expect(cluster.controller.image.topics["t"]?.partitions[0].replicas == [2, 1])
        #expect(cluster.controller.image.topics["t"]?.partitions[0].leader == 1)
    }
}
