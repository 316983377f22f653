import MartletAdminCore
import MartletAuthorization
import MartletBrokerCore
import MartletBytes
import MartletConfiguration
import MartletController
import MartletCryptography
import MartletHTTPServer
import MartletKafkaProtocol
import MartletMetadata
import MartletRegistryService
import MartletRuntime
import MartletSASL
import MartletSchemaRegistry

/// Admits the requests of the HTTP API on shard 0, and hands them to worker threads, which start at their first use.
///
/// The other shards only serve Impersonate. The module's README lists all checks of a request in their order.
package final class ConsoleAPIService: ShardService {
    private typealias Worker = Mailbox<ConsoleWorker.Job>

    /// A Kafka connection pauses for at most this long. A user who is further over its quota gets no costly work done.
    private static let longestThrottleMs: Int64 = 1_000

    unowned let shard: ShardContext
    private let peers: Peers<ConsoleAPIService>
    private lazy var policy = HTTPLoginPolicy(shard.view.configurationAtStart, for: .console)
    private lazy var listeners = InterBrokerListeners(shard.view.configurationAtStart).names
    /// Set from the broker's start until it stops.
    private var authenticator: ConsoleAuthenticator?
    private var connectionLimit = 0
    private var workers: [ConsoleWorker.Role: Worker] = [:]
    private var cachedSigner: (secret: [UInt8], signer: TokenSigner)?

    package init(shard: ShardContext, shared _: Void, peers: Peers<ConsoleAPIService>) {
        self.shard = shard
        self.peers = peers
    }

    package var apis: [ServedApi] { [ServedApi(.impersonate, self, ImpersonateHandler.handle)] }

    package func brokerStarted(logins: LoginManager) {
        let checker = HTTPAuthenticator(
            loop: shard.loop, logins: logins, audit: shard.environment.access.audit, listener: Access.httpListener)
        let settings = policy.isSecured ? logins.settings.singleSignOn : nil
        let singleSignOn = settings.map { SingleSignOn($0, checker: checker, loop: shard.loop) }
        let logouts = LogoutManager(view: shard.view, loop: shard.loop, controllerChannel: shard.controllerChannel)
        let keys = SessionKeyManager(view: shard.view, loop: shard.loop, controllerChannel: shard.controllerChannel)
        authenticator = ConsoleAuthenticator(
            policy: policy, checker: checker, singleSignOn: singleSignOn, logouts: logouts, sessionKeys: keys,
            view: shard.view, loop: shard.loop)
    }

    /// Starts to take requests from the HTTP thread. Called once, on shard 0.
    package func serve(_ http: ConsoleHTTP) {
        connectionLimit = http.connectionLimit
        if policy.isSecured { authenticator?.sessionKeys.start() }
        http.open(peers.sender(0))
    }

    package func metadataChanged(_: ClusterDelta) { authenticator?.sessionKeys.storeIfMissing() }

    package func stop() { authenticator = nil }

    var clusterLabel: ClusterLabel { ClusterLabel(shard.view) }

    /// The signer of this cluster's tokens; nil until a secured cluster has its secret.
    var signer: TokenSigner? {
        if let stored = shard.view.image.accounts.secret {
            // A configured key is mixed in, so that a change of it ends all sessions.
            let configuredKey = shard.view.configurationAtStart.sasl.delegationTokens.secretKey ?? []
            return signer(for: stored, configuredKey: configuredKey)
        }
        guard !policy.isSecured else { return nil }
        // An open cluster has nothing to protect. It needs no secret, so its console works while the metadata cannot
        // change.
        return signer(for: Array(shard.view.clusterID.utf8), configuredKey: [])
    }

    private func signer(for secret: [UInt8], configuredKey: [UInt8]) -> TokenSigner {
        if let cachedSigner, cachedSigner.secret == secret { return cachedSigner.signer }
        let signer = TokenSigner(secret: secret + configuredKey)
        cachedSigner = (secret, signer)
        return signer
    }

    // MARK: Admission

    /// Passes a new request to its worker, or refuses it.
    func receive(_ request: APIRequest, responder: HTTPResponder) {
        admit(request) { [self] outcome in
            do {
                let caller = try outcome.get()
                if request.endpoint.kind.usesSchemas { try checkRequestQuota(of: caller) }
                let worker = try worker(for: ConsoleWorker.Role(request.endpoint.kind))
                worker.post(ConsoleWorker.Job(request: request, responder: responder, caller: caller))
            } catch {
                responder.respond(refusal(of: request, for: Problem(error)))
            }
        }
    }

    private func refusal(of request: APIRequest, for problem: Problem) -> HTTPResponse {
        var response = problem.response
        // A browser would keep sending the cookie of an ended session, and be refused even where no login is needed.
        let cookie = SessionCookie(of: request.http, clusterID: shard.view.clusterID)
        if response.status == .unauthorized, request.credentials == nil, cookie.token != nil {
            cookie.set(nil, in: &response)
        }
        return response
    }

    /// Does `checkAccess`, and adds the current schemas if the endpoint uses them.
    func admit(_ request: APIRequest, completion: @escaping (Result<Caller, Problem>) -> Void) {
        checkAccess(of: request) { [self] outcome in
            guard request.endpoint.kind.usesSchemas, case .success(let caller) = outcome else {
                return completion(outcome)
            }
            addSchemas(to: caller) { completion(.success($0)) }
        }
    }

    /// Sets `Caller.registry` to the current schemas.
    func addSchemas(to caller: Caller, completion: @escaping (Caller) -> Void) {
        shard.service(SchemaRegistryService.self).view(for: caller.requester, caller.audited) { registry in
            var caller = caller
            caller.registry = registry
            completion(caller)
        }
    }

    /// Returns the authenticator, unless this broker cannot check logins now.
    func currentAuthenticator() throws(Problem) -> ConsoleAuthenticator {
        let phase = shard.view.context.status.phase
        guard let authenticator, phase == .running else {
            throw Problem(.serviceUnavailable, detail: "the broker is \(phase.name)")
        }
        // A broker with stale metadata must not vouch for anybody:
        // 1. This broker loses etcd.
        // 2. The other brokers delete a user.
        // 3. This one still accepts the password, and the others trust its connections in that user's name.
        guard shard.connections?.admits == true else {
            throw Problem(.serviceUnavailable, detail: "this broker has lost etcd: use another one")
        }
        return authenticator
    }

    /// Checks the login, and the permission for the topic of the path. A request that waits or streams repeats that.
    func checkAccess(of request: APIRequest, completion: @escaping (Result<Caller, Problem>) -> Void) {
        let authenticator: ConsoleAuthenticator
        do throws(Problem) {
            authenticator = try currentAuthenticator()
        } catch {
            return completion(.failure(error))
        }
        authenticator.identify(request, signer: signer) { [self] outcome in
            switch outcome {
            case .failure(let problem): completion(.failure(problem))
            case .success(let identity):
                // This comes after the login, so that a stranger cannot make the controller write.
                prepareKeys(opensSession: request.endpoint.kind == .login) { [self] in
                    let key = authenticator.sessionKeys.key
                    let caller = Result { () throws(Problem) in try authorize(request, as: identity, sessionKey: key) }
                    completion(caller)
                }
            }
        }
    }

    /// Ends a session on all brokers. `completion` gets false if the others have not been told yet.
    func logOut(_ session: ConsoleSession, of user: Principal, completion: @escaping (Bool) -> Void) {
        guard let authenticator else { return completion(false) }
        authenticator.logouts.end(session, of: user, completion: completion)
    }

    /// Waits for the keys with which a request's tokens are signed.
    func prepareKeys(opensSession: Bool, completion: @escaping () -> Void) {
        guard opensSession, let keys = authenticator?.sessionKeys else {
            return createSecretIfMissing(completion: completion)
        }
        createSecretIfMissing { keys.awaitAttempt(completion: completion) }
    }

    /// Has the controller create the secret. If that fails, `signer` is still nil at the completion.
    private func createSecretIfMissing(completion: @escaping () -> Void) {
        guard signer == nil else { return completion() }
        shard.controllerChannel.decide { controller, random in
            controller.createSecret(using: &random)
        } completion: { (_: Void?) in
            completion()
        }
    }

    private func authorize(_ request: APIRequest, as identity: HTTPAuthenticator.Accepted, sessionKey: SigningKey)
        throws(Problem) -> Caller
    {
        let access = shard.environment.access
        let image = shard.view.image
        guard let signer, let thisBroker = image.brokers[shard.view.nodeID],
            let endpoint = listeners.compactMap(thisBroker.endpoint).first
        else {
            throw Problem.metadataUnavailable
        }
        let caller = Caller(
            identity: identity, peer: request.peer, signer: signer, sessionKey: sessionKey, image: image,
            endpoint: endpoint,
            authorizer: access.authorizer, isEnforced: !access.isObserving, checkedAt: shard.loop.now)
        if let permission = request.endpoint.kind.topicPermission {
            let topic = Resource.topic(request.http.parameters["topic"] ?? "")
            try caller.require(permission, on: topic) { refusal in audit(refusal, of: caller) }
        }
        return caller
    }

    private func checkRequestQuota(of caller: Caller) throws(Problem) {
        // Recording no time only reads the current throttle.
        let throttleMs = shard.environment.quotas.record(
            .zero, of: caller.login.principal, clientID: ClientSummary.consoleID)
        if throttleMs > Self.longestThrottleMs {
            throw Problem(.tooManyRequests, detail: "the quota request_percentage is used up")
        }
    }

    // MARK: Workers

    /// Counts the time in which a worker thread has worked for users against their quotas.
    func charge(_ times: [Principal: Interval]) {
        for (user, time) in times { shard.environment.quotas.record(time, of: user, clientID: ClientSummary.consoleID) }
    }

    /// Completes an encoding on the threads that check produced batches. Other users get their turns between its steps.
    func complete(
        _ encoding: RecordEncoding, until deadline: MonotonicTime,
        completion: @escaping (Result<RecordEncoding, Problem>) -> Void
    ) {
        let principal = encoding.caller.login.principal
        let user = BatchWorkers.User(principal, clientID: encoding.caller.peer.hostText)
        let quota = shard.environment.quotas.requestQuota(of: principal, clientID: ClientSummary.consoleID)
        let timeLeft = max(deadline - shard.loop.now, .zero)
        let step = { @Sendable in encoding.afterNextStep() }
        // No bytes are declared, because the HTTP server already counts the memory of the body.
        _ = shard.batches.workers.run(step, bytes: 0, for: user, quota: quota, within: timeLeft) { [self] outcome in
            guard let outcome else {
                let reason = "the records take too long to encode, or a quota is used up; nothing was written"
                return completion(.failure(Problem(.tooManyRequests, detail: reason)))
            }
            guard case .success(let advanced) = outcome, !advanced.isComplete else { return completion(outcome) }
            complete(advanced, until: deadline, completion: completion)
        }
    }

    /// Runs work with schemas on the registry's threads, and counts its time against the caller's quota.
    func runOnRegistryThread<Value: Sendable>(
        for caller: Caller, completion: @escaping (Result<Value, Problem>) -> Void,
        work: @escaping @Sendable () throws -> Value
    ) {
        let job = { @Sendable () -> Result<Value, Problem> in Result { try work() }.mapError { Problem($0) } }
        shard.service(SchemaRegistryService.self).workers.run(
            on: shard.loop, job: job, charge: charging(caller), completion: completion)
    }

    /// Has the registry serve a request of the caller, and counts the time of its decision against the caller's quota.
    func serve(_ operation: RegistryOperation, for caller: Caller, completion: @escaping (RegistryResponse) -> Void) {
        let user = RegistryUser(requester: caller.requester, client: caller.audited)
        shard.service(SchemaRegistryService.self).serve(
            operation, as: user, charge: charging(caller), completion: completion)
    }

    private func charging(_ caller: Caller) -> RegistryServer.Charge {
        { [self] time in charge([caller.login.principal: time]) }
    }

    /// Writes a refusal of `Caller.require` to the audit log.
    func audit(_ refusal: Refusal, of caller: Caller) {
        _ = shard.environment.access.tolerates(refusal, of: caller.audited)
    }

    /// Serves the other end of a worker's connection to this broker.
    func accept(_ connection: ConnectionHandoff, of user: Login, on listener: String) {
        guard authenticator != nil else { return }
        var info = ListenerInfo(name: listener, securityProtocol: .plaintext)
        info.user = user
        shard.connections?.acceptor.accept(connection, on: info)
    }

    private func worker(for role: ConsoleWorker.Role) throws -> Worker {
        if let running = workers[role] { return running }
        let (handle, mailbox) = try ConsoleWorker.start(
            role, context: shard.view.context, jumpDetector: shard.loop.jumpDetector, connectionLimit: connectionLimit,
            manager: peers.sender(0))
        shard.loop.onEnd {
            handle.stop()
            handle.join()
        }
        workers[role] = mailbox
        return mailbox
    }
}
