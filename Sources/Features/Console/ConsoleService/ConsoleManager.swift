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
                let job = ConsoleWorker.Job(request: request, responder: responder, caller: try outcome.get())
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

    /// Checks the login, and the right to the records of the path. A stream repeats that while it lasts.
    func admit(_ request: APIRequest, then: @escaping (Result<Caller, Problem>) -> Void) {
        let phase = shard.view.context.status.phase
        guard let authenticator, phase == .running else {
            return then(.failure(Problem(.serviceUnavailable, "the broker is \(phase.name)")))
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
        var caller = Caller(
            identity: identity, peer: request.peer, signer: signer, image: image, endpoint: endpoint,
            authorizer: access.authorizer, isEnforced: !access.isObserving)
        let topic = Resource.topic(request.http.parameters["topic"] ?? "")
        do throws(Problem) {
            if let right = request.endpoint.kind.right { try caller.require(right, topic) { audit($0, of: caller) } }
        } catch {
            return then(.failure(error))
        }
        guard request.endpoint.kind.usesSchemas else { return then(.success(caller)) }
        shard.service(SchemaManager.self).view(for: caller.requester, caller.audited) {
            caller.registry = $0
            then(.success(caller))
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
