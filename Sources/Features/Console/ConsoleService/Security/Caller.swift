import MartletAuthorization
import MartletBrokerCore
import MartletCryptography
import MartletHTTPServer
import MartletMetadata
import MartletRegistryService
import MartletRuntime
import MartletSchemaClient
import MartletSchemaRegistry
import MartletTextFormats

/// The user behind a request, and what shard 0 knew when it let the request in.
struct Caller: Sendable {
    let identity: HTTPAuthenticator.Accepted
    let peer: SocketAddress
    let signer: TokenSigner
    let sessionKey: SigningKey
    /// The cluster's metadata. It is not filtered by permissions, so only the addresses of brokers may go into a
    /// response.
    let image: ClusterImage
    /// This broker's listener for other brokers.
    let endpoint: BrokerEndpoint
    let authorizer: Authorizer?
    /// False while the authorizer only observes.
    let isEnforced: Bool
    /// When the login and the permission were checked.
    let checkedAt: MonotonicTime
    /// The schemas as this user may see them; nil unless the endpoint uses schemas.
    var registry: RegistryView?

    var login: Login { identity.login }
    var requester: Requester { login.requester(at: peer) }
    var audited: AuditedClient {
        AuditedClient(principal: login.principal, host: peer.hostText, listener: Access.httpListener)
    }

    /// The authorizer, unless this user may do everything.
    var restrictingAuthorizer: Authorizer? {
        guard isEnforced, let authorizer, !authorizer.isSuperUser(requester) else { return nil }
        return authorizer
    }

    /// Refuses early what a broker would refuse later, so that no work is done for a user without the permission.
    ///
    /// - Parameter audit: records the refusal, which no broker's handler gets to see.
    func require(_ operation: AclOperation, on resource: Resource, audit: (Refusal) -> Void) throws(Problem) {
        guard let authorizer = restrictingAuthorizer else { return }
        let ruling = authorizer.decide(requester, operation, resource)
        if ruling.isAllowed { return }
        audit(Refusal(request: "HTTP", operation: operation, resource: resource, ruling: ruling))
        throw .denied(operation, on: resource, to: self)
    }

    /// Whether a list may include something that the user has not asked for by name. Nothing is audited.
    func may(_ operation: AclOperation, on resource: Resource) -> Bool {
        guard let authorizer = restrictingAuthorizer else { return true }
        return authorizer.decide(requester, operation, resource).isAllowed
    }

    /// A client that reads from `registry`, without I/O. It finds no schema while the registry is unavailable.
    var schemas: RegistryClient {
        guard let registry else { preconditionFailure("the kind of an endpoint says whether it uses schemas") }
        return RegistryClient { method, path, query, body in
            let request = RegistryRequest(
                method: method, segments: path, query: query.map { ($0, $1) }, body: body?.serialized ?? [])
            let response = registry.serve(request)
            return (Int(response.status), try JSON(response.body))
        }
    }

    /// Returns `schemas` for a request that must not mistake an unavailable registry for an empty one.
    func availableSchemas() throws -> RegistryClient {
        guard registry?.isAvailable == true else {
            throw Problem(.serviceUnavailable, detail: "the topic _schemas cannot be read now")
        }
        return schemas
    }
}

extension Problem {
    static func denied(_ operation: AclOperation, on resource: Resource, to caller: Caller) -> Problem {
        Problem(
            .forbidden, detail: "\(caller.login.principal) may not \(operation.name) \(resource)",
            code: resource.refusal)
    }
}
