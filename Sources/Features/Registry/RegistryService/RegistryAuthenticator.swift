import MartletAuthorization
import MartletBrokerCore
import MartletBytes
import MartletHTTPServer
import MartletMetadata
import MartletRegistryProtocol
import MartletRuntime
import MartletSchemaRegistry

/// The sender of an HTTP request, who is not identified yet.
struct RegistryCaller: Sendable {
    let request: HTTPRequest
    let peer: SocketAddress
    /// Reserves memory for the response. If it returns false, the request has been refused.
    let reserveMemoryOrRefuse: @Sendable () -> Bool
}

/// Logs the senders of requests in, gives the requests their permissions, and audits them. Belongs to shard 0.
final class RegistryAuthenticator {
    /// Runs something on shard 0, from any thread.
    typealias Post = @Sendable (@escaping @Sendable (AccessManager) -> Void) -> Void

    private let service: RegistryServer
    private let access: AccessManager
    private let logins: HTTPAuthenticator
    private let post: Post
    private let isMetadataCurrent: () -> Bool
    private let policy: HTTPLoginPolicy

    init(
        _ loop: EventLoop, _ policy: HTTPLoginPolicy, _ service: RegistryServer, _ access: AccessManager,
        _ logins: LoginManager, isMetadataCurrent: @escaping () -> Bool, post: @escaping Post
    ) {
        self.service = service
        self.access = access
        self.post = post
        self.logins = HTTPAuthenticator(loop: loop, logins: logins, audit: access.audit, listener: "registry")
        self.isMetadataCurrent = isMetadataCurrent
        self.policy = policy
    }

    func serve(
        _ operation: RegistryOperation, of caller: RegistryCaller, completion: @escaping (RegistryResponse) -> Void
    ) {
        guard !policy.isSecured || isMetadataCurrent() else {
            let reason = "This broker has lost etcd, and cannot check logins and permissions: use another one."
            return completion(RegistryResponse(RegistryError(.storeFailed, reason)))
        }
        logins.identify(caller.request, from: caller.peer, under: policy) { [self] outcome in
            switch outcome {
            case .failure(let refusal): completion(RegistryResponse(RegistryError(refusing: refusal)))
            case .success(let identity):
                let isReserved = caller.reserveMemoryOrRefuse()
                guard isReserved else { return }
                let login = identity.login
                let user = RegistryUser(
                    requester: login.requester(at: caller.peer), client: logins.client(login.principal, at: caller.peer)
                )
                service.serve(operation, as: user, access: access, post: post, completion: completion)
            }
        }
    }
}

extension RegistryError {
    init(refusing refusal: HTTPRefusal) {
        if refusal.status == .unauthorized {
            self.init(.unauthorized, "Unauthorized: \(refusal.reason).")
        } else if refusal.status == .forbidden {
            self.init(.forbidden, "Forbidden: \(refusal.reason).")
        } else {
            self.init(.timedOut, "Try again: \(refusal.reason).")
        }
    }
}

/// The ACLs of one moment, as they apply to one request.
struct CallerPermissions: RegistryPermissions {
    private let authorizer: Authorizer
    private let requester: Requester
    private let isObserved: Bool
    private let audit: @Sendable (Refusal) -> Void

    /// nil without an authorizer.
    init?(
        _ requester: Requester, _ client: AuditedClient, _ access: AccessManager,
        post: @escaping RegistryAuthenticator.Post
    ) {
        guard let authorizer = access.authorizer else { return nil }
        self.authorizer = authorizer
        self.requester = requester
        isObserved = access.isObserving
        audit = { refusal in post { _ = $0.tolerates(refusal, of: client) } }
    }

    func may(_ action: RegistryAction, on resource: RegistryResource) -> Bool {
        guard let refusal = refusal(action, resource) else { return true }
        audit(refusal)
        return isObserved
    }

    func sees(_ resource: RegistryResource) -> Bool { isObserved || refusal(.read, resource) == nil }

    private func refusal(_ action: RegistryAction, _ target: RegistryResource) -> Refusal? {
        let resource: Resource =
            switch target {
            case .subject(let name): .subject(name)
            case .cluster: .cluster
            }
        let operation: AclOperation =
            switch action {
            case .read: resource == .cluster ? .describeConfigs : .read
            case .register: .write
            case .delete: .delete
            case .configure: .alterConfigs
            }
        let ruling = authorizer.decide(requester, operation, resource)
        if ruling.isAllowed { return nil }
        return Refusal(
            request: "registry", operation: operation, resource: resource.topicOfSubject ?? resource, ruling: ruling)
    }
}
