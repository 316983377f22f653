import MartletBytes
import MartletMetadata
import Testing

@testable import MartletBroker
@testable import MartletControlPlane

/// Tests of the metrics that count what happens to replicas.
@Suite struct ReplicaEventsTests {
    private let topic = UUID(high: 1, low: 1)

    private func state(_ leader: NodeID, inSync: [NodeID], eligible: [NodeID] = []) -> PartitionState {
        var state = PartitionState(
            replicas: [1, 2, 3], directories: [.zero, .zero, .zero], inSyncReplicas: inSync, leader: leader)
        state.eligibleLeaderReplicas = eligible
        return state
    }

    /// What broker 1 counts when a partition changes.
    private func events(from before: PartitionState, to after: PartitionState) throws -> ReplicaEvents {
        var events = ReplicaEvents()
        let creation = ClusterDelta(base: .empty)
        let created = try replay([.topic(TopicRecord(name: "t", id: topic)), record(before)], creation)
        events.apply(created, nodeID: 1)
        #expect(events == ReplicaEvents())
        events.apply(try replay([record(after)], ClusterDelta(base: created.image)), nodeID: 1)
        return events
    }

    private func record(_ state: PartitionState) -> MetadataRecord {
        .partition(PartitionRecord(topicId: topic, partition: 0, state: state))
    }

    private func replay(_ records: [MetadataRecord], _ delta: ClusterDelta) throws -> ClusterDelta {
        var delta = delta
        try delta.replay(
            MetadataBatch(
                firstOffset: delta.base.position.offset + 1, controllerEpoch: 1, time: 0, records: records))
        return delta
    }

    @Test func theLeaderCountsWhoFallsBehindAndComesBack() throws {
        var events = try events(from: state(1, inSync: [1, 2, 3]), to: state(1, inSync: [1, 2]))
        #expect((events.shrinks, events.expansions, events.uncleanElections) == (1, 0, 0))
        events = try self.events(from: state(1, inSync: [1]), to: state(1, inSync: [1, 2, 3]))
        #expect((events.shrinks, events.expansions, events.uncleanElections) == (0, 1, 0))
        events = try self.events(from: state(2, inSync: [1, 2, 3]), to: state(2, inSync: [1, 2]))
        #expect(events == ReplicaEvents())
    }

    @Test func anElectionIsUncleanIfTheLeaderMayLackRecords() throws {
        let cases: [(NodeID, [NodeID], [NodeID], Int)] = [(3, [2, 3], [], 0), (3, [2], [3], 0), (3, [2], [], 1)]
        for (leader, inSync, eligible, count) in cases {
            let events = try events(
                from: state(2, inSync: inSync, eligible: eligible), to: state(leader, inSync: [leader]))
            #expect(events.uncleanElections == count)
        }
    }
}
