import MartletAuthorization
import MartletBrokerCore
import MartletBytes
import MartletController
import MartletCoordination
import MartletGroupCoordinator
import MartletGroupService
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletTransactionCoordinator

/// TxnOffsetCommit, versions 0 to 6. Version 2 added leader epochs; 3 flexible encoding and the member on whose behalf
/// the producer commits (KIP-447); 4 the error TRANSACTION_ABORTABLE. Version 5 needs no AddOffsetsToTxn (KIP-890).
/// Version 6 replaced topic names by IDs, and has the errors GROUP_ID_NOT_FOUND and STALE_MEMBER_EPOCH (KIP-1319).
enum TxnOffsetCommitHandler {
    static func handle(_ context: RequestContext, transactions: TransactionCoordinatorService) throws {
        let body = try context.decode(TxnOffsetCommitRequest.self, maximumElements: context.limits.partitions)
        let claim = TransactionClaim(
            id: Name(body.transactionalId),
            producer: ProducerIDAndEpoch(id: body.producerId, epoch: body.producerEpoch),
            version: context.version >= 5 ? .two : .one)
        var commit = OffsetCommitRequest(body)
        if let denial = context.denial(of: .write, on: .transactionalID(body.transactionalId))
            ?? context.denial(of: .read, on: .group(body.groupId))
        {
            context.respond(TxnOffsetCommitResponse(.refusal(of: commit, denial.code)))
            return
        }
        try context.limits.check(body.topics) { (body.groupId, $0.partitions.count) }
        let (known, refused) = OffsetCommitHandler.split(commit, hasTopicIDs: context.version >= 6, context)
        commit.topics = known
        // The partitions that were refused already keep their own errors.
        let failure = { [commit] (error: ErrorCode) in
            TxnOffsetCommitResponse(refused.adding(.refusal(of: commit, error)))
        }
        guard !known.isEmpty, !body.groupId.isEmpty else {
            context.respond(failure(.invalidGroupId))
            return
        }
        if transactions.isStale(claim, purpose: .offsets, on: context.session) {
            context.respondStale(failure(.coordinatorNotAvailable))
            return
        }
        let respond: (TxnOffsetCommitResponse) -> Void = context.respondLater()
        let version = context.version
        let bytes = context.request.body.count
        let owner = context.stateOwner
        transactions.appender.commit(commit, version: version, for: claim, owner: owner, bytes: bytes) { outcome in
            switch outcome {
            case .completed(let response): respond(TxnOffsetCommitResponse(refused.adding(response)))
            case .failed(.transactionAbortable) where version < 4: respond(failure(.invalidTxnState))
            case .failed(let error): respond(failure(error))
            }
        }
    }
}

extension OffsetCommitRequest {
    fileprivate init(_ body: TxnOffsetCommitRequest) {
        let topics = body.topics.map { topic in
            let partitions = topic.partitions.map { row in
                OffsetCommitRequestPartition(
                    partitionIndex: row.partitionIndex, committedOffset: row.committedOffset,
                    committedLeaderEpoch: row.committedLeaderEpoch, committedMetadata: row.committedMetadata)
            }
            return OffsetCommitRequestTopic(name: topic.name, topicId: topic.topicId, partitions: partitions)
        }
        self.init(
            groupId: body.groupId, generationIdOrMemberEpoch: body.generationId, memberId: body.memberId,
            groupInstanceId: body.groupInstanceId, topics: topics)
    }
}

extension TxnOffsetCommitResponse {
    fileprivate init(_ response: OffsetCommitResponse) {
        let topics = response.topics.map { topic in
            let partitions = topic.partitions.map { row in
                TxnOffsetCommitResponsePartition(partitionIndex: row.partitionIndex, errorCode: row.errorCode)
            }
            return TxnOffsetCommitResponseTopic(name: topic.name, topicId: topic.topicId, partitions: partitions)
        }
        self.init(topics: topics)
    }
}
