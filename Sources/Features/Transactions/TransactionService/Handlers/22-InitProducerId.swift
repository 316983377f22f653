import Authorization
import BrokerCore
import Bytes
import Controller
import Coordination
import KafkaProtocol
import Metadata
import Runtime
import TransactionCoordinator

/// InitProducerId, versions 0 to 5. Version 2 added flexible encoding; 3 the producer's present ID and epoch (KIP-360);
/// 4 the error PRODUCER_FENCED; 5 the error TRANSACTION_ABORTABLE.
enum InitProducerIdHandler {
    static func handle(_ context: RequestContext, _ transactions: TransactionManager) throws {
        let body = try context.decode(InitProducerIdRequest.self)
        guard let id = body.transactionalId else { return handleIdempotent(context) }
        if let denial = context.denial(.write, .transactionalID(id)) {
            return context.respond(response(.refused(denial.code)))
        }
        guard (body.producerId == -1) == (body.producerEpoch == -1) else {
            return context.respond(response(.refused(.invalidRequest)))
        }
        let action = TransactionCommand.Action.initialize(
            expected: body.producerId == -1 ? nil : ProducerIDAndEpoch(id: body.producerId, epoch: body.producerEpoch),
            timeoutMs: body.transactionTimeoutMs,
            TransactionClient(id: context.request.clientID, host: context.session.connection.peer.hostText))
        context.respond(
            via: transactions, TransactionCommand(Name(id), action), from: nil, knowsFencedFrom: 4, response: response)
    }

    private static func handleIdempotent(_ context: RequestContext) {
        guard context.access.mayWriteAnyTopic || context.may(.idempotentWrite, .cluster) else {
            return context.respond(response(.refused(.clusterAuthorizationFailed)))
        }
        let respond: (InitProducerIdResponse) -> Void = context.respondLater()
        context.shard.controllerChannel.nextProducerID { id in
            respond(
                response(
                    id.map { .accepted(ProducerIDAndEpoch(id: $0, epoch: 0)) } ?? .refused(.coordinatorNotAvailable)))
        }
    }

    private static func response(_ reply: TransactionReply) -> InitProducerIdResponse {
        var response = InitProducerIdResponse()
        response.errorCode = reply.error
        (response.producerId, response.producerEpoch) = (reply.producer.id, reply.producer.epoch)
        return response
    }
}
