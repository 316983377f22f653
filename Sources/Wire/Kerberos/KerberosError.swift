import CMartletKerberos
import MartletSASL

/// A failure of Kerberos. Its description has the library's words, and the likely cause.
package struct KerberosError: Error, Sendable, CustomStringConvertible {
    package enum Kind: Sendable {
        case missingLibrary
        /// krb5.conf has no default realm, or no KDC for the realm.
        case unknownRealm
        case unreachableKDC
        case clockSkew
        case unknownClient
        case unknownService
        /// A key of the keytab is missing, or is not the KDC's.
        case wrongKey
        /// The ticket cache has no valid ticket.
        case noTicket
        /// The token was seen before. A new one may work.
        case replay
        /// The same settings may work in a moment, as when a ticket is not valid yet.
        case temporary
        case other
    }

    package let kind: Kind
    /// What has happened, without advice.
    package let reason: String

    package init(kind: Kind, reason: String) {
        self.kind = kind
        self.reason = reason
    }

    /// - Parameter context: what was being done, as the start of the reason.
    init(_ error: martlet_krb5_error, context: String) {
        let text = withUnsafeBytes(of: error.text) { String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self) }
        reason = "\(context): \(text)"
        switch error.problem {
        case MARTLET_KRB5_NO_LIBRARY: kind = .missingLibrary
        case MARTLET_KRB5_UNKNOWN_REALM: kind = .unknownRealm
        case MARTLET_KRB5_UNREACHABLE: kind = .unreachableKDC
        case MARTLET_KRB5_CLOCK: kind = .clockSkew
        case MARTLET_KRB5_UNKNOWN_CLIENT: kind = .unknownClient
        case MARTLET_KRB5_UNKNOWN_SERVICE: kind = .unknownService
        case MARTLET_KRB5_WRONG_KEY: kind = .wrongKey
        case MARTLET_KRB5_NO_TICKET: kind = .noTicket
        case MARTLET_KRB5_REPLAY: kind = .replay
        case MARTLET_KRB5_NOT_YET_VALID: kind = .temporary
        default: kind = .other
        }
    }

    /// Whether another attempt with the same settings may succeed.
    package var isTemporary: Bool { kind == .unreachableKDC || kind == .replay || kind == .temporary }

    /// What an operator should do; nil if the reason is all that is known.
    package var advice: String? {
        switch kind {
        case .missingLibrary: "install the Debian package libgssapi-krb5-2"
        case .unknownRealm: "name the realm and its KDC in /etc/krb5.conf, or in the file that KRB5_CONFIG names"
        case .unreachableKDC: "check the KDC's address in krb5.conf, and that the KDC runs"
        case .clockSkew: "synchronise the clocks of the clients, the brokers and the KDC"
        case .unknownClient: "check the principal and its realm"
        case .unknownService:
            "sasl.kerberos.service.name and the broker's advertised host must be the two components of its principal"
        case .wrongKey: "the keytab lacks the principal's current key; export it from the KDC again"
        case .noTicket: "get a new ticket with kinit, or use a keytab"
        case .replay, .temporary, .other: nil
        }
    }

    package var description: String { advice.map { "\(reason) (\($0))" } ?? reason }
}

extension SaslError {
    package init(_ error: KerberosError) { self.init(error.description, isTemporary: error.isTemporary) }
}
