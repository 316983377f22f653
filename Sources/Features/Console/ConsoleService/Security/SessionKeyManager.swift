import MartletBrokerCore
import MartletBytes
import MartletController
import MartletCryptography
import MartletMetadata
import MartletRuntime

/// Keeps the key with which this process signs sessions, and checks the signatures of all brokers. Belongs to shard 0.
///
/// The public half is stored in the metadata, so a session works at every broker and outlives this process. Until that has
/// succeeded, a session works only here.
final class SessionKeyManager {
    private enum State {
        /// The broker opens no sessions. Next: `idle`.
        case unused
        /// Next: `storing`, whenever the metadata lacks the key.
        case idle
        /// These wait for the attempt's end. Next: `idle`, or `pausing` after a failure.
        case storing(waiting: [() -> Void])
        /// Next: `idle`.
        case pausing
    }

    private static let retryInterval = Interval.seconds(5)
    private static let maximumRemembered = 4_096

    let key = SigningKey()
    private let view: ClusterView
    private let loop: EventLoop
    private let controllerChannel: ControllerChannel
    private var state = State.unused
    /// The digests of tokens with a valid signature. Checking one takes longer than all other checks of a request.
    private var verified: Set<[UInt8]> = []

    init(view: ClusterView, loop: EventLoop, controllerChannel: ControllerChannel) {
        self.view = view
        self.loop = loop
        self.controllerChannel = controllerChannel
    }

    /// Has the key stored, from now on.
    func start() {
        state = .idle
        storeIfMissing()
    }

    /// Called after each change of the metadata, since the format level may have risen, or a recovery may have lost the key.
    func storeIfMissing() {
        guard case .idle = state, view.image.formatLevel.hasSessionKeys, !isStored(key.publicKey) else { return }
        state = .storing(waiting: [])
        let stored = SessionKey(broker: view.nodeID, publicKey: key.publicKey)
        let now = loop.wallTime
        controllerChannel.decide { controller, _ in
            controller.store(sessionKey: stored, now: now)
        } completion: { [self] (reply: Void?) in
            endAttempt(isStored: reply != nil)
        }
    }

    /// Calls `completion` when no attempt to store the key is under way, so that a new session works at the other brokers.
    func awaitAttempt(completion: @escaping () -> Void) {
        guard case .storing(let waiting) = state else { return completion() }
        state = .storing(waiting: waiting + [completion])
    }

    /// Whether a broker of this cluster has opened the session. Earlier versions sign none, so any passes while they may run.
    func isGenuine(_ token: String, claims: UserClaims, expiryMs: Int64) -> Bool {
        guard view.image.formatLevel.hasSessionKeys else { return true }
        guard let signature = claims.signature, signature.publicKey == key.publicKey || isStored(signature.publicKey)
        else { return false }
        let digest = HashFunction.sha256.digest(of: Array(token.utf8))
        if verified.contains(digest) { return true }
        guard signature.isValid(for: claims, expiryMs: expiryMs) else { return false }
        if verified.count >= Self.maximumRemembered { verified = [] }
        verified.insert(digest)
        return true
    }

    private func isStored(_ publicKey: [UInt8]) -> Bool {
        view.image.accounts.sessionKeys.contains { $0.publicKey == publicKey }
    }

    private func endAttempt(isStored: Bool) {
        guard case .storing(let waiting) = state else { return }
        state = isStored ? .idle : .pausing
        if !isStored { loop.schedule(after: Self.retryInterval) { [weak self] in self?.start() } }
        for completion in waiting { completion() }
    }
}
