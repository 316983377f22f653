import MartletBytes
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletQuotas
import Testing

@testable import MartletCoordination
@testable import MartletGroupCoordinator

/// Groups that their first offset creates. `GroupBench` checks in each test that groups are counted correctly.
@Suite struct GroupTableTests {
    private let bench = GroupBench()

    private var commit: OffsetCommitRequest {
        var row = OffsetCommitRequest.OffsetCommitRequestPartition()
        row.committedOffset = 3
        var topic = OffsetCommitRequest.OffsetCommitRequestTopic()
        (topic.name, topic.partitions) = ("t", [row])
        var request = OffsetCommitRequest()
        request.groupId = "g"
        request.topics = [topic]
        return request
    }

    private let client = GroupClient(version: 8, clientID: "client", host: "/127.0.0.1")

    @Test func aFirstCommitThatFailsLeavesNoGroup() throws {
        try bench.create("t", partitions: 1)
        let refused = try bench.askInVain(.commitOffsets(commit, client))
        guard case .failure(.notStored)? = refused else {
            Issue.record("it was stored")
            return
        }
        #expect(bench.machine.store.groups["g"] == nil)
        #expect(bench.machine.counts == GroupCounts())
        try bench.call(.commitOffsets(commit, client))
        #expect(bench.machine.counts.classic == ["Empty": 1])
        // A group that existed before a failed commit stays.
        _ = try bench.askInVain(.commitOffsets(commit, client))
        #expect(bench.machine.store.groups["g"] != nil)
    }

    @Test func aGroupThatSomebodyIsAboutToJoinStays() {
        var table = GroupTable(ledger: GroupLedger(budget: bench.budget))
        table.found("g", in: .loaded.next)
        table.found("h", in: .loaded.next)
        if case .classic(let group)? = table["g"] { group.addPendingMember("m") }
        _ = table.revert(to: .loaded)
        #expect(table["g"] != nil && table["h"] == nil)
        #expect(table.stateCounts.classic == ["Empty": 1])
    }

    @Test func aGroupWhoseOffsetIsCommittedStays() {
        var table = GroupTable(ledger: GroupLedger(budget: bench.budget))
        table.found("g", in: .loaded.next)
        table.commit(upTo: .loaded.next)
        _ = table.revert(to: .loaded.next)
        #expect(table["g"] != nil)
    }
}
