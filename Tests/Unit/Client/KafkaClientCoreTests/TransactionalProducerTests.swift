import MartletBytes
import MartletKafkaClientCore
import MartletKafkaProtocol
import MartletRecords
import MartletRuntime
import MartletScriptedLinks
import Testing

/// Tests with the arguments 1 and 2 run with both versions of the transaction protocol.
struct TransactionalProducerTests {
    private let test = TestClient()
    private let producer: Producer
    private let partition = TopicPartition(topic: "t", partition: 0)

    init() {
        test.broker.createTopic("t", partitions: 2)
        producer = test.producer {
            $0.transactionalId = "id"
            $0.batchSize = 1
        }
    }

    private var coordinator: FakeTransactionCoordinator { test.broker.transactions }

    private var headers: [RecordBatchHeader] { test.broker.headers(test.broker.logs[partition]) }

    private func start(_ version: Int16) {
        coordinator.version = version
        #expect(failure(of: producer.initTransactions) == nil)
    }

    private func send(_ values: String..., to index: Int32 = 0) {
        for value in values { producer.send(ProducerRecord(topic: "t", partition: index, value: value.bytes)) }
    }

    private func deliver(_ value: String) -> ClientError? {
        failure { producer.send(ProducerRecord(topic: "t", partition: 0, value: value.bytes), delivery: $0) }
    }

    private func commit() -> ClientError? { failure(of: producer.commitTransaction) }

    private func abort() -> ClientError? { failure(of: producer.abortTransaction) }

    private func failure<Value>(of call: (@escaping (Result<Value, ClientError>) -> Void) -> Void) -> ClientError? {
        var result: Result<Value, ClientError>?
        call { result = $0 }
        #expect(test.loop.run(limit: .seconds(1_000)) { result != nil })
        guard case .failure(let error)? = result else { return nil }
        return error
    }

    private func inject(_ faults: FakeBroker.Fault..., into key: ApiKey) {
        var left = faults[...]
        test.broker.fault = { $0 == key ? left.popFirst() : nil }
    }

    private func versions(of key: ApiKey) -> [Int16] { test.broker.received.filter { $0.key == key }.map(\.version) }

    @Test(arguments: [1, 2] as [Int16]) func speaksTheProtocolOfTheCluster(version: Int16) {
        start(version)
        for _ in 0..<2 {
            send("a", "b")
            #expect(commit() == nil)
        }
        #expect(coordinator.outcomes == [true, true])
        #expect(headers.allSatisfy { $0.attributes.isTransactional })
        #expect(headers.map(\.producerEpoch) == (version == 1 ? [0, 0, 0, 0] : [0, 0, 1, 1]))
        #expect(headers.map(\.baseSequence) == (version == 1 ? [0, 1, 2, 3] : [0, 1, 0, 1]))
        #expect(versions(of: .addPartitionsToTxn) == (version == 1 ? [3, 3] : []))
        #expect(Set(versions(of: .produce)) == [version == 1 ? 11 : 13])
        #expect(Set(versions(of: .endTxn)) == [version == 1 ? 4 : 5])
    }

    @Test(arguments: [1, 2] as [Int16]) func aTransactionThatSentNothingNeedsNoRequest(version: Int16) {
        start(version)
        #expect(commit() == nil)
        send("a")
        #expect(abort() == nil)
        #expect(versions(of: .endTxn).isEmpty && headers.isEmpty)
    }

    @Test func recordsOutsideATransactionAreRefused() {
        #expect(deliver("early")?.code == .invalidState)
        #expect(commit()?.code == .invalidState)
        start(2)
        producer.commitTransaction { _ in }
        #expect(deliver("late")?.code == .invalidState)
    }

    @Test(
        arguments: [1, 2] as [Int16],
        [ErrorCode.transactionAbortable, .outOfOrderSequenceNumber, .invalidProducerEpoch])
    func aLostRecordForcesAnAbortAndThenANewEpoch(version: Int16, code: ErrorCode) {
        start(version)
        test.broker.refusal = { $1 == ["b"] ? code : nil }
        send("a", "b", "c")
        #expect(commit()?.code == .abandoned)
        #expect(abort() == nil)
        send("d")
        #expect(commit() == nil)
        #expect(coordinator.outcomes == [false, true])
        #expect(test.broker.values(partition) == ["a", "d"])
        #expect(headers.map(\.producerEpoch) == [0, 1] && headers.map(\.baseSequence) == [0, 0])
    }

    @Test func aRefusedPartitionLosesItsRecords() {
        start(1)
        inject(.error(.topicAuthorizationFailed), into: .addPartitionsToTxn)
        #expect(deliver("a")?.code == .broker(.topicAuthorizationFailed))
        #expect(abort() == nil)
        #expect(headers.isEmpty)
    }

    @Test func nothingIsWrittenToAPartitionThatTheCoordinatorLeavesOut() {
        start(1)
        coordinator.leavesOutPartitions = true
        #expect(deliver("a")?.code == .malformedResponse)
        #expect(commit()?.code == .abandoned)
        #expect(headers.isEmpty)
    }

    @Test func anAbortableCommitCanBeAborted() {
        start(2)
        send("a")
        inject(.error(.transactionAbortable), into: .endTxn)
        #expect(commit()?.isInDoubt == false)
        #expect(abort() == nil)
        #expect(coordinator.outcomes == [false])
    }

    @Test(arguments: [1, 2] as [Int16]) func aFencedProducerStaysFenced(version: Int16) {
        start(version)
        #expect(deliver("a") == nil)
        coordinator.epoch += 2
        for error in [commit(), abort(), deliver("b")] {
            #expect(error?.code == .broker(.producerFenced) && error?.isInDoubt == false)
        }
        #expect(versions(of: .initProducerId).count == 1)
    }

    @Test func aRefusalAfterALostResponseLeavesTheCommitUnknown() {
        start(2)
        send("a")
        inject(.dropAfter, .error(.producerFenced), into: .endTxn)
        #expect(commit()?.isInDoubt == true)
        #expect(coordinator.outcomes == [true])
    }

    @Test func noAbortFollowsACommitWithoutResponse() {
        start(1)
        send("a")
        test.broker.fault = { $0 == .endTxn ? .silence : nil }
        #expect(commit()?.isInDoubt == true)
        test.broker.fault = { _ in nil }
        #expect(abort() != nil)
        #expect(coordinator.outcomes.isEmpty)
    }

    @Test func followsACoordinatorThatMoves() {
        let other = FakeBroker(port: 9093)
        other.transactions = coordinator
        test.loop.brokers[other.endpoint] = other
        test.broker.otherNodes[2] = other.endpoint
        start(2)
        #expect(deliver("a") == nil)
        coordinator.node = 2
        test.broker.fault = { $0 == .endTxn ? .error(.notCoordinator) : nil }
        #expect(commit() == nil)
        #expect(other.received.contains { $0.key == .endTxn })
    }

    @Test(arguments: [1, 2] as [Int16], 1...50 as ClosedRange<UInt64>)
    func passingFaultsChangeNothing(version: Int16, seed: UInt64) {
        var generator = SeededGenerator(seed: seed)
        let faults: [FakeBroker.Fault] =
            [.dropBefore, .dropAfter] + [14, 15, 16, 51].map { .error(ErrorCode(rawValue: $0)) }
        test.broker.fault = { _ in
            Int.random(in: 0..<4, using: &generator) == 0 ? faults.randomElement(using: &generator) : nil
        }
        test.broker.refusal = { [coordinator] partition, _ in
            version == 2 || coordinator.partitions.contains(partition) ? nil : .invalidTxnState
        }
        start(version)
        for _ in 0..<3 {
            send("a", "b", "c")
            test.loop.run(limit: .milliseconds(1))
            send("x", to: 1)
            #expect(commit() == nil)
        }
        #expect(test.broker.values(partition).joined() == "abcabcabc")
        #expect(coordinator.outcomes == [true, true, true])
    }
}
