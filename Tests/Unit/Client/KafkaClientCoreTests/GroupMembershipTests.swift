import MartletBytes
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletRuntime
import MartletScriptedLinks
import Testing

@testable import MartletKafkaClientCore

struct ClassicAssignorTests {
    private func member(_ id: Name, _ topics: [String] = ["t"], instance: Name? = nil) -> ClassicAssignor.Member {
        ClassicAssignor.Member(id: id, instanceID: instance, topics: Set(topics))
    }

    private func numbers(_ result: [Name: [TopicPartition]]) -> [Name: [Int32]] {
        result.mapValues { $0.map(\.partition) }
    }

    @Test func theFirstMembersGetOneMore() {
        let result = ClassicAssignor.range.assign([member("b"), member("a"), member("c")], partitionCounts: ["t": 8])
        #expect(numbers(result) == ["a": [0, 1, 2], "b": [3, 4, 5], "c": [6, 7]])
    }

    @Test func eachTopicIsDividedAmongThoseWhoReadIt() {
        let members = [member("a", ["t", "u"]), member("b", ["u"]), member("c", ["gone"])]
        let result = ClassicAssignor.range.assign(members, partitionCounts: ["t": 2, "u": 2])
        #expect(result["a"]?.map(\.description) == ["t-0", "t-1", "u-0"])
        #expect(result["b"]?.map(\.description) == ["u-1"])
        #expect(result["c"] == [])
    }

    @Test func staticMembersComeFirst() {
        let members = [member("a"), member("z", instance: "1"), member("y", instance: "2")]
        #expect(
            numbers(ClassicAssignor.range.assign(members, partitionCounts: ["t": 3])) == ["z": [0], "y": [1], "a": [2]])
    }

    @Test func fewerPartitionsThanMembersLeaveSomeWithout() {
        let result = ClassicAssignor.range.assign([member("a"), member("b")], partitionCounts: ["t": 1])
        #expect(numbers(result) == ["a": [0], "b": []])
    }

    @Test func roundRobinGoesOnOverTopics() {
        let members = [member("a", ["t", "u"]), member("b", ["t", "u"]), member("c", ["t"])]
        let result = ClassicAssignor.roundRobin.assign(members, partitionCounts: ["t": 1, "u": 3])
        #expect(result["a"]?.map(\.description) == ["t-0", "u-1"])
        #expect(result["b"]?.map(\.description) == ["u-0", "u-2"] && result["c"] == [])
    }

    /// Members come and go at random. After each change, two rounds must reach a balance without a shared partition.
    @Test(arguments: 0..<UInt64(20)) func stickyMovesFewPartitionsAndNoneAtOnce(seed: UInt64) {
        var generator = SeededGenerator(seed: seed)
        let count = Int.random(in: 1...30, using: &generator)
        var members: [ClassicAssignor.Member] = []
        for step in 0..<12 {
            let joins = members.count < 2 || Bool.random(using: &generator)
            if joins {
                members.append(member(Name("m\(step)")))
            } else {
                members.remove(at: .random(in: members.indices, using: &generator))
            }
            var revokedCount = 0
            for _ in 0..<2 {
                let result = ClassicAssignor.cooperativeSticky.assign(members, partitionCounts: ["t": count])
                let taken = Set(members.flatMap(\.owned))
                for index in members.indices {
                    let assigned = Set(result[members[index].id] ?? [])
                    #expect(assigned.subtracting(members[index].owned).isDisjoint(with: taken))
                    revokedCount += Set(members[index].owned).subtracting(assigned).count
                    members[index].owned = assigned.sorted()
                }
            }
            let sizes = members.map(\.owned.count).sorted()
            #expect(sizes.reduce(0, +) == count && sizes[sizes.count - 1] - sizes[0] <= 1)
            #expect(revokedCount <= (joins ? count / members.count : 0))
        }
    }
}

struct ClassicMembershipTests {
    private typealias Step = ClassicMembership.Step

    private func joined(_ id: String, leader: String, members: [String] = [], generation: Int32 = 1) throws
        -> JoinGroupResponse
    {
        var response = JoinGroupResponse()
        response.generationId = generation
        response.memberId = id
        response.leader = leader
        response.members = try members.map { id in
            var subscription = ConsumerProtocolSubscription()
            subscription.topics = ["t"]
            var row = JoinGroupResponse.JoinGroupResponseMember()
            row.memberId = id
            row.metadata = try ConsumerProtocolBytes.bytes(subscription, version: 1)
            return row
        }
        return response
    }

    private func refused(_ error: ErrorCode, member: String = "") -> JoinGroupResponse {
        var response = JoinGroupResponse()
        response.errorCode = error
        response.memberId = member
        return response
    }

    private func synced(_ partitions: [TopicPartition], _ error: ErrorCode = .none) throws -> SyncGroupResponse {
        var response = SyncGroupResponse()
        response.errorCode = error
        response.assignment = try ConsumerProtocolBytes.bytes(assigning: partitions)
        return response
    }

    private let t0 = TopicPartition(topic: "t", partition: 0)

    /// A member with a partition, which does not lead.
    private func stable() throws -> ClassicMembership {
        var member = ClassicMembership()
        _ = member.begin()
        _ = member.handleJoinResponse(try joined("m", leader: "other"))
        #expect(member.handleSyncResponse(try synced([t0])) == [.adopt([t0])])
        return member
    }

    @Test func aMemberIsGivenAnIdThenPartitions() throws {
        var member = ClassicMembership()
        #expect(member.begin() == [.join] && member.begin() == [])
        #expect(member.handleJoinResponse(refused(.memberIdRequired, member: "m")) == [.join])
        #expect(member.memberId == "m")
        #expect(member.handleJoinResponse(try joined("m", leader: "other", generation: 4)) == [.sync(assignments: [:])])
        #expect(member.handleSyncResponse(try synced([t0])) == [.adopt([t0])])
        #expect(member.state == .stable && member.generation == 4 && !member.isLeader)
    }

    @Test func theLeaderDivides() throws {
        var member = ClassicMembership()
        _ = member.begin()
        #expect(
            member.handleJoinResponse(try joined("m", leader: "m", members: ["m", "n"])) == [.lookUp(topics: ["t"])])
        guard case .sync(let assignments)? = member.divide(["t": 3]).first else { throw ExpectationFailed() }
        #expect(ConsumerProtocolBytes.assignment(assignments["m"] ?? [])?.map(\.partition) == [0, 1])
        #expect(ConsumerProtocolBytes.assignment(assignments["n"] ?? [])?.map(\.partition) == [2])
        _ = member.handleSyncResponse(try synced([t0]))
        #expect(member.partitionCountsChanged(["t": 3]) == [])
        #expect(member.partitionCountsChanged([:]) == [])
        #expect(member.partitionCountsChanged(["t": 4]) == [.revoke([t0])])
    }

    private struct ExpectationFailed: Error {}

    @Test func aRebalanceIsJoinedAfterWhatWasReadIsStored() throws {
        var member = try stable()
        #expect(member.handleResponse(.none) == [])
        #expect(member.handleResponse(.rebalanceInProgress) == [.revoke([t0])])
        #expect(member.handleResponse(.rebalanceInProgress) == [])
        #expect(member.state == .revoking)
        #expect(member.revoked() == [.join] && member.memberId == "m")
    }

    @Test(arguments: [ErrorCode.unknownMemberId, .illegalGeneration])
    func whoWasThrownOutStartsAnew(error: ErrorCode) throws {
        var member = try stable()
        #expect(member.handleResponse(error) == [.abandon])
        #expect(member.revoked() == [.join])
        #expect(member.memberId.isEmpty && member.generation == -1)
    }

    @Test func aCooperativeMemberGivesUpOnlyWhatMoves() throws {
        let t1 = TopicPartition(topic: "t", partition: 1)
        var member = ClassicMembership(assignor: .cooperativeSticky)
        _ = member.begin()
        _ = member.handleJoinResponse(try joined("m", leader: "other"))
        _ = member.handleSyncResponse(try synced([t0, t1]))
        #expect(member.handleResponse(.rebalanceInProgress) == [.join] && member.owned == [t0, t1])
        _ = member.handleJoinResponse(try joined("m", leader: "other", generation: 2))
        #expect(member.handleSyncResponse(try synced([t0])) == [.adopt([]), .revoke([t1])])
        #expect(member.revoked() == [.join] && member.owned == [t0])
        #expect(member.handleJoinResponse(refused(.unknownMemberId)) == [.abandon] && member.owned == [])
    }

    @Test func aSessionWithoutResponsesIsOver() throws {
        var member = try stable()
        #expect(member.sessionEnded() == [.abandon])
        #expect(member.sessionEnded() == [])
        #expect(member.revoked() == [.join])
    }

    @Test func aCoordinatorThatMovedIsLookedFor() throws {
        var member = try stable()
        #expect(member.handleResponse(.notCoordinator) == [.findCoordinator] && member.state == .stable)
        var joining = ClassicMembership()
        _ = joining.begin()
        #expect(joining.handleJoinResponse(refused(.notCoordinator)) == [.joinLater(findingCoordinator: true)])
        #expect(
            joining.handleJoinResponse(refused(.coordinatorLoadInProgress)) == [.joinLater(findingCoordinator: false)])
        #expect(joining.unreachable() == [.joinLater(findingCoordinator: true)])
    }

    @Test func aRefusalIsTheEnd() {
        for error in [ErrorCode.inconsistentGroupProtocol, .groupMaxSizeReached, .groupAuthorizationFailed] {
            var member = ClassicMembership()
            _ = member.begin()
            #expect(member.handleJoinResponse(refused(error)) == [.fail(error)])
            #expect(member.state == .ended && member.begin() == [])
        }
    }

    @Test func syncingMayHaveToStartAgain() throws {
        func syncing() throws -> ClassicMembership {
            var member = ClassicMembership()
            _ = member.begin()
            _ = member.handleJoinResponse(try joined("m", leader: "other"))
            return member
        }
        var member = try syncing()
        #expect(member.handleSyncResponse(try synced([], .rebalanceInProgress)) == [.join] && member.memberId == "m")
        member = try syncing()
        #expect(member.handleSyncResponse(try synced([], .unknownMemberId)) == [.join] && member.memberId.isEmpty)
        member = try syncing()
        var broken = SyncGroupResponse()
        broken.assignment = [0, 0, 127, 255, 255, 255]
        #expect(member.handleSyncResponse(broken) == [.fail(.unknownServerError)])
    }
}

struct ConsumerMembershipTests {
    private let id = UUID(high: 1, low: 1)

    private func response(epoch: Int32, _ partitions: [Int32]) -> ConsumerGroupHeartbeatResponse {
        var (response, topic) = (ConsumerGroupHeartbeatResponse(), ConsumerGroupHeartbeatResponse.TopicPartitions())
        (topic.topicId, topic.partitions, response.memberEpoch, response.assignment) = (id, partitions, epoch, .init())
        response.assignment?.topicPartitions = [topic]
        return response
    }

    @Test func aPartitionIsClaimedFromItsAssignmentToItsRelease() {
        var member = ConsumerMembership(id: "m")
        member.handle(response(epoch: 1, [0]))
        #expect(member.reconcile { _ in nil } == nil && member.needsMetadata && member.claimed.count == 1)
        #expect(member.reconcile { _ in "t" } == .assigned([TopicPartition(topic: "t", partition: 0)]))
        member.handle(response(epoch: 1, [1]))
        #expect(member.reconcile { _ in "t" } == .revoked([TopicPartition(topic: "t", partition: 0)]))
        #expect(member.reconcile { _ in "t" } == nil && member.claimed.count == 2)
        member.released()
        #expect(member.claimed == [TopicIDPartition(topicID: id, partition: 1)])
        #expect(member.lose() == .lost && !member.sendsHeartbeats)
        member.released()
        #expect(member.sendsHeartbeats && member.epoch == 0 && member.claimed.isEmpty)
    }
}

final class OffsetCommitterTests {
    private let t0 = TopicPartition(topic: "t", partition: 0)
    private let test = TestClient()
    private let committer: OffsetCommitter
    private var requests: [(offset: Int64?, respond: OffsetCommitter.Responded)] = []
    private var errors: [ClientError.Code?] = []

    init() {
        committer = OffsetCommitter(
            client: test.client,
            member: ClassicMember(client: test.client, configuration: .init(group: "g", topics: ["t"])))
        committer.add(t0, history: ReadHistory(), committed: nil)
        for offset: Int64 in [5, 9] {
            committer.commit([t0: .unverified(offset: offset)], by: { self.requests.append(($0[self.t0]?.offset, $2)) })
            {
                if case .failure(let error) = $0 { self.errors.append(error.code) } else { self.errors.append(nil) }
            }
        }
    }

    private func respond(_ code: ErrorCode) {
        requests.last?.respond(.success([code]))
        test.loop.run(limit: .seconds(2))
    }

    @Test func noCommitOvertakesOneThatIsRetried() {
        for code in [ErrorCode.coordinatorLoadInProgress, .none, .none] { respond(code) }
        #expect(requests.map(\.offset) == [5, 5, 9] && errors == [nil, nil] && !committer.needsCommit(9, of: t0))
    }

    @Test func whatFailedDoesNotCountAsCommitted() {
        for code in [ErrorCode.none, .offsetMetadataTooLarge] { respond(code) }
        #expect(
            errors == [nil, .broker(.offsetMetadataTooLarge)]
                && [5, 9].allSatisfy { committer.needsCommit($0, of: t0) } && committer.isIdle)
    }

    @Test func aPartitionThatCameBackDoesNotGetOldOffsets() {
        committer.loseAll()
        committer.add(t0, history: ReadHistory(), committed: 20)
        respond(.coordinatorLoadInProgress)
        #expect(requests.count == 1 && errors == [.partitionsLost, .partitionsLost])
    }
}
