import MartletAuthorization
import MartletBrokerCore
import MartletBytes
import MartletController
import MartletCoordination
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletTransactionCoordinator

/// EndTxn, versions 0 to 5. Version 2 added the error PRODUCER_FENCED; 3 flexible encoding; 4 the error
/// TRANSACTION_ABORTABLE. Version 5 raises the epoch, and tells the producer of the next transaction (KIP-890).
///
/// The response leaves when the outcome is stored. The markers follow.
enum EndTxnHandler {
    static func handle(_ context: RequestContext, transactions: TransactionCoordinatorService) throws {
        let body = try context.decode(EndTxnRequest.self)
        if let denial = context.denial(of: .write, on: .transactionalID(body.transactionalId)) {
            context.respond(EndTxnResponse(errorCode: denial.code))
            return
        }
        let producer = ProducerIDAndEpoch(id: body.producerId, epoch: body.producerEpoch)
        let version = context.version >= 5 ? TransactionVersion.two : .one
        let command = TransactionCommand(Name(body.transactionalId), .end(isCommit: body.committed, producer, version))
        // With version 2 the epoch reveals a late request, so its connection need not be checked.
        let sender = version == .one ? producer : nil
        context.respond(via: transactions, command: command, from: sender, knowsFencedFrom: 2) { reply in
            guard version == .two else { return EndTxnResponse(errorCode: reply.error) }
            let next = reply.producer
            return EndTxnResponse(errorCode: reply.error, producerId: next.id, producerEpoch: next.epoch)
        }
    }
}
