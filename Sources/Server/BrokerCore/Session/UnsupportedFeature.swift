import MartletKafkaProtocol
import MartletLogging
import MartletRuntime
import MartletTLS

/// A feature that a client tried to use and that this broker does not support.
enum UnsupportedFeature: Sendable, Equatable {
    case sasl
    case tls
    case http
    /// A failure on a listener with TLS.
    case handshake(TLSFailure)
    case version(ApiKey, Int16, served: ClosedRange<Int16>)
    /// The number of an API that is not served. Kafka may not know the number either.
    case api(Int16)
    case longRequest(Int32)
    /// A request that exceeds the lower limit of a connection that has not logged in.
    case longLogin(Int32)
    /// An advertised address that the client will probably not reach.
    case address(AdvertisingMistake, HostPort, listener: String)
    /// Bytes that are not a request of Kafka's protocol, or a malformed request; with the reason.
    case unreadable(String)

    private static let httpPrefixes = ["GET ", "HEAD", "POST", "PUT ", "DELE", "OPTI", "PATC", "CONN", "TRAC", "PRI "]

    /// Infers from an impossible frame length what the client really sent: the four bytes may begin a message of
    /// another protocol.
    init(frameLength: Int32, isLoggingIn: Bool = false) {
        let bytes = withUnsafeBytes(of: frameLength.bigEndian) { Array($0) }
        if bytes.starts(with: [0x16, 0x03]) {
            self = .tls  // The record of a ClientHello.
        } else if UnsupportedFeature.httpPrefixes.contains(where: { $0.utf8.elementsEqual(bytes) }) {
            self = .http
        } else if frameLength < 0 {
            self = .unreadable("a request of \(frameLength) bytes")
        } else {
            self = isLoggingIn ? .longLogin(frameLength) : .longRequest(frameLength)
        }
    }

    /// The log message: what the client does.
    var message: String {
        switch self {
        case .sasl: "a client wants to authenticate with SASL on a listener without it"
        case .tls: "a client speaks TLS to a listener that is plaintext"
        case .http: "a client speaks HTTP to a listener of Kafka's protocol"
        case .version(_, let version, let served) where version < served.lowerBound:
            "a client uses a version of an API that is too old"
        case .version: "a client uses a version of an API that is not served yet"
        case .handshake(let failure): "TLS with a client fails: \(failure)"
        case .api: "a client uses an API that is not served"
        case .address(let mistake, _, _): mistake.message
        case .longRequest: "a client sends a request that is too long"
        case .longLogin: "a client sends a request that is too long before it has logged in"
        case .unreadable: "a client sends a malformed request"
        }
    }

    /// How the user can fix it.
    var advice: String {
        switch self {
        case .sasl, .tls: "set security.protocol=PLAINTEXT at the client"
        case .http: "metrics and health are served on the addresses in martlet.http.listeners"
        case .version(_, let version, let served) where version < served.lowerBound:
            "update the client; Kafka 4 refuses it too"
        case .version: "let the client request the versions with ApiVersions"
        case .handshake(.plaintext): "set security.protocol=SSL or SASL_SSL at the client"
        case .handshake(.certificate): "check the client's certificate against the listener's trust store"
        case .handshake(.other): "check that the client trusts the broker's certificate, and has TLS 1.2 or 1.3"
        case .api: "see docs/start/FEATURES.md for what is served"
        case .address:
            "clients go on at the address in advertised.listeners: "
                + "give each network a listener with an address that works there"
        case .longRequest: "raise socket.request.max.bytes, or let the client send less at a time"
        case .longLogin: "raise sasl.server.max.receive.size if the client logs in with a large token"
        case .unreadable: "check that it is a Kafka client"
        }
    }

    /// More fields of the log line.
    var details: LogMetadata {
        switch self {
        case .sasl, .tls, .http, .handshake: [:]
        case .version(let key, let version, let served):
            [
                "api": "\(key.name)", "version": LogValue(version),
                "served": "\(served.lowerBound) to \(served.upperBound)",
            ]
        case .api(let number): ["api": "\(ApiKey(rawValue: number)?.name ?? "\(number)")"]
        case .longRequest(let length), .longLogin(let length): ["bytes": LogValue(length)]
        case .address(_, let address, let listener): ["listener": "\(listener)", "advertised": "\(address)"]
        case .unreadable(let reason): ["reason": "\(reason)"]
        }
    }
}
