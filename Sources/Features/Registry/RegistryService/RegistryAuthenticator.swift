import Authorization
import BrokerCore
import Bytes
import Cryptography
import MartletConfiguration
import Metadata
import Runtime
import SASL
import SchemaRegistry
import TextFormats

/// The credentials and origin of an HTTP request.
struct RegistryCaller: Sendable {
    /// The value of the header `Authorization`.
    let authorization: String?
    let peer: SocketAddress
    let isSecure: Bool

    fileprivate var credentials: SaslCredentials? {
        guard let words = authorization?.split(separator: " "), words.count == 2 else { return nil }
        if words[0].lowercased() == "bearer" { return .bearer(token: String(words[1])) }
        guard words[0].lowercased() == "basic", let bytes = Base64.decode(String(words[1])),
            let colon = bytes.firstIndex(of: UInt8(ascii: ":"))
        else { return nil }
        return .plain(
            user: String(decoding: bytes[..<colon], as: UTF8.self),
            password: String(decoding: bytes[(colon + 1)...], as: UTF8.self))
    }

    fileprivate func audited(as principal: Principal) -> AuditedClient {
        AuditedClient(principal: principal, host: peer.hostText, listener: "registry")
    }
}

/// Logs the senders of requests in, gives the requests their rights, and audits them. Belongs to shard 0.
final class RegistryAuthenticator {
    /// Runs something on shard 0, from any thread.
    typealias Post = @Sendable (@escaping @Sendable (AccessManager) -> Void) -> Void

    /// For how long a password that was changed still works.
    private static let memory = Interval.seconds(10)
    private static let maximumRemembered = 4_096

    private let loop: EventLoop
    private let service: RegistryServer
    private let access: AccessManager
    private let logins: LoginManager
    private let post: Post
    private let needsTLS: Bool
    private let admitsAnonymous: Bool
    /// By the digest of the header.
    private var remembered: [[UInt8]: (login: Login, until: MonotonicTime)] = [:]

    init(
        _ loop: EventLoop, _ configuration: BrokerConfiguration, _ service: RegistryServer, _ access: AccessManager,
        _ logins: LoginManager, post: @escaping Post
    ) {
        (self.loop, self.service, self.access, self.logins, self.post) = (loop, service, access, logins, post)
        admitsAnonymous = configuration.admitsAnonymous
        needsTLS = configuration.settings.value(of: "martlet.sasl.plain.without.tls") != .boolean(true)
    }

    func serve(_ operation: RegistryOperation, of caller: RegistryCaller, then: @escaping (RegistryResponse) -> Void) {
        logIn(caller) { [self] outcome in
            switch outcome {
            case .failure(let error): then(RegistryResponse(error))
            case .success(let login):
                var operation = operation
                operation.rights = rights(of: login, caller)
                let changed = { [audit = access.audit] (change: String, isConfirmed: Bool) in
                    guard audit.isComplete else { return }
                    audit.write(
                        [.changed(change, request: "registry", [], isConfirmed: isConfirmed)],
                        by: caller.audited(as: login.principal))
                }
                service.serve(operation, changed: changed, then: then)
            }
        }
    }

    private func rights(of login: Login, _ caller: RegistryCaller) -> CallerRights? {
        guard let authorizer = access.authorizer else { return nil }
        let requester = Requester(
            login.principal, groups: login.groups, hosts: caller.peer.hostSpellings.map { Name($0) })
        return CallerRights(authorizer: authorizer, requester: requester, isObserved: access.isObserving) {
            [post] refusal in
            post { _ = $0.tolerates(refusal, of: caller.audited(as: login.principal)) }
        }
    }

    private func logIn(_ caller: RegistryCaller, then: @escaping (Result<Login, RegistryError>) -> Void) {
        if admitsAnonymous, access.authorizer == nil || caller.authorization == nil {
            return then(.success(.anonymous))
        }
        guard let header = caller.authorization, let credentials = caller.credentials, caller.isSecure || !needsTLS
        else {
            let reason = "a login is by Basic or Bearer, and needs HTTPS"
            auditFailure(of: caller, reason)
            return then(.failure(RegistryError(.unauthorized, "Unauthorized: \(reason).")))
        }
        let key = HashFunction.sha256.digest(of: Array(header.utf8))
        if let known = remembered[key], loop.now < known.until { return then(.success(known.login)) }
        logins.check(credentials, from: caller.peer.hostText) { [self] outcome in
            switch outcome {
            case nil: then(.failure(RegistryError(.timedOut, "The login cannot be checked now: try again.")))
            case .failure(let error):
                auditFailure(of: caller, "\(error)")
                loop.schedule(after: .milliseconds(logins.settings.refusalDelayMs)) {
                    then(
                        .failure(
                            RegistryError(.unauthorized, "Unauthorized: the password or the token is not accepted.")))
                }
            case .success(let identity):
                let login = Login(identity, credentials.mechanism)
                let leftMs = min((identity.expiryMs ?? .max) - loop.wallClockMs, Self.memory.milliseconds)
                if remembered.count >= Self.maximumRemembered { remembered = [:] }
                remembered[key] = (login, loop.now + .milliseconds(leftMs))
                access.audit.count(
                    .loggedIn(mechanism: credentials.mechanism.rawValue), by: caller.audited(as: login.principal))
                then(.success(login))
            }
        }
    }

    private func auditFailure(of caller: RegistryCaller, _ reason: String) {
        let credentials = caller.credentials
        let claimed =
            if case .plain(let user, _) = credentials { Principal.user(user.clippedForAudit) } else {
                Principal.anonymous
            }
        access.audit.count(
            .loginFailed(mechanism: credentials?.mechanism.rawValue ?? "HTTP", reason: reason),
            by: caller.audited(as: claimed))
    }
}

/// The ACLs of one moment, as they apply to one request.
private struct CallerRights: RegistryRights {
    let authorizer: Authorizer
    let requester: Requester
    let isObserved: Bool
    let audit: @Sendable (Refusal) -> Void

    func may(_ action: RegistryAction, _ resource: RegistryResource) -> Bool {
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
