import MartletAuthorization
import MartletBrokerCore
import MartletBytes
import MartletController
import MartletCoordination
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletTransactionCoordinator

/// AddOffsetsToTxn, versions 0 to 4: adds the partition in which a group's offsets are stored. Version 2 added the
/// error PRODUCER_FENCED; 3 flexible encoding; 4 the error TRANSACTION_ABORTABLE.
enum AddOffsetsToTxnHandler {
    static func handle(_ context: RequestContext, transactions: TransactionCoordinatorService) throws {
        let body = try context.decode(AddOffsetsToTxnRequest.self)
        if let denial = context.denial(of: .write, on: .transactionalID(body.transactionalId))
            ?? context.denial(of: .read, on: .group(body.groupId))
        {
            context.respond(response(.refused(denial.code)))
            return
        }
        let topic = CoordinatorTopic.groups
        guard let index = topic.locate(body.groupId, in: context.topics)?.partition else {
            context.shard.controllerChannel.create(topic.name)
            context.respond(response(.refused(.coordinatorLoadInProgress)))
            return
        }
        let producer = ProducerIDAndEpoch(id: body.producerId, epoch: body.producerEpoch)
        let partitions = PartitionSet([(topic.name, [index])])
        let command = TransactionCommand(Name(body.transactionalId), .add(partitions, producer))
        context.respond(via: transactions, command: command, from: producer, knowsFencedFrom: 2, response: response)
    }

    private static func response(_ reply: TransactionReply) -> AddOffsetsToTxnResponse {
        // The coordinator's shard may learn of the new topic a moment after this one.
        let error = reply.error == .unknownTopicOrPartition ? .coordinatorLoadInProgress : reply.error
        return AddOffsetsToTxnResponse(errorCode: error)
    }
}
