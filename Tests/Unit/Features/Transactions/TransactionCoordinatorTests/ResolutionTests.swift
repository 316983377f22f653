import MartletBytes
import MartletClocks
import MartletCoordination
import MartletKafkaProtocol
import Testing

@testable import MartletTransactionCoordinator

/// A log whose end may be lost has an open transaction of producer 1.
@Suite struct ResolutionTests {
    private let partition = TopicPartition(topic: "orders", partition: 0)
    private let now = WallTime(timestamp: 1)
    private var transaction = Transaction(
        producer: .init(id: 1, epoch: 0), timeoutMs: 1, client: .init(id: "", host: ""))

    init() { transaction.beginEpoch(after: nil) }

    private mutating func prepareNext(isCommit: Bool, _ version: TransactionVersion) {
        if transaction.state.isPrepared { transaction.complete() }
        transaction.add(PartitionSet([partition]), at: now)
        transaction.prepare(isCommit: isCommit, version, at: now)
    }

    private func isCommitted(epoch: Int16) -> Bool {
        let verdict = transaction.resolve(in: partition, of: .init(id: 1, epoch: epoch), at: now)
        guard case .reply(.accepted) = verdict else { return false }
        return true
    }

    @Test mutating func anOngoingTransactionIsAbortedEverywhere() {
        transaction.add(PartitionSet([partition]), at: now)
        let verdict = transaction.resolve(in: partition, of: transaction.producer, at: now)
        guard case .change(let next, let reply) = verdict else {
            Issue.record("the producer can still commit")
            return
        }
        #expect(next.state == .prepareAbort)
        #expect(reply == .refused(.producerFenced))
    }

    @Test(arguments: [TransactionVersion.one, .two])
    mutating func aCommitCountsAlsoAfterFurtherOnes(version: TransactionVersion) {
        #expect(!isCommitted(epoch: 0))
        for _ in 0..<2 {
            prepareNext(isCommit: true, version)
            #expect(isCommitted(epoch: 0))
        }
        #expect(!isCommitted(epoch: 2))
    }

    @Test(arguments: [TransactionVersion.one, .two])
    mutating func aLaterCommitDoesNotCoverAnAbort(version: TransactionVersion) {
        prepareNext(isCommit: false, version)
        prepareNext(isCommit: true, version)
        #expect(!isCommitted(epoch: 0))
        #expect(isCommitted(epoch: 1) == (version == .two))
    }

    @Test(arguments: [true, false])
    mutating func outcomesAreKnownAfterTheEpochsWereUsedUp(isLastCommitted: Bool) {
        transaction.producer.epoch = Transaction.lastEpoch - 1
        prepareNext(isCommit: false, .two)
        prepareNext(isCommit: isLastCommitted, .two)
        transaction.nextProducerID = 2
        transaction.complete()
        #expect(transaction.producerIDs == [2, 1])
        #expect(!isCommitted(epoch: Transaction.lastEpoch - 1))
        #expect(isCommitted(epoch: Transaction.lastEpoch) == isLastCommitted)
    }

    @Test mutating func aCommitIsKnownAfterNewInstancesHaveGotAnotherProducerID() {
        transaction.producer.epoch = Transaction.lastEpoch
        prepareNext(isCommit: true, .one)
        transaction.complete()
        for _ in 0..<2 {
            let verdict = transaction.initialize(expected: nil, timeoutMs: 1, transaction.client, unusedID: 2, at: now)
            if case .change(let next, _) = verdict { transaction = next }
            #expect(transaction.producer.id == 2)
            #expect(isCommitted(epoch: Transaction.lastEpoch))
        }
    }
}
