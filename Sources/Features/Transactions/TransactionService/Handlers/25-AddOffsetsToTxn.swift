import Authorization
import BrokerCore
import Bytes
import Controller
import Coordination
import KafkaMessages
import KafkaProtocol
import Metadata
import TransactionCoordinator

/// AddOffsetsToTxn, versions 0 to 4: adds the partition in which a group's offsets are stored. Version 2 added the error
/// PRODUCER_FENCED; 3 flexible encoding; 4 the error TRANSACTION_ABORTABLE.
enum AddOffsetsToTxnHandler {
    static func handle(_ context: RequestContext, _ transactions: TransactionManager) throws {
        let body = try context.decode(AddOffsetsToTxnRequest.self)
        if let denial = context.denial(.write, .transactionalID(body.transactionalId))
            ?? context.denial(.read, .group(body.groupId))
        {
            return context.respond(response(.refused(denial.code)))
        }
        let topic = CoordinatorTopic.groups
        guard let index = topic.locate(body.groupId, in: context.topics)?.partition else {
            context.shard.controllerChannel.create(topic.name)
            return context.respond(response(.refused(.coordinatorLoadInProgress)))
        }
        let producer = ProducerIDAndEpoch(id: body.producerId, epoch: body.producerEpoch)
        let command = TransactionCommand(
            Name(body.transactionalId), .add(PartitionSet([(topic.name, [index])]), producer))
        context.respond(via: transactions, command, from: producer, knowsFencedFrom: 2, response: response)
    }

    private static func response(_ reply: TransactionReply) -> AddOffsetsToTxnResponse {
        var response = AddOffsetsToTxnResponse()
        // The coordinator's shard may learn of the new topic a moment after this one.
        response.errorCode =
            reply.error == .unknownTopicOrPartition ? .coordinatorLoadInProgress : reply.error
        return response
    }
}
