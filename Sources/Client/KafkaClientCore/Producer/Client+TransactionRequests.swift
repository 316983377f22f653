import MartletBytes
import MartletClientMessages
import MartletKafkaProtocol
import MartletNetworking

/// The requests of a transactional producer. Each follows the coordinator, and is repeated while it may still succeed.
extension Client {
    package typealias IdentityHandler = (Result<ProducerIdentity, ClientError>) -> Void

    func transactionVersion(completion: @escaping (Result<ProducerTransactionState.Version, ClientError>) -> Void) {
        var request = ApiVersionsRequest()
        request.clientSoftwareName = "martlet"
        request.clientSoftwareVersion = "1"
        send(request) { result in
            completion(
                result.map { response in
                    let feature = response.finalizedFeatures.first { $0.name == "transaction.version" }
                    return feature?.maxVersionLevel ?? 0 >= 2 ? .two : .one
                })
        }
    }

    /// - Parameter current: nil takes the id from whichever producer has it.
    package func initProducerId(
        _ id: String, timeoutMs: Int32, current: ProducerIdentity? = nil, completion: @escaping IdentityHandler
    ) {
        var request = InitProducerIdRequest()
        request.transactionalId = id
        request.transactionTimeoutMs = timeoutMs
        if let current {
            request.producerId = current.id
            request.producerEpoch = current.epoch
        }
        sendToCoordinator(of: .transaction(id), request, refusal: { $0.errorCode }) { result in
            completion(
                result.flatMap { response in
                    response.errorCode == .none
                        ? .success(ProducerIdentity(id: response.producerId, epoch: response.producerEpoch))
                        : .failure(ClientError(response.errorCode, doing: "initializing transactional id \(id)"))
                })
        }
    }

    func addPartitions(
        _ partitions: [TopicPartition], to transaction: ProducerTransactionState, timeout: Interval,
        completion: @escaping (ClientError?) -> Void
    ) {
        var request = AddPartitionsToTxnRequest()
        request.v3AndBelowTransactionalId = transaction.id
        request.v3AndBelowProducerId = transaction.identity.id
        request.v3AndBelowProducerEpoch = transaction.identity.epoch
        request.v3AndBelowTopics = partitions.byTopic.map { name, indexes in
            var topic = AddPartitionsToTxnRequest.AddPartitionsToTxnTopic()
            topic.name = name
            topic.partitions = indexes
            return topic
        }
        sendToCoordinator(
            of: .transaction(transaction.id), request, timeout: timeout, versions: 0...3, refusal: \.refusal
        ) { result in
            let what = "adding partitions to the transaction"
            switch result {
            case .success(let response) where response.refusal != .none:
                completion(ClientError(response.refusal, doing: what))
            case .success(let response):
                let outcomes = PartitionOutcomes(requested: partitions, rows: response.rows) { _ in what }
                completion(outcomes.errors.first)
            case .failure(let error): completion(ClientError(error.code, error.message))
            }
        }
    }

    /// In version two the group's coordinator adds itself.
    func addOffsets(
        of group: String, to transaction: ProducerTransactionState, completion: @escaping (ClientError?) -> Void
    ) {
        guard transaction.version == .one else { return completion(nil) }
        var request = AddOffsetsToTxnRequest()
        request.transactionalId = transaction.id
        request.groupId = group
        request.producerId = transaction.identity.id
        request.producerEpoch = transaction.identity.epoch
        sendToCoordinator(of: .transaction(transaction.id), request, refusal: { $0.errorCode }) {
            switch $0.map(\.errorCode) {
            case .success(.none): completion(nil)
            case .success(let code): completion(ClientError(code, doing: "adding group \(group) to the transaction"))
            case .failure(let error): completion(error)
            }
        }
    }

    /// One attempt, for an `OffsetCommitter`.
    func commitOffsets(
        _ offsets: LogPositions, as member: MemberIdentity, in transaction: ProducerTransactionState,
        completion: @escaping OffsetCommitter.Responded
    ) {
        var request = TxnOffsetCommitRequest()
        request.transactionalId = transaction.id
        request.groupId = member.group
        request.producerId = transaction.identity.id
        request.producerEpoch = transaction.identity.epoch
        request.memberId = member.id
        request.generationId = member.epoch
        request.groupInstanceId = member.instanceID
        request.topics = Dictionary(grouping: offsets, by: \.key.topic).map { name, entries in
            var topic = TxnOffsetCommitRequest.TxnOffsetCommitRequestTopic()
            topic.name = name
            topic.partitions = entries.map {
                var row = TxnOffsetCommitRequest.TxnOffsetCommitRequestPartition()
                row.partitionIndex = $0.key.partition
                row.committedOffset = $0.value.offset
                row.committedLeaderEpoch = $0.value.leaderEpoch
                return row
            }
            return topic
        }
        callCoordinator(
            of: .group(member.group), request, timeout: configuration.requestTimeout,
            versions: transaction.version.offsetCommitVersions
        ) {
            completion(self.commitErrors($0.map { $0.topics.flatMap(\.partitions).map(\.errorCode) }, of: member.group))
        }
    }

    func end(
        _ transaction: ProducerTransactionState, _ outcome: ProducerTransactionState.Outcome, timeout: Interval?,
        willRetry: @escaping (ClientError) -> Void, completion: @escaping IdentityHandler
    ) {
        var request = EndTxnRequest()
        request.transactionalId = transaction.id
        request.producerId = transaction.identity.id
        request.producerEpoch = transaction.identity.epoch
        request.committed = outcome == .commit
        let what = "\(outcome == .commit ? "committing" : "aborting") the transaction"
        func identity(_ response: EndTxnResponse) -> Result<ProducerIdentity, ClientError> {
            response.errorCode == .none
                ? .success(ProducerIdentity(id: response.producerId, epoch: response.producerEpoch))
                : .failure(ClientError(response.errorCode, doing: what))
        }
        sendToCoordinator(
            of: .transaction(transaction.id), request, timeout: timeout, versions: transaction.version.endTxnVersions,
            refusal: { $0.errorCode },
            willRetry: { if case .failure(let error) = $0.flatMap(identity) { willRetry(error) } },
            completion: { completion($0.flatMap(identity)) })
    }
}

extension AddPartitionsToTxnResponse {
    fileprivate var rows: [PartitionOutcomes.Row] {
        resultsByTopicV3AndBelow.flatMap { topic in
            topic.resultsByPartition.map {
                PartitionOutcomes.Row(topic: topic.name, partition: $0.partitionIndex, errorCode: $0.partitionErrorCode)
            }
        }
    }

    /// All partitions are added or none; those that are not the cause were "not attempted".
    fileprivate var refusal: ErrorCode {
        let errors = rows.map(\.errorCode).filter { $0 != .none }
        return errors.first { $0 != .operationNotAttempted } ?? errors.first ?? .none
    }
}
