import Bytes
import MartletCollections
import MartletConfiguration
import Metadata
import Runtime
import SASL

/// Checks passwords and tokens for one shard. What takes long runs on a pool, a bounded number at a time.
package final class LoginManager {
    /// How many checks of one address may wait, so that one machine cannot fill the queue of the pool.
    private static let maximumWaitingPerAddress = 64

    /// The exchange after a message, and its next step. Nil if the message cannot be checked now: too many wait, or the keys of
    /// the OAuth provider have never been read. That is no refusal, and the client should try again.
    typealias Progress = (exchange: SaslServer, step: SaslServer.Step)?

    private let loop: EventLoop
    private let view: ClusterView
    private let peers: Peers<LoginManager>
    /// Only the first shard has them.
    private var providers: [SaslSettings.KeySource: ProviderKeys] = [:]
    private var waiting: [String: Int] = [:]

    init(_ loop: EventLoop, _ view: ClusterView, _ peers: Peers<LoginManager>) {
        (self.loop, self.view, self.peers) = (loop, view, peers)
        guard peers.index == 0 else { return }
        for source in settings.keySources { providers[source] = ProviderKeys(source, loop, view.context) }
    }

    package var settings: SaslSettings { view.context.configuration.sasl }

    /// Bytes that change with any of the passwords that `check` accepts for a user. They allow for guessing those.
    package func passwordFingerprint(of user: String) -> [UInt8] {
        let stored = ScramMechanism.allCases.compactMap { view.image.accounts.users[Name(user)]?[$0]?.storedKey }
        return (settings.commonRealm.passwordDigests[Array(user.utf8)] ?? []) + stored.joined()
    }

    /// Checks a password (`.plain`) or an OAuth token (`.bearer`) that has not come by one of Kafka's listeners.
    ///
    /// - Parameter then: gets nil as for `Progress`.
    package func check(
        _ credentials: SaslCredentials, from address: String, then: @escaping (Result<SaslIdentity, SaslError>?) -> Void
    ) {
        let message = SaslClient(credentials, nonce: []).firstMessage
        advance(SaslServer(credentials.mechanism, nonce: []), by: message, in: settings.commonRealm, from: address) {
            switch $0?.step {
            case .accepted(let identity, _): then(.success(identity))
            case .refused(let error), .refusing(let error, _): then(.failure(error))
            case .challenge, nil: then(nil)
            }
        }
    }

    /// Gives an exchange the client's next message. `then` may be called at once.
    func advance(
        _ exchange: SaslServer, by message: [UInt8], in realm: SaslSettings.Realm, from address: String,
        then: @escaping (Progress) -> Void
    ) {
        let job = Job(exchange: exchange, message: message, realm: realm)
        guard exchange.isNextStepCostly else { return then(job.run(authority(realm, JSONWebKeySet()))) }
        guard waiting[address, default: 0] < Self.maximumWaitingPerAddress else { return then(nil) }
        waiting[address, default: 0] += 1
        let finish = { [self] (progress: Progress) in
            waiting[address] = waiting[address].flatMap { $0 > 1 ? $0 - 1 : nil }
            then(progress)
        }
        guard exchange.mechanism == .oauthBearer, let source = realm.provider?.keys else {
            return run(job, with: JSONWebKeySet(), then: finish)
        }
        run(job, withKeysOf: source, readAnew: false) { [self] progress in
            guard case .refusing(.unknownKey, _) = progress?.step else { return finish(progress) }
            run(job, withKeysOf: source, readAnew: true, then: finish)
        }
    }

    private struct Job {
        let exchange: SaslServer
        let message: [UInt8]
        let realm: SaslSettings.Realm

        func run(_ authority: LoginAuthority) -> Progress {
            var exchange = exchange
            let step = exchange.receive(message, authority)
            return (exchange, step)
        }
    }

    private func run(
        _ job: Job, withKeysOf source: SaslSettings.KeySource, readAnew: Bool, then: @escaping (Progress) -> Void
    ) {
        peers.call(0) { manager, reply in
            manager.providers[source]?.get(readAnew: readAnew, then: reply)
        } then: { [self] (keys: JSONWebKeySet?) in
            if let keys { run(job, with: keys, then: then) } else { then(nil) }
        }
    }

    private func run(_ job: Job, with keys: JSONWebKeySet, then: @escaping (Progress) -> Void) {
        let authority = authority(job.realm, keys)
        do {
            try loop.run(on: view.context.logins, job: { job.run(authority) }, then: then)
        } catch {
            then(nil)
        }
    }

    private func authority(_ realm: SaslSettings.Realm, _ keys: JSONWebKeySet) -> LoginAuthority {
        LoginAuthority(
            accounts: view.image.accounts, realm: realm, tokenKey: settings.delegationTokens.secretKey,
            signingKeys: keys,
            nowMs: loop.wallClockMs)
    }
}
