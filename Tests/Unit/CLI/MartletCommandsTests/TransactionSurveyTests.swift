import MartletBytes
import Testing

@testable import MartletAdminCore
@testable import MartletCommands
@testable import MartletKafkaClientCore

struct TransactionSurveyTests {
    private let partition = TopicPartition(topic: "t", partition: 0)

    private func open(at offsets: Int64...) -> OpenTransactions {
        let transactions = offsets.map {
            OpenTransaction(
                partition: partition, startOffset: $0, producerId: 7, producerEpoch: 0, lastTimestampMs: nil,
                coordinatorEpoch: -1)
        }
        return OpenTransactions(transactions: transactions, problems: [])
    }

    private func owner(_ state: String, _ partitions: TopicPartition...) -> TransactionDescription {
        TransactionDescription(
            id: "id", state: state, coordinator: 1, producerId: 7, producerEpoch: 1, timeoutMs: 1_000, startTimeMs: nil,
            partitions: Set(partitions), clientId: nil, clientHost: nil)
    }

    private func hangs(_ responses: [TransactionDescription]..., then later: OpenTransactions) -> Bool {
        var survey = TransactionSurvey(open(at: 5))
        for response in responses { survey.applyOwners(response) }
        survey.confirm(later)
        return !survey.hanging.isEmpty
    }

    @Test func whatNoCoordinatorWillEndHangs() {
        #expect(hangs([], then: open(at: 5)))
        #expect(hangs([owner("CompleteCommit")], then: open(at: 5)))
        #expect(hangs([owner("Ongoing", TopicPartition(topic: "t", partition: 1))], then: open(at: 5)))
    }

    @Test func whatACoordinatorKnewOnceDoesNotHang() {
        #expect(!hangs([owner("PrepareCommit", partition)], [], then: open(at: 5)))
        #expect(!hangs([], [owner("Ongoing", partition)], then: open(at: 5)))
    }

    @Test func whatEndedMeanwhileDoesNotHang() {
        #expect(!hangs([owner("CompleteCommit")], then: open()))
        #expect(!hangs([owner("CompleteCommit")], then: open(at: 9)))
    }
}
