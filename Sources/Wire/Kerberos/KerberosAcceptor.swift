import CMartletKerberos
import MartletSASL

/// Checks tickets for one service principal. It reads the keytab for each of them, so a new key needs no restart.
package struct KerberosAcceptor: Sendable {
    /// A client whose ticket is valid.
    package struct Client: Sendable {
        package let principal: String
        package let context: any SecurityContext
        /// Empty unless the client has asked for mutual authentication.
        package let reply: [UInt8]
        /// How much longer the ticket is accepted. That includes `clockskew` of krb5.conf.
        package let remainingSeconds: UInt32
    }

    /// That of krb5.conf; empty if there is none.
    package let defaultRealm: String
    private let acceptor: LibraryObject

    /// - Parameters:
    ///   - keytab: nil for the default one.
    ///   - replayFile: where the accepted tokens are remembered; nil for the memory of this process.
    /// - Throws: if the library is missing, or the keytab has no key for the principal.
    package init(principal: String, keytab: String?, replayFile: String? = nil) throws(KerberosError) {
        var error = martlet_krb5_error()
        let replayCache = replayFile.map { "file2:\($0)" }
        let pointer = keytab.withCStringOrNull { keytab in
            replayCache.withCStringOrNull { martlet_krb5_acceptor_open(keytab, principal, $0, &error) }
        }
        guard let pointer else { throw KerberosError(error, context: "\(principal) cannot accept Kerberos tickets") }
        defaultRealm = String(cString: martlet_krb5_acceptor_default_realm(pointer))
        acceptor = LibraryObject(pointer, free: martlet_krb5_acceptor_free)
    }

    /// Checks a client's first token.
    ///
    /// - Throws: if the token is malformed, has been seen before, or has no valid ticket for this principal.
    package func accept(_ token: [UInt8]) throws(KerberosError) -> Client {
        var client = martlet_krb5_buffer()
        var reply = martlet_krb5_buffer()
        var error = martlet_krb5_error()
        var seconds: UInt32 = 0
        let pointer = martlet_krb5_accept(acceptor.pointer, token, token.count, &client, &reply, &seconds, &error)
        extendLifetime(acceptor)
        let name = client.take()
        let replyBytes = reply.take()
        guard let pointer else { throw KerberosError(error, context: "the ticket is refused") }
        let context = KerberosContext(pointer)
        // A repair of invalid bytes would give two principals the same name.
        guard let principal = String(validating: name, as: UTF8.self) else {
            throw KerberosError(kind: .other, reason: "the principal of the ticket is not in UTF-8")
        }
        return Client(principal: principal, context: context, reply: replyBytes, remainingSeconds: seconds)
    }
}
