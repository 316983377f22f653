import MartletBytes
import MartletClocks
import MartletTestSupport
import Testing

@testable import MartletReplication

/// Which follower a leader names to a consumer.
@Suite struct ReadReplicaTests {
    private var leader = LeaderRole(
        ReplicaAssignment(
            role: .leader, leaderEpoch: 1, replicas: [1, 2, 3, 4, 5], inSyncReplicas: [1, 2, 3, 4]),
        node: 1, logEndOffset: 0, now: 0)

    private mutating func fetch(_ node: NodeID, from offset: Int64, start: Int64 = 0, at now: MonotonicTime = 5) {
        leader.fetched(node, 1, from: offset, logStartOffset: start, logEndOffset: 100, now: now)
    }

    private func replica(for offset: Int64, among nodes: [NodeID] = [2, 3, 4, 5]) -> NodeID? {
        leader.readReplica(for: offset, where: nodes.contains)
    }

    @Test mutating func theOneThatIsFurthestIsNamed() {
        #expect(replica(for: 0) == nil, "none has fetched in this epoch")
        fetch(2, from: 40)
        fetch(3, from: 60)
        // Not in sync.
        fetch(5, from: 100)
        #expect(replica(for: 10) == 3 && replica(for: 60) == 3)
        #expect(replica(for: 10, among: [2, 5]) == 2)
        #expect(replica(for: 61) == nil)
        #expect(replica(for: 10, among: []) == nil)
    }

    @Test mutating func amongEqualOnesTheOneThatCaughtUpLastIsNamed() {
        fetch(2, from: 100, at: 9)
        fetch(3, from: 100, at: 7)
        #expect(replica(for: 10) == 2)
        fetch(4, from: 100, at: 9)
        #expect(replica(for: 10) == 4)
    }

    @Test mutating func theLogMustReachBackToTheOffset() {
        fetch(2, from: 60, start: 50)
        fetch(3, from: 40)
        #expect(replica(for: 50) == 2)
        #expect(replica(for: 40) == 3)
    }
}
