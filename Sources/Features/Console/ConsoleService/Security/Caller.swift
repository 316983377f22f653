import Authorization
import BrokerCore
import HTTPServer
import Metadata
import RegistryService
import Runtime
import SchemaClient
import SchemaRegistry
import TextFormats

/// The user behind a request, and what shard 0 knew when it let the request in.
struct Caller: Sendable {
    let identity: HTTPAuthenticator.Accepted
    let peer: SocketAddress
    let signer: TokenSigner
    /// Not filtered by rights, so only the addresses of brokers go into a response.
    let image: ClusterImage
    /// This broker's listener for other brokers.
    let endpoint: BrokerEndpoint
    let authorizer: Authorizer?
    let isEnforced: Bool
    let checkedAt: MonotonicTime
    /// Only for the endpoints that use schemas.
    var registry: RegistryView?

    var login: Login { identity.login }
    var requester: Requester { login.requester(at: peer) }
    var audited: AuditedClient {
        AuditedClient(principal: login.principal, host: peer.hostText, listener: Access.httpListener)
    }

    /// Refuses early what a broker would refuse later.
    func require(_ operation: AclOperation, _ resource: Resource, audit: (Refusal) -> Void) throws(Problem) {
        guard isEnforced, let ruling = authorizer?.decide(requester, operation, resource), !ruling.isAllowed else {
            return
        }
        audit(Refusal(request: "HTTP", operation: operation, resource: resource, ruling: ruling))
        throw .denied(operation, resource, to: self)
    }

    /// Finds no schema while the registry is unavailable.
    var schemas: RegistryClient {
        guard let registry else { preconditionFailure("the kind of an endpoint says whether it uses schemas") }
        return RegistryClient { _, path, query, _ in
            let response = registry.get(path, query)
            return (Int(response.status), try JSON(response.body))
        }
    }

    func availableSchemas() throws -> RegistryClient {
        guard registry?.isAvailable == true else {
            throw Problem(.serviceUnavailable, "the topic _schemas cannot be read now")
        }
        return schemas
    }
}

extension Problem {
    static func denied(_ operation: AclOperation, _ resource: Resource, to caller: Caller) -> Problem {
        Problem(.forbidden, "\(caller.login.principal) may not \(operation.name) \(resource)", code: resource.refusal)
    }
}
