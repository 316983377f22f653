import Admin
import Authorization
import BrokerCore
import Bytes
import Controller
import HTTPServer
import KafkaProtocol
import MartletConfiguration
import Metadata
import RegistryService
import Runtime
import SASL

/// Lets the requests of the HTTP API in, and hands them to worker threads, which it starts at their first use. That is done on
/// shard 0. Every shard serves Impersonate.
package final class ConsoleManager: ShardService {
    private typealias Worker = Mailbox<ConsoleWorker.Job>

    /// A Kafka connection pauses for at most this long. A user who is further over its quota gets no costly work done.
    private static let longestThrottleMs: Int64 = 1_000

    private unowned let shard: ShardContext
    private let peers: Peers<ConsoleManager>
    private lazy var policy = RequestPolicy(shard.view.context.configuration)
    private lazy var listeners = InterBrokerListeners(shard.view.context.configuration).names
    private var authenticator: ConsoleAuthenticator?
    private var connectionLimit = 0
    private var workers: [ConsoleWorker.Role: Worker] = [:]
    private var key: (secret: [UInt8], signer: TokenSigner)?

    package init(_ shard: ShardContext, _: Void, _ peers: Peers<ConsoleManager>) {
        (self.shard, self.peers) = (shard, peers)
    }

    package var apis: [ServedApi] { [ServedApi(.impersonate, self, ImpersonateHandler.handle)] }

    package func brokerStarted(logins: LoginManager) {
        let checker = HTTPAuthenticator(
            shard.loop, logins, shard.environment.access.audit, listener: Access.httpListener)
        authenticator = ConsoleAuthenticator(policy: policy, checker: checker, view: shard.view, loop: shard.loop)
    }

    /// Called once, on shard 0.
    package func serve(_ http: ConsoleHTTP) {
        connectionLimit = http.connectionLimit
        http.open(peers.sender(0))
    }

    package func stop() { authenticator = nil }

    /// nil until a secured cluster has its secret. An open one has nothing to protect, and does without, so that its console
    /// also works while the metadata cannot change.
    var signer: TokenSigner? {
        let stored = shard.view.image.accounts.secret.map { Array($0.prefix(Accounts.secretBytes)) }
        guard let secret = stored ?? (policy.isSecured ? nil : Array(shard.view.clusterID.utf8)) else { return nil }
        if key?.secret != secret {
            let configured = shard.view.context.configuration.sasl.delegationTokens.secretKey ?? []
            key = (secret, TokenSigner(secret: stored == nil ? secret : secret + configured))
        }
        return key?.signer
    }

    func receive(_ request: APIRequest, _ responder: HTTPResponder) {
        admit(request) { [self] outcome in
            do {
                let caller = try outcome.get()
                if request.endpoint.kind.usesSchemas { try checkRequestQuota(of: caller) }
                let job = ConsoleWorker.Job(request: request, responder: responder, caller: caller)
                try worker(ConsoleWorker.Role(request.endpoint.kind)).post(job)
            } catch {
                var response = Problem(error).response
                let cookie = SessionCookie(of: request.http, clusterID: shard.view.clusterID)
                if response.status == .unauthorized, request.credentials == nil, cookie.token != nil {
                    cookie.set(nil, in: &response)
                }
                responder.respond(response)
            }
        }
    }

    /// Does `checkAccess`, and adds the present schemas if the endpoint uses them.
    func admit(_ request: APIRequest, then: @escaping (Result<Caller, Problem>) -> Void) {
        checkAccess(of: request) { [self] outcome in
            guard request.endpoint.kind.usesSchemas, case .success(var caller) = outcome else { return then(outcome) }
            shard.service(SchemaManager.self).view(for: caller.requester, caller.audited) {
                caller.registry = $0
                then(.success(caller))
            }
        }
    }

    /// Checks the login, and the permission for the records of the path. A request that waits or streams repeats that.
    func checkAccess(of request: APIRequest, then: @escaping (Result<Caller, Problem>) -> Void) {
        let phase = shard.view.context.status.phase
        guard let authenticator, phase == .running else {
            return then(.failure(Problem(.serviceUnavailable, "the broker is \(phase.name)")))
        }
        // The others may have deleted the user, and they trust the connections that this broker makes in a user's name.
        guard shard.connections?.admits == true else {
            return then(.failure(Problem(.serviceUnavailable, "this broker has lost etcd: use another one")))
        }
        authenticator.identify(request, signer) { [self] outcome in
            switch outcome {
            case .failure(let problem): then(.failure(problem))
            case .success(let identity):
                guard signer == nil else { return authorize(request, identity, then: then) }
                shard.controllerChannel.decide({ $0.createSecret(using: &$1) }) { [self] (_: Void?, _) in
                    authorize(request, identity, then: then)
                }
            }
        }
    }

    /// Counts the time in which a worker thread has worked for users against their quotas.
    func charge(_ times: [Principal: Interval]) {
        for (user, time) in times { shard.environment.quotas.record(time, of: user, clientID: ClientSummary.consoleID) }
    }

    /// Completes an encoding on the threads that check produced batches. Other users get their turns between its steps.
    func complete(
        _ encoding: RecordEncoding, until deadline: MonotonicTime,
        then: @escaping (Result<RecordEncoding, Problem>) -> Void
    ) {
        let principal = encoding.caller.login.principal
        let user = BatchWorkers.User(principal, clientID: encoding.caller.peer.hostText)
        let quota = shard.environment.quotas.requestQuota(of: principal, clientID: ClientSummary.consoleID)
        let timeLeft = max(deadline - shard.loop.now, .zero)
        // The HTTP server counts the memory of the body.
        _ = shard.batches.workers.run({ encoding.afterNextStep() }, bytes: 0, for: user, quota: quota, within: timeLeft)
        {
            [self] outcome in
            guard let outcome else {
                let reason = "the records take too long to encode, or a quota is used up; nothing was written"
                return then(.failure(Problem(.tooManyRequests, reason)))
            }
            guard case .success(let advanced) = outcome, !advanced.isComplete else { return then(outcome) }
            complete(advanced, until: deadline, then: then)
        }
    }

    func audit(_ refusal: Refusal, of caller: Caller) {
        _ = shard.environment.access.tolerates(refusal, of: caller.audited)
    }

    /// Serves the other end of a worker's connection to this broker.
    func accept(_ connection: ConnectionHandoff, of user: Login, on listener: String) {
        var info = ListenerInfo(name: listener, securityProtocol: .plaintext)
        info.user = user
        if authenticator != nil { shard.connections?.handOver(connection, info) }
    }

    private func authorize(
        _ request: APIRequest, _ identity: HTTPAuthenticator.Accepted,
        then: @escaping (Result<Caller, Problem>) -> Void
    ) {
        let (access, image) = (shard.environment.access, shard.view.image)
        guard let signer, let own = image.brokers[shard.view.nodeID],
            let endpoint = listeners.compactMap(own.endpoint).first
        else {
            return then(.failure(Problem(.serviceUnavailable, "the metadata of the cluster cannot be changed now")))
        }
        let caller = Caller(
            identity: identity, peer: request.peer, signer: signer, image: image, endpoint: endpoint,
            authorizer: access.authorizer, isEnforced: !access.isObserving, checkedAt: shard.loop.now)
        let topic = Resource.topic(request.http.parameters["topic"] ?? "")
        do throws(Problem) {
            if let right = request.endpoint.kind.right { try caller.require(right, topic) { audit($0, of: caller) } }
        } catch {
            return then(.failure(error))
        }
        then(.success(caller))
    }

    private func checkRequestQuota(of caller: Caller) throws(Problem) {
        let throttleMs = shard.environment.quotas.record(
            .zero, of: caller.login.principal, clientID: ClientSummary.consoleID)
        if throttleMs > Self.longestThrottleMs {
            throw Problem(.tooManyRequests, "the quota request_percentage is used up")
        }
    }

    private func worker(_ role: ConsoleWorker.Role) throws -> Worker {
        if let running = workers[role] { return running }
        let (handle, mailbox) = try ConsoleWorker.start(
            role, shard.view.context, connectionLimit: connectionLimit, manager: peers.sender(0))
        shard.loop.onEnd {
            handle.stop()
            handle.join()
        }
        workers[role] = mailbox
        return mailbox
    }
}
