import MartletBytes
import MartletNetworking

/// A client's interface to its event loop. `SocketClientLoop` provides it with an event loop, tests with a clock of
/// their own and brokers that follow a script.
public protocol ClientLoop: AnyObject {
    var now: MonotonicTime { get }
    var wallTime: WallTime { get }

    /// Runs `action` once, later.
    func schedule(after delay: Interval, _ action: @escaping () -> Void) -> ClientTimer
    func cancel(_ timer: ClientTimer)

    /// Runs `action` when the input of this tick has been handled.
    func atEndOfTick(_ action: @escaping () -> Void)

    /// Starts to connect. The handler receives the outcome, never before this returns.
    func connect(
        to endpoint: BrokerAddress, timeout: Interval, maximumFrameSize: Int, handler: any ClientLinkHandler
    ) -> any ClientLink
}

/// Names a scheduled action.
public struct ClientTimer: Hashable, Sendable {
    public let id: Int
    public init(id: Int) { self.id = id }
}

/// A connection as the client sees it: frames out.
public protocol ClientLink: AnyObject {
    /// Sends slices that together make whole frames, with their length prefixes. Ignored when the connection is closed.
    func send(_ frames: [Slice])
    /// Closes; the handler is not notified.
    func close()
}

extension ClientLink {
    /// Sends the whole frames that a writer has.
    public func send(_ frames: consuming ByteWriter) { send([frames.finish().all]) }
}

/// A connection as the client sees it: what happens to it.
public protocol ClientLinkHandler: AnyObject {
    func linkOpened()
    /// A whole frame without its length prefix. The bytes are valid, and may be changed, until the end of the tick.
    func linkReceived(_ frame: UnsafeMutableRawBufferPointer)
    /// The link could not be made, or broke. Called once.
    func linkClosed(_ reason: String)
    /// In place of `linkClosed`, if the same settings would fail again: a certificate, a login, or the protocol is wrong.
    func linkRefused(_ reason: String)
}
