import MartletKafkaProtocol
import MartletMetadata
import MartletPartitions
import MartletTestSupport
import Testing

@testable import MartletBrokerCore

@Suite struct RefusedWriteTests {
    private func client(_ id: String, user: String = "ann", host: String = "10.0.0.1") -> RefusedWriteTable.Client {
        RefusedWriteTable.Client(origin: RefusedWriteTable.Origin(principal: .user(user), host: host), id: id)
    }

    private func write(to topic: String = "orders") -> RefusedWrite {
        RefusedWrite(topic: topic, error: .invalidRecord, reason: "not registered for \(topic)-value")
    }

    private func isReported(_ error: ErrorCode, expectsResponse: Bool = true) -> Bool {
        let outcome = ProducedPartition(index: 0, error: error)
        return RefusedWrite(outcome: outcome, topic: "orders", expectsResponse: expectsResponse) != nil
    }

    @Test(arguments: [
        ErrorCode.none, .notLeaderOrFollower, .unknownTopicOrPartition, .notEnoughReplicas, .requestTimedOut,
        .outOfOrderSequenceNumber, .concurrentTransactions,
    ])
    func whatClientsRetryIsNotReported(_ error: ErrorCode) { #expect(!isReported(error)) }

    @Test func withoutAResponseNobodyRetries() {
        #expect(isReported(.kafkaStorageError, expectsResponse: false))
        #expect(!isReported(.notLeaderOrFollower, expectsResponse: false))
    }

    @Test func repeatedRefusalsAreOneLineAMinuteWithTheirCount() {
        var table = RefusedWriteTable()
        table.add(write(), of: client("sink"), at: 0)
        #expect(table.takeLines(at: 0).map(\.unloggedCount) == [1])
        for _ in 0..<7 { table.add(write(), of: client("sink"), at: 1) }
        #expect(table.takeLines(at: 59_999).isEmpty)
        #expect(table.takeLines(at: 60_000).map(\.unloggedCount) == [7])
        #expect(table.takeLines(at: 200_000).isEmpty)
        #expect(table.entries.map(\.count) == [8])
    }

    @Test func anEntryEndsAnHourAfterItsLastRefusal() {
        var table = RefusedWriteTable()
        table.add(write(), of: client("sink"), at: 0)
        table.add(write(), of: client("sink"), at: 1)
        table.expire(at: 3_600_000)
        #expect(!table.isEmpty)
        table.expire(at: 3_600_001)
        #expect(table.isEmpty)
    }

    @Test func manyTopicsOfOneClientAreCountedWithoutTheirNames() throws {
        var table = RefusedWriteTable()
        for number in 0..<1_000 { table.add(write(to: "secret\(number)"), of: client("noisy"), at: 0) }
        #expect(table.entries.count == RefusedWriteTable.maximumNamedEntries + 1)
        let rest = try #require(table.entries.first { $0.last.topic == nil })
        #expect(rest.count == 990 && !rest.last.reason.contains("secret"))

        table.add(write(), of: client("quiet"), at: 1)
        let lines = [1_000, 2_000, 3_000].flatMap { table.takeLines(at: $0) }
        #expect(lines.contains { $0.client.id == "quiet" })
    }

    @Test func manyClientIdsHideNoOtherUserOrAddress() {
        var table = RefusedWriteTable()
        table.add(write(), of: client("quiet", user: "bob"), at: 0)
        table.add(write(), of: client("quiet", host: "10.0.0.2"), at: 0)
        for number in 0..<300 { table.add(write(), of: client("noisy\(number)"), at: 1) }
        #expect(table.entries.count == RefusedWriteTable.maximumClients)
        let lines = table.takeLines(at: 1_000)
        #expect(lines.count == RefusedWriteTable.maximumLinesPerOrigin + 2)
        #expect(lines.count { $0.client.id == "quiet" } == 2)
    }
}
