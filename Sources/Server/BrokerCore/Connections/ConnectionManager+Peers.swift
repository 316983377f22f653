import MartletAuthorization
import MartletBytes
import MartletKafkaConnections
import MartletMetadata

/// Finds out by its first requests whose a connection is.
extension ConnectionManager {
    /// - Parameter rest: stands after the header fields that all versions have.
    /// - Returns: false if the request must not be served, because the connection is refused.
    func identifyPeer(of session: ClientSession, by head: RequestHead, rest: ByteCursor, isLoggedIn: Bool) -> Bool {
        guard isLoggedIn else {
            guard case .candidate = session.seat, head.clientID != InternalClientID.login else { return true }
            acceptor.refuseCandidate(session)
            return false
        }
        let kind = kind(of: session, by: head, rest: rest)
        if case .candidate = session.seat {
            let stays = acceptor.decideOnCandidate(session, kind: kind)
            guard stays else { return false }
        }
        session.peerKind = kind
        return true
    }

    /// Any client can use any client id. So it also needs the permission, and a broker needs its proof.
    private func kind(of session: ClientSession, by head: RequestHead, rest: ByteCursor) -> PeerKind {
        let access = session.identity.access
        if head.clientID == InternalClientID.administration {
            return access.sees(.describe, on: .cluster) ? .administrator : .client
        }
        guard InternalClientID.isOfBroker(head.clientID), acceptor.isUsedByBrokers(session.identity.listener),
            access.sees(.clusterAction, on: .cluster)
        else { return .client }
        guard view.image.formatLevel.hasBrokerProofs else { return .broker }
        return BrokerProof.isGiven(in: head, rest: rest, for: view.incarnationID) ? .broker : .client
    }
}
