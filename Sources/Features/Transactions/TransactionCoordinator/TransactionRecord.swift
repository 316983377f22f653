public import MartletBytes
public import MartletCoordination
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletQuotas

/// A record of `__transaction_state`, in Kafka's format.
public struct TransactionRecord: CoordinatorRecord {
    public let id: Name
    /// nil deletes the transactional id.
    public let transaction: Transaction?

    /// - Throws: if a field is too long for its format.
    public func encode() throws(EncodeError) -> (key: [UInt8], value: [UInt8]?) {
        var key = TransactionLogKey()
        key.transactionalId = id.text
        return (
            try key.stored(behind: TransactionLogKey.recordType, version: 0),
            try transaction.map(TransactionLogValue.init)?.stored(behind: 1, version: 1)
        )
    }

    /// - Throws: if the key or the value is malformed.
    public static func decode(key: ByteCursor, value: ByteCursor?) throws(DecodeError) -> TransactionRecord? {
        var key = key
        guard try key.int16() == TransactionLogKey.recordType else { return nil }
        let id = Name(try TransactionLogKey(from: &key, version: 0).transactionalId)
        guard let value = try TransactionLogValue(storedValue: value) else {
            return TransactionRecord(id: id, transaction: nil)
        }
        return Transaction(value).map { TransactionRecord(id: id, transaction: $0) }
    }
}

extension TransactionLogValue {
    fileprivate init(_ transaction: Transaction) {
        self.init(
            producerId: transaction.producer.id, previousProducerId: transaction.previousProducer?.id ?? -1,
            nextProducerId: transaction.nextProducerID ?? -1, producerEpoch: transaction.producer.epoch,
            transactionTimeoutMs: transaction.timeoutMs, transactionStatus: transaction.state.rawValue,
            lastProducerEpoch: transaction.previousEpoch ?? -1)
        transactionPartitions = transaction.partitions.topics.map { topic in
            PartitionsSchema(topic: topic.name.text, partitionIds: topic.partitions)
        }
        if transaction.state == .empty { transactionPartitions = nil }
        transactionStartTimestampMs = transaction.startTime
        transactionLastUpdateTimestampMs = transaction.updateTime
        clientTransactionVersion = transaction.version == .two ? 2 : 0
        firstEpochWithoutAbort = transaction.firstEpochWithoutAbort ?? -1
        previousFirstEpochWithoutAbort = transaction.previousProducer?.firstEpochWithoutAbort ?? -1
        clientId = transaction.client.id
        clientHost = transaction.client.host
        owner = transaction.owner.fingerprint
    }
}

extension PreviousProducer {
    /// nil if the producer still has its first id.
    fileprivate init?(_ value: TransactionLogValue) {
        guard value.previousProducerId >= 0 else { return nil }
        let epoch = value.previousFirstEpochWithoutAbort
        self.init(id: value.previousProducerId, firstEpochWithoutAbort: epoch < 0 ? nil : epoch)
    }
}

extension Transaction {
    /// nil for a value that no coordinator writes.
    fileprivate init?(_ value: TransactionLogValue) {
        guard let state = TransactionState(rawValue: value.transactionStatus), value.producerId >= 0,
            value.producerEpoch >= 0, state != .ongoing || value.producerEpoch <= Transaction.lastEpoch
        else { return nil }
        self.init(
            producer: ProducerIDAndEpoch(id: value.producerId, epoch: value.producerEpoch),
            previousProducer: PreviousProducer(value),
            nextProducerID: value.nextProducerId < 0 || !state.isPrepared ? nil : value.nextProducerId,
            previousEpoch: value.lastProducerEpoch < 0 ? nil : value.lastProducerEpoch,
            timeoutMs: value.transactionTimeoutMs,
            client: TransactionClient(id: value.clientId, host: value.clientHost),
            state: state,
            partitions: PartitionSet((value.transactionPartitions ?? []).map { ($0.topic, $0.partitionIds) }),
            startTime: max(value.transactionStartTimestampMs, -1),
            updateTime: max(value.transactionLastUpdateTimestampMs, -1),
            version: value.clientTransactionVersion >= 2 ? .two : .one,
            firstEpochWithoutAbort: value.firstEpochWithoutAbort < 0 ? nil : value.firstEpochWithoutAbort,
            owner: StateOwner(fingerprint: value.owner))
    }
}
