import MartletAuthorization
import MartletBrokerCore
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletTransactionService

/// ResolveTransactions, version 0: Martlet's own API, by which a recovering leader asks how its open transactions end.
enum ResolveTransactionsHandler {
    static func handle(_ context: RequestContext, service: RemoteStorageService) throws {
        if let denial = context.denial(of: .clusterAction, on: .cluster) {
            return context.respond(ResolveTransactionsResponse(denial))
        }
        let request = try context.decode(ResolveTransactionsRequest.self)
        service.transactions.coordinators.resolve(request.openTransactions, completion: context.respondLater())
    }
}
