import MartletBrokerCore
import MartletBytes
import MartletCollections
import MartletCoordination
import MartletGroupCoordinator
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletLogStorage
import MartletPartitions
import MartletQuotas
import MartletRecords
import MartletRuntime
import MartletTransactionCoordinator

/// Brings the batches and the offsets of transactions through the `VerificationGuard` of their partition's shard.
final class TransactionalAppender {
    /// The fields of a batch's request and header.
    struct Batch: Sendable {
        let claim: TransactionClaim
        let sequence: Int32
        let options: ProduceOptions

        /// Reads the first header of the records. Fails unless it is that of a transactional batch.
        init?(_ records: UnsafeMutableRawBufferPointer, id: Name, options: ProduceOptions) {
            guard let header = try? RecordBatchHeader(UnsafeRawBufferPointer(records)),
                header.attributes.isTransactional
            else { return nil }
            claim = TransactionClaim(id: id, producer: header.producer, version: options.version >= 12 ? .two : .one)
            sequence = header.baseSequence
            self.options = options
        }
    }

    private let verification: VerificationGuard
    private let host: PartitionHost
    private let groups: CoordinatorRegistry<GroupMachine>
    private let peers: Peers<TransactionalAppender>
    /// The first sequence that a producer unknown to the log has to send again. See `overtakesFirstBatch`.
    private var awaitedSequences = RecentlyUsed<PartitionProducer, Int32>(capacity: 49_152)

    init(
        verification: VerificationGuard, host: PartitionHost, groups: CoordinatorRegistry<GroupMachine>,
        peers: Peers<TransactionalAppender>
    ) {
        self.verification = verification
        self.host = host
        self.groups = groups
        self.peers = peers
    }

    // MARK: Batches

    /// Appends a batch to a partition of this shard. The records are copied if they have to wait for a verification.
    ///
    /// - Returns: the outcome; nil if it is delivered through `ProduceOptions.report`.
    func append(
        _ records: UnsafeMutableRawBufferPointer, of batch: Batch, to hosted: HostedPartition
    ) -> ProducedPartition? {
        if verification.isOpen(hosted, for: batch.claim.producer) {
            return host.append(records, to: hosted, batch.options, index: hosted.id.partition)
        }
        let parcel = BufferParcel(copying: UnsafeRawBufferPointer(records))
        verifyAndAppend(parcel, of: batch, to: hosted)
        return nil
    }

    /// Appends a batch on another shard. The outcome is delivered through `ProduceOptions.report`.
    func append(
        _ records: UnsafeMutableRawBufferPointer, of batch: Batch, to key: TopicIDPartition, on shard: ShardIndex
    ) {
        let parcel = BufferParcel(copying: UnsafeRawBufferPointer(records))
        peers.send(shard) { appender in appender.appendForwarded(parcel, of: batch, to: key) }
    }

    private func appendForwarded(_ parcel: BufferParcel, of batch: Batch, to key: TopicIDPartition) {
        switch host.topics.served(key.topicID, key.partition) {
        case .failure(let refused):
            let outcome = host.refuse(parcel, for: key, with: refused.error)
            batch.options.report(outcome, topicID: key.topicID, from: host)
        case .success(let hosted) where verification.isOpen(hosted, for: batch.claim.producer):
            let outcome = hosted.appender.append(parcel, batch.options)
            batch.options.report(outcome, topicID: key.topicID, from: host)
        case .success(let hosted):
            verifyAndAppend(parcel, of: batch, to: hosted)
        }
    }

    private func verifyAndAppend(_ parcel: BufferParcel, of batch: Batch, to hosted: HostedPartition) {
        // A mirrored partition refuses the batch itself. The guard would check it against another cluster's producers.
        if hosted.isReadOnly {
            let outcome = hosted.appender.append(parcel, batch.options)
            batch.options.report(outcome, topicID: hosted.topicID, from: host)
            return
        }
        verification.admit(batch.claim, to: hosted, bytes: parcel.count) { [self] admission in
            let outcome = appendHeld(parcel, of: batch, to: hosted, admission: admission)
            batch.options.report(outcome, topicID: hosted.topicID, from: host)
        }
    }

    private func appendHeld(
        _ parcel: BufferParcel, of batch: Batch, to hosted: HostedPartition, admission: VerificationGuard.Admission
    ) -> ProducedPartition {
        let key = PartitionProducer(batch.claim.producer, in: hosted)
        let isNewProducer = hosted.log.producer(batch.claim.producer.id) == nil
        let isOvertaking = isNewProducer && overtakesFirstBatch(batch, of: key)
        var outcome = ProducedPartition(index: hosted.id.partition)
        if admission != .admitted {
            outcome.refuse(admission, version: batch.options.version)
        } else if isOvertaking {
            outcome.error = .outOfOrderSequenceNumber
            outcome.logStartOffset = hosted.log.logStartOffset
        } else {
            outcome = hosted.appender.append(parcel, batch.options)
        }
        if isNewProducer, batch.claim.version == .one {
            if outcome.error.isRetriable, !isOvertaking { awaitedSequences.set(key, batch.sequence) }
            if outcome.error == .none { awaitedSequences.remove(key) }
        }
        return outcome
    }

    /// Whether a producer that the log does not know has to begin with an earlier batch than this one.
    ///
    /// The log itself accepts any sequence from such a producer, which could lose a batch:
    ///
    /// 1. The verification of the batch with sequence 0 fails with an error after which the client retries.
    /// 2. The batch with sequence 5 was in flight already. It is verified and appended.
    /// 3. The first batch can no longer be appended, and its client takes it for a duplicate.
    private func overtakesFirstBatch(_ batch: Batch, of key: PartitionProducer) -> Bool {
        // With version 2, each transaction has a new epoch, whose sequences begin at 0.
        if batch.claim.version == .two { return batch.sequence > 0 }
        guard let awaited = awaitedSequences.use(key) else { return false }
        return RecordBatchHeader.sequence(awaited, precedes: batch.sequence)
    }

    // MARK: Offsets

    enum OffsetsOutcome: Sendable {
        case completed(OffsetCommitResponse)
        /// The error of all partitions.
        case failed(ErrorCode)
    }

    /// Submits offsets to a group's coordinator, on any shard, that take effect once the transaction commits.
    ///
    /// - Parameters:
    ///   - version: the version of TxnOffsetCommit.
    ///   - owner: the user against whose budget the offsets count.
    ///   - bytes: the size of the request.
    func commit(
        _ request: OffsetCommitRequest, version: Int16, for claim: TransactionClaim, owner: StateOwner, bytes: Int,
        completion: @escaping (OffsetsOutcome) -> Void
    ) {
        peers.call(
            groups.shard(of: request.groupId),
            { appender, reply in
                appender.commitHere(
                    request, version: version, for: claim, owner: owner, bytes: bytes, completion: reply)
            },
            completion: completion)
    }

    private func commitHere(
        _ request: OffsetCommitRequest, version: Int16, for claim: TransactionClaim, owner: StateOwner, bytes: Int,
        completion: @escaping (OffsetsOutcome) -> Void
    ) {
        let coordinator: LocalCoordinator<GroupMachine>
        switch groups.coordinator(of: request.groupId) {
        case .success(let found): coordinator = found
        case .failure(let failure):
            completion(.failed(failure.errorCode))
            return
        }
        let write = {
            let command = GroupOperation.commitPendingOffsets(
                request, of: claim.producer, version: version, owner: owner)
            coordinator.call(command) { result in
                switch result {
                case .success(.commitOffsets(let response)): completion(.completed(response))
                case .success: preconditionFailure("the coordinator replied to another command")
                case .failure(let failure): completion(.failed(failure.errorCode))
                }
            }
            // Staged at once, while the transaction is known to be ongoing.
            coordinator.appendDecisions()
        }
        if verification.isOpen(coordinator.hosted, for: claim.producer) {
            write()
            return
        }
        verification.admit(claim, to: coordinator.hosted, bytes: bytes) { admission in
            switch admission {
            case .admitted: write()
            case .refused(let error): completion(.failed(error))
            // Clients try again after this error, without looking for another coordinator.
            case .undecided: completion(.failed(.coordinatorLoadInProgress))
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
            error = .invalidTxnState
            details = .init(message: "Partition was not added to the transaction", reason: nil)
        case .refused(let reason): error = reason
        case .undecided(.notLeaderOrFollower): error = .notLeaderOrFollower
        case .undecided(.concurrentTransactions) where version >= 12: error = .concurrentTransactions
        case .undecided(let reason):
            // Producers expect no coordinator's error here. After this one they retry.
            error = .notEnoughReplicas
            details = .init(
                message: "The transaction's coordinator has not confirmed the partition: \(reason)", reason: nil)
        }
    }
}
