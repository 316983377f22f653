import MartletAdminCore
import MartletBrokerCore
import MartletBytes
import MartletKafkaConnections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletRuntime

/// Makes the connections of a `UserClient`. One to this broker stays within the process, and is the user's from the
/// start. One to another broker is made as this broker, and opens only when Impersonate has made it the user's.
final class UserClientLoop: ClientLoop {
    /// How long a token for Impersonate is valid. It is used at once, but the brokers' clocks may differ.
    private static let tokenLifetime = Interval.seconds(900)

    let ownAddress: BrokerAddress
    private let worker: ConsoleWorker
    private let login: Login
    private let peer: SocketAddress
    private let signer: TokenSigner
    private let listener: String

    init(for caller: Caller, on worker: ConsoleWorker) {
        self.worker = worker
        login = caller.login
        peer = caller.peer
        signer = caller.signer
        listener = caller.endpoint.listener
        ownAddress = BrokerAddress(host: caller.endpoint.host, port: caller.endpoint.port)
    }

    var now: MonotonicTime { worker.sockets.now }
    var wallTime: WallTime { worker.sockets.wallTime }
    func schedule(after delay: Interval, _ action: @escaping () -> Void) -> ClientTimer {
        worker.sockets.schedule(after: delay, action)
    }
    func cancel(_ timer: ClientTimer) { worker.sockets.cancel(timer) }
    func atEndOfTick(_ action: @escaping () -> Void) { worker.sockets.atEndOfTick(action) }

    func connect(to endpoint: BrokerAddress, timeout: Interval, maximumFrameSize: Int, handler: any ClientLinkHandler)
        -> any ClientLink
    {
        if endpoint == ownAddress { return connectWithinProcess(maximumFrameSize: maximumFrameSize, handler: handler) }
        let claims = UserClaims(login: login, peer: peer)
        let token = signer.sign(claims.encoded, for: .impersonation, until: wallTime + Self.tokenLifetime)
        let link = UserLink(of: login.principal, state: .actingAsBroker(token: token), on: worker, handler: handler)
        link.base = worker.sockets.connect(
            to: endpoint, timeout: timeout, maximumFrameSize: maximumFrameSize, handler: link)
        return link
    }

    /// Connects to this broker by a socket pair, whose far end is served as a connection that the user has logged in
    /// to.
    private func connectWithinProcess(maximumFrameSize: Int, handler: any ClientLinkHandler) -> any ClientLink {
        let link = UserLink(of: login.principal, state: .actingAsUser, on: worker, handler: handler)
        do {
            let (near, far) = try ConnectionHandoff.pair(peer: peer)
            var options = ConnectionOptions()
            options.maximumFrameSize = maximumFrameSize
            try worker.loop.adopt(near, options: options) { connection in
                let securer = LinkSecurer(.plaintext, on: worker.loop, pool: worker.context.loginPool)
                let base = SecuredLink(connection, securer, host: "localhost", handler: link)
                link.base = base
                return FrameForwarder(to: base)
            }
            worker.manager { [login, listener] in $0.accept(far, of: login, on: listener) }
        } catch {
            worker.loop.perform { link.linkClosed("\(error)") }
        }
        return link
    }
}

/// A link that reports itself open only when the broker at its far end takes it for the user's.
///
/// A client sends as soon as its link is open. A request that came before Impersonate would be authorized as this
/// broker's.
private final class UserLink: ClientLink, ClientLinkHandler {
    enum State: Equatable {
        /// The connection has this broker's permissions. Only Impersonate, with this token, may be sent.
        case actingAsBroker(token: String)
        /// The connection is the user's until it closes.
        case actingAsUser
    }

    var base: (any ClientLink)?
    private var state: State
    private weak var handler: (any ClientLinkHandler)?
    private let user: Principal
    private let worker: ConsoleWorker

    init(of user: Principal, state: State, on worker: ConsoleWorker, handler: any ClientLinkHandler) {
        self.user = user
        self.state = state
        self.worker = worker
        self.handler = handler
    }

    func send(_ frames: [Slice]) {
        precondition(state == .actingAsUser, "no request of a user is sent with the broker's permissions")
        base?.send(frames)
    }

    func close() {
        handler = nil
        base.take()?.close()
    }

    func linkOpened() {
        switch state {
        case .actingAsBroker(let token): sendImpersonate(token: token)
        case .actingAsUser: handler?.linkOpened()
        }
    }

    private func sendImpersonate(token: String) {
        let request = ImpersonateRequest(token: token)
        do {
            base?.send(try request.frame(version: 0, correlationId: 0, clientId: ClientSummary.consoleID))
        } catch {
            linkRefused("the user has too many groups")
        }
    }

    func linkReceived(_ frame: UnsafeMutableRawBufferPointer) {
        switch state {
        case .actingAsBroker: receiveImpersonateResponse(frame)
        case .actingAsUser:
            // The records of a response are decompressed, decoded and compared within this call.
            worker.charging(user) { handler?.linkReceived(frame) }
        }
    }

    private func receiveImpersonateResponse(_ frame: UnsafeMutableRawBufferPointer) {
        var cursor = ByteCursor(UnsafeRawBufferPointer(frame))
        guard let header = try? ResponseHeader(from: &cursor, headerVersion: 1), header.correlationId == 0,
            let response = try? ImpersonateResponse(from: &cursor, version: 0), response.isAccepted
        else {
            linkRefused("the broker does not accept the user")
            return
        }
        state = .actingAsUser
        handler?.linkOpened()
    }

    func linkClosed(_ reason: String) { handler?.linkClosed(reason) }
    func linkRefused(_ reason: String) { handler?.linkRefused(reason) }
}
