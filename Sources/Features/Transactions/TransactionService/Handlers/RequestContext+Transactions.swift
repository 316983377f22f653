import BrokerCore
import Bytes
import Coordination
import KafkaProtocol
import TransactionCoordinator

extension RequestContext {
    /// Submits a command to a transaction's coordinator, and responds with its result.
    ///
    /// - Parameters:
    ///   - sender: the producer, for a request of transaction version 1, whose connection must not be stale.
    ///   - fencedVersion: the first version of the API whose clients know PRODUCER_FENCED.
    func respond<Response: KafkaResponse>(
        via transactions: TransactionManager, _ command: TransactionCommand, from sender: ProducerIDAndEpoch?,
        knowsFencedFrom fencedVersion: Int16,
        response: @escaping (TransactionReply) -> Response
    ) {
        let claim = sender.map { TransactionClaim(id: command.id, producer: $0, version: .one) }
        if let claim, transactions.isStale(claim, .coordinator, on: session) {
            return respondStale(response(.refused(.coordinatorNotAvailable)))
        }
        let (respond, isOld) = (respondLater() as (Response) -> Void, version < fencedVersion)
        transactions.host.call(command) { reply in
            respond(response(isOld && reply.error == .producerFenced ? .refused(.invalidProducerEpoch) : reply))
        }
    }

    /// Responds to a request for which `TransactionManager.isStale`.
    func respondStale(_ response: some KafkaResponse) {
        respond(response)
        session.close("the producer has a newer connection")
    }
}
