import MartletKafkaConnections
import MartletQuotas
import MartletRuntime

/// What the connection knows of the client that has sent the request.
extension RequestContext {
    /// The name and the version of the client's library, with a space between them; nil if it has not sent them.
    package var clientSoftware: String? { session.usage.software?.description }

    package var clientHost: String { access.host }

    package var clientPort: UInt16 { access.peer.port }

    /// The user against whose budgets the state counts that the request causes.
    package var stateOwner: StateOwner { session.identity.login.stateOwner }

    /// The client's quota of request time; nil if it has none.
    package var requestQuota: ClientQuota? { session.usage.meter?.limits.request }
}
