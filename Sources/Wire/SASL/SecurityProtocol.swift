/// The security of a listener's connections. The raw values are Kafka's names.
public enum SecurityProtocol: String, Sendable {
    case plaintext = "PLAINTEXT"
    case tls = "SSL"
    case saslPlaintext = "SASL_PLAINTEXT"
    case saslTLS = "SASL_SSL"

    public var usesSASL: Bool { self == .saslPlaintext || self == .saslTLS }
    public var usesTLS: Bool { self == .tls || self == .saslTLS }

    /// Kafka's number for it.
    public var id: Int16 {
        switch self {
        case .plaintext: 0
        case .tls: 1
        case .saslPlaintext: 2
        case .saslTLS: 3
        }
    }
}
