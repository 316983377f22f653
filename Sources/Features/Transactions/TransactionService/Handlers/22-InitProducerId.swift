import MartletAuthorization
import MartletBrokerCore
import MartletBytes
import MartletController
import MartletCoordination
import MartletKafkaProtocol
import MartletMetadata
import MartletRuntime
import MartletTransactionCoordinator

/// InitProducerId, versions 0 to 5. Version 2 added flexible encoding; 3 the producer's present ID and epoch (KIP-360);
/// 4 the error PRODUCER_FENCED; 5 the error TRANSACTION_ABORTABLE.
enum InitProducerIdHandler {
    static func handle(_ context: RequestContext, transactions: TransactionCoordinatorService) throws {
        let body = try context.decode(InitProducerIdRequest.self)
        guard let id = body.transactionalId else {
            handleIdempotent(context)
            return
        }
        if let denial = context.denial(of: .write, on: .transactionalID(id)) {
            context.session.report(RefusedWrite(topic: nil, error: denial.code))
            context.respond(response(.refused(denial.code)))
            return
        }
        let hasProducerID = body.producerId != -1
        let hasEpoch = body.producerEpoch != -1
        guard hasProducerID == hasEpoch else {
            context.respond(response(.refused(.invalidRequest)))
            return
        }
        let expected = hasProducerID ? ProducerIDAndEpoch(id: body.producerId, epoch: body.producerEpoch) : nil
        let client = TransactionClient(id: context.request.clientID, host: context.session.connection.peer.hostText)
        let command = TransactionCommand(
            Name(id), .initialize(expected: expected, timeoutMs: body.transactionTimeoutMs, client))
        context.respond(via: transactions, command: command, from: nil, knowsFencedFrom: 4, response: response)
    }

    /// Gives a new id to a producer without transactions, which needs no coordinator.
    private static func handleIdempotent(_ context: RequestContext) {
        guard context.access.mayWriteAnyTopic || context.may(.idempotentWrite, on: .cluster) else {
            context.session.report(RefusedWrite(topic: nil, error: .clusterAuthorizationFailed))
            context.respond(response(.refused(.clusterAuthorizationFailed)))
            return
        }
        let respond: (InitProducerIdResponse) -> Void = context.respondLater()
        context.shard.controllerChannel.nextProducerID { id in
            guard let id else {
                respond(response(.refused(.coordinatorNotAvailable)))
                return
            }
            let producer = ProducerIDAndEpoch(id: id, epoch: 0)
            respond(response(.accepted(producer)))
        }
    }

    private static func response(_ reply: TransactionReply) -> InitProducerIdResponse {
        InitProducerIdResponse(
            errorCode: reply.error, producerId: reply.producer.id, producerEpoch: reply.producer.epoch)
    }
}
