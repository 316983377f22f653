import BrokerCore
import Bytes
import Coordination
import GroupCoordinator
import KafkaMessages
import KafkaProtocol
import LogStorage
import MartletCollections
import Partitions
import Records
import Runtime
import TransactionCoordinator

/// Brings the batches and the offsets of transactions through the `VerificationGuard` of their partition's shard.
final class TransactionalAppender {
    /// The fields of a batch's request and header.
    struct Batch: Sendable {
        let claim: TransactionClaim
        let sequence: Int32
        let options: ProduceOptions

        /// nil unless the records begin with the header of a transactional batch.
        init?(_ records: UnsafeMutableRawBufferPointer, id: Name, _ options: ProduceOptions) {
            guard let header = try? RecordBatchHeader(UnsafeRawBufferPointer(records)),
                header.attributes.isTransactional
            else { return nil }
            claim = TransactionClaim(id: id, producer: header.producer, version: options.version >= 12 ? .two : .one)
            (sequence, self.options) = (header.baseSequence, options)
        }
    }

    private let verification: VerificationGuard
    private let host: PartitionHost
    private let groups: CoordinatorRegistry<GroupMachine>
    private let peers: Peers<TransactionalAppender>
    /// The lowest sequence that a producer unknown to the log has to send again. A log takes any sequence from such a
    /// producer, so a later batch could overtake that one, which its client would then take for a duplicate.
    private var awaitedSequences = RecentlyUsed<PartitionProducer, Int32>(capacity: 49_152)

    init(
        _ verification: VerificationGuard, _ host: PartitionHost, _ groups: CoordinatorRegistry<GroupMachine>,
        _ peers: Peers<TransactionalAppender>
    ) {
        (self.verification, self.host, self.groups, self.peers) = (verification, host, groups, peers)
    }

    // MARK: Batches

    /// Returns the outcome; nil if it is delivered later through `ProduceOptions.report`.
    func append(_ records: UnsafeMutableRawBufferPointer, _ batch: Batch, to hosted: HostedPartition)
        -> ProducedPartition?
    {
        if verification.isOpen(hosted, for: batch.claim.producer) {
            return host.append(records, to: hosted, batch.options, index: hosted.id.partition)
        }
        hold(BufferParcel(copying: UnsafeRawBufferPointer(records)), batch, for: hosted)
        return nil
    }

    /// Appends the batch on another shard. The outcome is delivered through `ProduceOptions.report`.
    func append(_ records: UnsafeMutableRawBufferPointer, _ batch: Batch, to key: PartitionKey, on shard: ShardIndex) {
        let parcel = BufferParcel(copying: UnsafeRawBufferPointer(records))
        peers.send(shard) { appender in
            let host = appender.host
            switch host.topics.served(key.topicID, key.partition) {
            case .failure(let refused):
                batch.options.report(host.refuse(parcel, for: key, with: refused.error), from: host)
            case .success(let hosted) where appender.verification.isOpen(hosted, for: batch.claim.producer):
                batch.options.report(hosted.appender.append(parcel, batch.options), from: host)
            case .success(let hosted): appender.hold(parcel, batch, for: hosted)
            }
        }
    }

    private func hold(_ parcel: BufferParcel, _ batch: Batch, for hosted: HostedPartition) {
        // The guard would judge the batch by the producers of another cluster.
        if hosted.isReadOnly { return batch.options.report(hosted.appender.append(parcel, batch.options), from: host) }
        verification.admit(batch.claim, to: hosted, bytes: parcel.count) { [self] admission in
            let key = PartitionProducer(hosted, batch.claim.producer)
            let isUnknown = hosted.log.producer(batch.claim.producer.id) == nil
            let highest = !isUnknown ? .max : batch.claim.version == .two ? 0 : awaitedSequences.use(key) ?? .max
            var outcome = ProducedPartition(index: hosted.id.partition)
            if admission != .admitted {
                outcome.refuse(admission, version: batch.options.version)
            } else if batch.sequence > highest {
                (outcome.error, outcome.logStartOffset) = (.outOfOrderSequenceNumber, hosted.log.logStartOffset)
            } else {
                outcome = hosted.appender.append(parcel, batch.options)
            }
            if isUnknown, batch.claim.version == .one {
                if outcome.error.isRetriable { awaitedSequences.set(key, min(batch.sequence, highest)) }
                if outcome.error == .none { awaitedSequences.remove(key) }
            }
            batch.options.report(outcome, from: host)
        }
    }

    // MARK: Offsets

    enum OffsetsOutcome: Sendable {
        case completed(OffsetCommitResponse)
        /// The error of all partitions.
        case failed(ErrorCode)
    }

    /// Submits offsets to a group's coordinator, on any shard, that take effect once the transaction commits.
    ///
    /// - Parameter bytes: the size of the request.
    func commit(
        _ request: OffsetCommitRequest, _ claim: TransactionClaim, bytes: Int, then: @escaping (OffsetsOutcome) -> Void
    ) {
        peers.call(
            groups.shard(of: request.groupId), { $0.commitHere(request, claim, bytes: bytes, then: $1) }, then: then)
    }

    private func commitHere(
        _ request: OffsetCommitRequest, _ claim: TransactionClaim, bytes: Int, then: @escaping (OffsetsOutcome) -> Void
    ) {
        let coordinator: LocalCoordinator<GroupMachine>
        switch groups.coordinator(of: request.groupId) {
        case .success(let found): coordinator = found
        case .failure(let failure): return then(.failed(failure.errorCode))
        }
        let write = {
            coordinator.call(.commitPendingOffsets(request, of: claim.producer)) { result in
                switch result {
                case .success(.commitOffsets(let response)): then(.completed(response))
                case .success: preconditionFailure("the coordinator replied to another command")
                case .failure(let failure): then(.failed(failure.errorCode))
                }
            }
            coordinator.appendDecisions()
        }
        if verification.isOpen(coordinator.hosted, for: claim.producer) { return write() }
        verification.admit(claim, to: coordinator.hosted, bytes: bytes) { admission in
            switch admission {
            case .admitted: write()
            case .refused(let error): then(.failed(error))
            // Clients try again after this error, without looking for another coordinator.
            case .undecided: then(.failed(.coordinatorLoadInProgress))
            }
        }
    }
}

extension ProducedPartition {
    /// Sets an error that clients of this version of Produce know.
    fileprivate mutating func refuse(_ admission: VerificationGuard.Admission, version: Int16) {
        switch admission {
        case .admitted: break
        case .refused(.transactionAbortable) where version < 11:
            (error, details) = (.invalidTxnState, .init(message: "Partition was not added to the transaction"))
        case .refused(let reason): error = reason
        case .undecided(.notLeaderOrFollower): error = .notLeaderOrFollower
        case .undecided(.concurrentTransactions) where version >= 12: error = .concurrentTransactions
        case .undecided(let reason):
            error = .notEnoughReplicas
            details = .init(message: "The transaction's coordinator has not confirmed the partition: \(reason)")
        }
    }
}
