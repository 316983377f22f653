import MartletKafkaConnections
import MartletRuntime

/// What a shard needs to open the session of a connection. A new connection has only its listener and its place in the order of
/// connections. One that comes from another shard also has what its client has proved and said there.
struct SessionState: Sendable {
    let listener: ListenerInfo
    /// See `SessionIdentity.ordinal`.
    let ordinal: UInt64
    let connectedAt: WallTime
    let seat: ConnectionSeat
    private(set) var login = Login.anonymous
    /// nil until the client has logged in by SASL.
    private(set) var saslLogin: SaslAuthenticator.OpenLogin?
    /// See `ClientUsage.software`.
    private(set) var software: ClientSoftware?
    /// Whether the peer has proved that it is another broker.
    private(set) var isBroker = false

    init(listener: ListenerInfo, ordinal: UInt64, connectedAt: WallTime, seat: ConnectionSeat) {
        self.seat = seat
        self.listener = listener
        self.ordinal = ordinal
        self.connectedAt = connectedAt
    }

    init(_ session: ClientSession) {
        let identity = session.identity
        self.init(
            listener: identity.listener, ordinal: identity.ordinal, connectedAt: session.usage.activity.connectedAt,
            seat: session.seat)
        login = identity.login
        saslLogin = (session.server as? SaslAuthenticator)?.openLogin
        software = session.usage.software
        isBroker = session.peerKind == .broker
    }
}
