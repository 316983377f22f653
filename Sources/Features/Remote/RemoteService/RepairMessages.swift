import MartletBytes
import MartletKafkaMessages
import MartletLogStorage
import MartletMetadata
import MartletRemoteStorage

// The values of a repair, as the fields of BackupRound and ReadReplica, and back.

extension BackupRoundRequest.ObjectToRepair {
    init(_ id: DamagedObject) {
        self.init(
            topicId: id.partition.topicID, partition: id.partition.partition,
            store: Int64(bitPattern: id.object.store.rawValue), round: id.object.round,
            random: Int64(bitPattern: id.object.random))
    }

    var id: DamagedObject {
        let object = RemoteObjectID(
            store: StoreID(UInt64(bitPattern: store)), round: round, random: UInt64(bitPattern: random))
        return DamagedObject(partition: TopicIDPartition(topicID: topicId, partition: partition), object: object)
    }
}

extension BackupRoundResponse.ReportedDamage {
    init(_ damage: ObjectDamage) {
        let object = BackupRoundRequest.ObjectToRepair(damage.id)
        self.init(
            topicId: object.topicId, partition: object.partition, store: object.store, round: object.round,
            random: object.random, state: damage.state.rawValue, startOffset: damage.offsets.lowerBound,
            endOffset: damage.offsets.upperBound)
    }

    /// nil if a field is not valid.
    var damage: ObjectDamage? {
        guard let state = ObjectDamage.State(rawValue: state), startOffset >= 0, startOffset <= endOffset else {
            return nil
        }
        let object = BackupRoundRequest.ObjectToRepair(
            topicId: topicId, partition: partition, store: store, round: round, random: random)
        return ObjectDamage(object.id, state: state, offsets: startOffset..<endOffset)
    }
}

extension ReadReplicaResponse {
    init(records: ReplicaRecords) {
        self.init(
            startOffset: records.startOffset, batches: records.batches,
            abortedTransactions: AbortedTransaction.encode(records.aborted),
            remoteEndOffset: records.finalRemoteEndOffset ?? -1)
    }
}

extension ReplicaRecords {
    /// Returns nil if a field is not valid.
    init?(_ found: ReadReplicaResponse) {
        guard let transactions = AbortedTransaction.decode(found.abortedTransactions) else { return nil }
        self.init()
        startOffset = found.startOffset
        batches = found.batches
        aborted = transactions
        finalRemoteEndOffset = found.remoteEndOffset < 0 ? nil : found.remoteEndOffset
    }
}
