import MartletCryptography
import MartletSASL

/// How clients log in. All of it is read at the start.
public struct SaslSettings: Sendable {
    /// Where the keys of an OAuth provider are, and how often they are read.
    public struct KeySource: Hashable, Sendable {
        public let url: String
        /// The certificates by which an HTTPS server is checked; nil for those of the system.
        public let authoritiesFile: String?
        public let refreshMs: Int64
        public let backoffMs: Int64
        public let maximumBackoffMs: Int64

        /// Nil unless the URL names a file.
        public var path: String? { url.hasPrefix("file:/") ? "/" + url.dropFirst(5).drop { $0 == "/" } : nil }
    }

    /// A listener's identity in Kerberos, and how it names the users of its clients.
    public struct Kerberos: Hashable, Sendable {
        public let principal: String
        /// Nil for the default keytab.
        public let keytab: String?
        /// `sasl.kerberos.principal.to.local.rules`, not yet parsed.
        public let principalToLocalRules: [String]
        /// How the broker gets tickets as this principal.
        public let login: KerberosLogin
    }

    /// The credentials that a listener accepts, besides the users and tokens in the metadata.
    public struct Realm: Sendable {
        /// The entries `user_NAME` of `sasl.jaas.config`, by the bytes of the name.
        public internal(set) var passwordDigests: [[UInt8]: [UInt8]] = [:]
        public internal(set) var provider: (keys: KeySource, rules: BearerRules)?
        /// Nil unless the listener has GSSAPI.
        public internal(set) var kerberos: Kerberos?

        /// Digests are all of one length, so comparing them tells nothing about a password.
        public static func digest(_ password: String) -> [UInt8] {
            HashFunction.sha256.digest(of: Array(password.utf8))
        }
    }

    public struct Listener: Sendable {
        public let mechanisms: [SaslMechanism]
        public let realm: Realm
        /// `connections.max.reauth.ms`, for the mechanisms that have it.
        public let loginLifetimeMs: [SaslMechanism: Int64]
        /// The limit until a client has logged in.
        public let maximumFrameBytes: Int
    }

    public struct DelegationTokens: Sendable {
        /// Nil if there are no tokens.
        public let secretKey: [UInt8]?
        public let maximumLifetimeMs: Int64
        public let renewalPeriodMs: Int64
        public let expiryCheckIntervalMs: Int64
    }

    /// The listeners with SASL, by name.
    public let listeners: [String: Listener]
    /// For logins by HTTP: the OAuth provider of the settings without a listener's prefix.
    public let commonRealm: Realm
    /// Nil unless it is configured.
    public let singleSignOn: SingleSignOnSettings?
    public let delegationTokens: DelegationTokens
    public let initialCredentials: [NamedCredential]
    public let refusalDelayMs: Int64

    public var keySources: Set<KeySource> {
        Set(([commonRealm] + listeners.values.map(\.realm)).compactMap { $0.provider?.keys })
    }
}
