import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaProtocol
import Testing

struct ChangeResultTests {
    private func combine(_ codes: [ErrorCode], expectedCount: Int) -> ErrorCode? {
        ChangeResult(combining: codes.map { ChangeResult($0, nil) }, expectedCount: expectedCount)?.errorCode
    }

    @Test func aSuccessNeedsOneRowForEachChange() {
        #expect(combine([.none, .none], expectedCount: 2) == ErrorCode.none)
        #expect(combine([], expectedCount: 0) == ErrorCode.none)
        #expect(combine([], expectedCount: 1) == nil)
        #expect(combine([.none], expectedCount: 2) == nil)
        #expect(combine([.none, .none], expectedCount: 1) == nil)
    }

    @Test func theFirstErrorIsReportedEvenIfRowsAreMissing() {
        #expect(combine([.none, .policyViolation, .invalidRequest], expectedCount: 3) == .policyViolation)
        #expect(combine([.notController], expectedCount: 2) == .notController)
    }

    @Test func aPartitionThatTheResponseLeavesOutHasFailed() {
        let present = TopicPartition(topic: "orders", partition: 0)
        let missing = TopicPartition(topic: "orders", partition: 1)
        let received: [TopicPartition: Result<Void, ClientError>] = [present: .success(())]
        let outcomes = received.failingMissing([present, missing])
        #expect(throws: Never.self) { try outcomes[present]?.get() }
        #expect(throws: ClientError.self) { try outcomes[missing]?.get() }
    }
}
