public import MartletRuntime

/// The limits for clients of the server.
public struct HTTPLimits: Sendable {
    /// The body of a request or a response of up to so many bytes is never refused for lack of memory.
    static let smallBodyBytes = 64 << 10

    /// The largest number of open connections. When it is reached, a connection without a whole request is closed to make
    /// space.
    public var connections = 512
    /// Further connections that each address may have open: those that are accepted but not counted yet, or are being
    /// closed.
    public var spareConnections: Int { max(connections / 8, 2) }
    /// The approximate size of a request line and its headers, in bytes.
    public var headerBytes = 16 << 10
    /// While more bytes than this are reserved for responses, or held by those that clients have not read yet, further ones
    /// above 64 KiB get no memory.
    public var unsentBytes = 64 << 20
    /// While the bodies of requests hold more bytes than this, a connection is closed when its body grows above 64 KiB.
    public var bodyBytes = 64 << 20
    /// How long a connection may hold a large response or a body without progress. After that it is closed as soon as
    /// another one needs the memory.
    public var stallTimeout = TransferProgress.usualStallTimeout
    /// How long a connection may make no progress, also between requests. Only whole seconds count.
    public var idleTimeout = Interval.seconds(30)
    /// How long a request's body may take to arrive.
    public var bodyTimeout = Interval.seconds(30)

    public init() {}
}
