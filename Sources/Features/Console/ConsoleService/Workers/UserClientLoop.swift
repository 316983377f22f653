import Admin
import BrokerCore
import Bytes
import KafkaConnections
import KafkaMessages
import KafkaProtocol
import Metadata
import Runtime

/// Makes the connections of a `UserClient`. One to this broker stays within the process, and is the user's from the start. One
/// to another broker is made as this broker, and opens only when Impersonate has made it the user's.
final class UserClientLoop: ClientLoop {
    /// Allows for clocks that differ.
    private static let tokenLifetimeMs: Int64 = 900_000

    let ownAddress: BrokerAddress
    private let worker: ConsoleWorker
    private let login: Login
    private let peer: SocketAddress
    private let signer: TokenSigner
    private let listener: String

    init(for caller: Caller, _ worker: ConsoleWorker) {
        (self.worker, login, peer, signer, listener) = (
            worker, caller.login, caller.peer, caller.signer, caller.endpoint.listener
        )
        ownAddress = BrokerAddress(host: caller.endpoint.host, port: caller.endpoint.port)
    }

    var now: MonotonicTime { worker.sockets.now }
    var wallClockMs: Int64 { worker.sockets.wallClockMs }
    func schedule(after delay: Interval, _ action: @escaping () -> Void) -> ClientTimer {
        worker.sockets.schedule(after: delay, action)
    }
    func cancel(_ timer: ClientTimer) { worker.sockets.cancel(timer) }
    func atEndOfTick(_ action: @escaping () -> Void) { worker.sockets.atEndOfTick(action) }

    func connect(to endpoint: BrokerAddress, timeout: Interval, maximumFrameSize: Int, handler: any ClientLinkHandler)
        -> any ClientLink
    {
        guard endpoint == ownAddress else {
            let token = signer.sign(
                UserClaims(login: login, peer: peer).encoded, for: .impersonation,
                until: wallClockMs + Self.tokenLifetimeMs)
            let link = UserLink(of: login.principal, token: token, on: worker, handler: handler)
            link.base = worker.sockets.connect(
                to: endpoint, timeout: timeout, maximumFrameSize: maximumFrameSize, handler: link)
            return link
        }
        let link = UserLink(of: login.principal, token: nil, on: worker, handler: handler)
        do {
            let (near, far) = try ConnectionHandoff.pair(peer: peer)
            var options = ConnectionOptions()
            options.maximumFrameSize = maximumFrameSize
            try worker.loop.adopt(near, options: options) {
                let base = SecuredLink(
                    $0, LinkSecurer(.plaintext, on: worker.loop, pool: worker.context.resolvers), handler: link)
                link.base = base
                return base
            }
            worker.manager { [login, listener] in $0.accept(far, of: login, on: listener) }
        } catch {
            worker.loop.perform { link.linkClosed("\(error)") }
        }
        return link
    }
}

/// A link whose handler hears nothing before the broker has accepted the user's token.
private final class UserLink: ClientLink, ClientLinkHandler {
    var base: (any ClientLink)?
    /// nil once the connection is the user's.
    private var token: String?
    private weak var handler: (any ClientLinkHandler)?
    private let user: Principal
    private let worker: ConsoleWorker

    init(of user: Principal, token: String?, on worker: ConsoleWorker, handler: any ClientLinkHandler) {
        self.user = user
        self.token = token
        self.worker = worker
        self.handler = handler
    }

    func send(_ frames: [Slice]) {
        precondition(token == nil, "no request of a user is sent with the broker's rights")
        base?.send(frames)
    }

    func close() {
        handler = nil
        base.take()?.close()
    }

    func linkOpened() {
        guard let token else { return handler?.linkOpened() ?? () }
        var request = ImpersonateRequest()
        request.token = token
        do {
            base?.send(try request.frame(version: 0, correlationId: 0, clientId: ClientSummary.consoleID))
        } catch {
            linkRefused("the user has too many groups")
        }
    }

    func linkReceived(_ frame: UnsafeMutableRawBufferPointer) {
        guard token != nil else {
            // The records of a response are decompressed, decoded and compared within this call.
            return worker.charging(user) { handler?.linkReceived(frame) }
        }
        var cursor = ByteCursor(UnsafeRawBufferPointer(frame))
        guard (try? ResponseHeader(from: &cursor, headerVersion: 1))?.correlationId == 0,
            (try? ImpersonateResponse(from: &cursor, version: 0))?.isAccepted == true
        else { return linkRefused("the broker does not accept the user") }
        token = nil
        handler?.linkOpened()
    }

    func linkClosed(_ reason: String) { handler?.linkClosed(reason) }
    func linkRefused(_ reason: String) { handler?.linkRefused(reason) }
}
