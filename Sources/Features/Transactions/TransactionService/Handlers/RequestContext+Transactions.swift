import MartletBrokerCore
import MartletBytes
import MartletCoordination
import MartletKafkaProtocol
import MartletTransactionCoordinator

extension RequestContext {
    /// Submits a command to a transaction's coordinator, and responds with its result.
    ///
    /// - Parameters:
    ///   - sender: the producer, for a request of transaction version 1, whose connection must not be stale.
    ///   - fencedVersion: the first version of the API whose clients know PRODUCER_FENCED.
    func respond<Response: KafkaResponse>(
        via transactions: TransactionCoordinatorService, command: TransactionCommand, from sender: ProducerIDAndEpoch?,
        knowsFencedFrom fencedVersion: Int16,
        response: @escaping (TransactionReply) -> Response
    ) {
        if let sender {
            let claim = TransactionClaim(id: command.id, producer: sender, version: .one)
            if transactions.isStale(claim, purpose: .coordinator, on: session) {
                respondStale(response(.refused(.coordinatorNotAvailable)))
                return
            }
        }
        let respond: (Response) -> Void = respondLater()
        let knowsProducerFenced = version >= fencedVersion
        var command = command
        command.owner = stateOwner
        transactions.host.call(command) { reply in
            if reply.error == .producerFenced, !knowsProducerFenced {
                respond(response(.refused(.invalidProducerEpoch)))
            } else {
                respond(response(reply))
            }
        }
    }

    /// Responds to a request that `TransactionCoordinatorService.isStale` has refused, and closes its connection.
    func respondStale(_ response: some KafkaResponse) {
        respond(response)
        session.close("the producer has a newer connection")
    }
}
