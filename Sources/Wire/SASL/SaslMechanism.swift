import MartletCryptography

/// A mechanism that is served, by its name in a SaslHandshake request.
public enum SaslMechanism: String, CaseIterable, Sendable {
    case plain = "PLAIN"
    case scramSHA256 = "SCRAM-SHA-256"
    case scramSHA512 = "SCRAM-SHA-512"
    case oauthBearer = "OAUTHBEARER"
    case gssapi = "GSSAPI"

    /// Nil for the mechanisms that are not SCRAM.
    public var scram: ScramMechanism? { ScramMechanism.allCases.first { $0.sasl == self } }
}

/// A variant of SCRAM, by its number in the requests of KIP-554.
public enum ScramMechanism: Int8, CaseIterable, Sendable {
    case sha256 = 1
    case sha512 = 2

    /// Kafka's limits. The lower one is also its default.
    public static let iterations: ClosedRange<Int32> = 4_096...16_384

    public var sasl: SaslMechanism { self == .sha256 ? .scramSHA256 : .scramSHA512 }
    public var hash: HashFunction { self == .sha256 ? .sha256 : .sha512 }
}

/// Why a login failed, or a setting for logins cannot be read. Never holds a secret.
public struct SaslError: Error, Equatable, CustomStringConvertible {
    public let description: String
    /// Whether the same credentials may be accepted in a moment.
    public let isTemporary: Bool

    public init(_ description: String) { self.init(description, isTemporary: false) }

    public init(_ description: String, isTemporary: Bool) {
        self.description = description
        self.isTemporary = isTemporary
    }
}
