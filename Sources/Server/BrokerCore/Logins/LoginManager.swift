import MartletBytes
import MartletCollections
import MartletConfiguration
import MartletMetadata
import MartletRuntime
import MartletSASL

/// Checks passwords, tokens and tickets for one shard. What takes long runs on a pool, a bounded number at a time.
package final class LoginManager {
    /// How many checks of one address may wait, so that one machine cannot fill the queue of the pool.
    private static let maximumWaitingPerAddress = 64

    /// The exchange after a message, and its next step. Nil if the message cannot be checked now: too many wait, or the
    /// keys of the OAuth provider have never been read. That is no refusal, and the client should try again.
    typealias Progress = (exchange: SaslServer, step: SaslServer.Step)?

    private let loop: EventLoop
    private let view: ClusterView
    private let peers: Peers<LoginManager>
    /// The signing keys of the OAuth providers. Only the first shard has them.
    private var providers: [SaslSettings.KeySource: ProviderKeys] = [:]
    /// How many costly checks are under way, by the client's address.
    private var waiting: [String: Int] = [:]

    init(loop: EventLoop, view: ClusterView, peers: Peers<LoginManager>) {
        self.loop = loop
        self.view = view
        self.peers = peers
        guard peers.index == 0 else { return }
        for source in settings.keySources {
            providers[source] = ProviderKeys(source, loop: loop, context: view.context)
        }
    }

    package var settings: SaslSettings { view.configurationAtStart.sasl }
    var accounts: Accounts { view.image.accounts }

    /// Bytes that change with any of the passwords that `check` accepts for a user. Keep them secret: guesses of the
    /// passwords can be tested against them.
    package func passwordFingerprint(of user: String) -> [UInt8] {
        let stored = ScramMechanism.allCases.flatMap { accounts.validCredentials(of: Name(user), $0).map(\.storedKey) }
        return (settings.commonRealm.passwordDigests[Array(user.utf8)] ?? []) + stored.joined()
    }

    /// Checks a password (`.plain`) or an OAuth token (`.bearer`) that has not come by one of Kafka's listeners.
    ///
    /// - Parameter completion: gets nil as for `Progress`.
    func check(
        _ credentials: SaslCredentials, in realm: SaslSettings.Realm, from address: String,
        completion: @escaping (Result<SaslIdentity, SaslError>?) -> Void
    ) {
        let message = SaslClient(credentials, nonce: []).firstMessage
        let exchange = SaslServer(credentials.mechanism, nonce: [])
        advance(exchange, by: message, in: realm, from: address) { progress in
            switch progress?.step {
            case .accepted(let identity, _): completion(.success(identity))
            case .refused(let error), .refusing(let error, _): completion(.failure(error))
            case .challenge, nil: completion(nil)
            }
        }
    }

    /// Gives an exchange the client's next message. `completion` may be called at once.
    func advance(
        _ exchange: SaslServer, by message: [UInt8], in realm: SaslSettings.Realm, from address: String,
        completion: @escaping (Progress) -> Void
    ) {
        let job = Job(exchange: exchange, message: message, realm: realm)
        guard exchange.isNextStepCostly else {
            let progress = job.run(authority(realm, keys: JSONWebKeySet()))
            completion(progress)
            return
        }
        guard waiting[address, default: 0] < Self.maximumWaitingPerAddress else {
            completion(nil)
            return
        }
        waiting[address, default: 0] += 1
        let finish = { [self] (progress: Progress) in
            waiting[address, default: 1] -= 1
            if waiting[address] == 0 { waiting[address] = nil }
            completion(progress)
        }
        guard exchange.mechanism != .gssapi else {
            checkTicket(job, completion: finish)
            return
        }
        guard exchange.mechanism == .oauthBearer, let source = realm.provider?.keys else {
            run(job, with: JSONWebKeySet(), completion: finish)
            return
        }
        run(job, withKeysOf: source, readAnew: false) { [self] progress in
            guard case .refusing(.unknownKey, _) = progress?.step else {
                finish(progress)
                return
            }
            // The provider may have added the key since its keys were read.
            run(job, withKeysOf: source, readAnew: true, completion: finish)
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

    private func checkTicket(_ job: Job, completion: @escaping (Progress) -> Void) {
        run(job, with: JSONWebKeySet()) { [self] progress in
            let kerberos = view.context.kerberos.first { $0.settings == job.realm.kerberos }
            guard let (exchange, step) = progress, case .challenge = step, let kerberos else {
                return completion(progress)
            }
            kerberos.replayFile.add(job.message, on: loop) { repetition in
                completion((exchange, repetition.map(SaslServer.Step.refused) ?? step))
            }
        }
    }

    private func run(
        _ job: Job, withKeysOf source: SaslSettings.KeySource, readAnew: Bool, completion: @escaping (Progress) -> Void
    ) {
        peers.call(0) { manager, reply in
            manager.providers[source]?.get(readAnew: readAnew, completion: reply)
        } completion: { [self] (keys: JSONWebKeySet?) in
            if let keys { run(job, with: keys, completion: completion) } else { completion(nil) }
        }
    }

    private func run(_ job: Job, with keys: JSONWebKeySet, completion: @escaping (Progress) -> Void) {
        let authority = authority(job.realm, keys: keys)
        do {
            try loop.runOrRefuse(on: view.context.logins, job: { job.run(authority) }, completion: completion)
        } catch {
            completion(nil)
        }
    }

    private func authority(_ realm: SaslSettings.Realm, keys: JSONWebKeySet) -> LoginAuthority {
        LoginAuthority(
            accounts: accounts, realm: realm, tokenKey: settings.delegationTokens.secretKey,
            signingKeys: keys, kerberosAuthorities: view.context.kerberos, now: loop.systemTime)
    }
}
