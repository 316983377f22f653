import Authorization
import BrokerCore
import Bytes
import Controller
import Coordination
import GroupService
import KafkaMessages
import KafkaProtocol
import Metadata
import TransactionCoordinator

/// TxnOffsetCommit, versions 0 to 5. Version 2 added leader epochs; 3 flexible encoding and the member on whose behalf
/// the producer commits (KIP-447); 4 the error TRANSACTION_ABORTABLE. Version 5 needs no AddOffsetsToTxn (KIP-890).
enum TxnOffsetCommitHandler {
    static func handle(_ context: RequestContext, _ transactions: TransactionManager) throws {
        let body = try context.decode(TxnOffsetCommitRequest.self, maximumElements: context.limits.partitions)
        let claim = TransactionClaim(
            id: Name(body.transactionalId),
            producer: ProducerIDAndEpoch(id: body.producerId, epoch: body.producerEpoch),
            version: context.version >= 5 ? .two : .one)
        var commit = OffsetCommitRequest(body)
        if let denial = context.denial(.write, .transactionalID(body.transactionalId))
            ?? context.denial(.read, .group(body.groupId))
        {
            return context.respond(TxnOffsetCommitResponse(.refusal(of: commit, denial.code)))
        }
        try context.limits.check(body.topics) { (body.groupId, $0.partitions.count) }
        let (known, refused) = OffsetCommitHandler.split(commit, context)
        commit.topics = known
        let failure = { [commit] in TxnOffsetCommitResponse(refused.adding(.refusal(of: commit, $0))) }
        guard !known.isEmpty, !body.groupId.isEmpty else { return context.respond(failure(.invalidGroupId)) }
        if transactions.isStale(claim, .offsets, on: context.session) {
            return context.respondStale(failure(.coordinatorNotAvailable))
        }
        let (respond, version) = (context.respondLater() as (TxnOffsetCommitResponse) -> Void, context.version)
        transactions.appender.commit(commit, claim, bytes: context.request.body.count) { outcome in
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
        self.init()
        (groupId, generationIdOrMemberEpoch) = (body.groupId, body.generationId)
        (memberId, groupInstanceId) = (body.memberId, body.groupInstanceId)
        topics = body.topics.map { topic in
            var row = OffsetCommitRequestTopic()
            row.name = topic.name
            row.partitions = topic.partitions.map { partition in
                var row = OffsetCommitRequestPartition()
                (row.partitionIndex, row.committedOffset) = (partition.partitionIndex, partition.committedOffset)
                row.committedLeaderEpoch = partition.committedLeaderEpoch
                row.committedMetadata = partition.committedMetadata
                return row
            }
            return row
        }
    }
}

extension TxnOffsetCommitResponse {
    fileprivate init(_ response: OffsetCommitResponse) {
        self.init()
        topics = response.topics.map { topic in
            var row = TxnOffsetCommitResponseTopic()
            row.name = topic.name
            row.partitions = topic.partitions.map { partition in
                var row = TxnOffsetCommitResponsePartition()
                (row.partitionIndex, row.errorCode) = (partition.partitionIndex, partition.errorCode)
                return row
            }
            return row
        }
    }
}
