import MartletAuthorization
import MartletBrokerCore
import MartletBytes
import MartletConfiguration
import MartletMetadata
import MartletRegistryProtocol
import MartletRuntime
import MartletSASL
import MartletSchemaRegistry

/// The credentials and origin of an HTTP request.
struct RegistryCaller: Sendable {
    /// The value of the header `Authorization`.
    let authorization: String?
    let peer: SocketAddress
    let isSecure: Bool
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
    private let needsTLS: Bool
    private let admitsAnonymous: Bool

    init(
        _ loop: EventLoop, _ configuration: BrokerConfiguration, _ service: RegistryServer, _ access: AccessManager,
        _ logins: LoginManager, isMetadataCurrent: @escaping () -> Bool, post: @escaping Post
    ) {
        self.service = service
        self.access = access
        self.post = post
        self.logins = HTTPAuthenticator(loop: loop, logins: logins, audit: access.audit, listener: "registry")
        self.isMetadataCurrent = isMetadataCurrent
        admitsAnonymous = configuration.admitsAnonymous
        needsTLS = !configuration.settings[.saslPlainWithoutTls]
    }

    func serve(
        _ operation: RegistryOperation, of caller: RegistryCaller, completion: @escaping (RegistryResponse) -> Void
    ) {
        let isSecured = !admitsAnonymous || access.authorizer != nil
        guard !isSecured || isMetadataCurrent() else {
            let reason = "This broker has lost etcd, and cannot check logins and permissions: use another one."
            return completion(RegistryResponse(RegistryError(.storeFailed, reason)))
        }
        logIn(caller) { [self] outcome in
            switch outcome {
            case .failure(let error): completion(RegistryResponse(error))
            case .success(let login):
                let user = RegistryUser(
                    requester: login.requester(at: caller.peer), client: logins.client(login.principal, at: caller.peer)
                )
                service.serve(operation, as: user, access: access, post: post, completion: completion)
            }
        }
    }

    private func logIn(_ caller: RegistryCaller, completion: @escaping (Result<Login, RegistryError>) -> Void) {
        if admitsAnonymous, access.authorizer == nil || caller.authorization == nil {
            return completion(.success(.anonymous))
        }
        let given = caller.authorization.flatMap(SaslCredentials.init(httpAuthorization:))
        guard let credentials = given, caller.isSecure || !needsTLS else {
            let reason = "a login is by Basic or Bearer, and needs HTTPS"
            logins.auditFailure(of: given, from: caller.peer, reason: reason)
            return completion(.failure(RegistryError(.unauthorized, "Unauthorized: \(reason).")))
        }
        logins.check(credentials, from: caller.peer) { outcome in
            switch outcome {
            case .unavailable:
                completion(.failure(RegistryError(.timedOut, "The login cannot be checked now: try again.")))
            case .refused:
                completion(
                    .failure(RegistryError(.unauthorized, "Unauthorized: the password or the token is not accepted.")))
            case .accepted(let accepted): completion(.success(accepted.login))
            }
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
