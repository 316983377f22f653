import MartletBytes
import MartletKafkaClientCore
import MartletKafkaProtocol
import Testing

struct PartitionOutcomesTests {
    private func outcomes(requested: [Int32], received: KeyValuePairs<Int32, ErrorCode>) -> PartitionOutcomes {
        let partitions = requested.map { TopicPartition(topic: "orders", partition: $0) }
        let rows = received.map { PartitionOutcomes.Row(topic: "orders", partition: $0.key, errorCode: $0.value) }
        return PartitionOutcomes(requested: partitions, rows: rows) { "changing \($0)" }
    }

    @Test func aSuccessNeedsARowForEachPartition() throws {
        try outcomes(requested: [0, 1], received: [0: .none, 1: .none]).combined.get()

        let incomplete = outcomes(requested: [0, 1], received: [0: .none])
        try incomplete[TopicPartition(topic: "orders", partition: 0)].get()
        #expect(incomplete.errors.map(\.code) == [.malformedResponse])
        #expect(throws: ClientError.self) { try incomplete.combined.get() }
    }

    @Test func aRowOfAnotherPartitionDoesNotReplaceAMissingOne() {
        let outcomes = outcomes(requested: [0], received: [7: .none])
        #expect(outcomes.errors.map(\.code) == [.malformedResponse])
    }

    @Test func errorsAreInTheOrderOfTheirPartitions() {
        let outcomes = outcomes(requested: [2, 1, 0], received: [2: .policyViolation, 1: .none, 0: .invalidRequest])
        #expect(outcomes.errors.map(\.code) == [.broker(.invalidRequest), .broker(.policyViolation)])
    }
}
