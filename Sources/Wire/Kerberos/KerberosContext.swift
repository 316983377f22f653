import CMartletKerberos
import MartletSASL

/// The security context of one login.
///
/// The steps of a login may run on different threads, but each starts only when the one before has ended.
final class KerberosContext: SecurityContext, @unchecked Sendable {
    private var pointer: OpaquePointer?

    init(_ pointer: OpaquePointer) { self.pointer = pointer }

    deinit { close() }

    func close() {
        if let pointer { martlet_krb5_context_free(pointer) }
        pointer = nil
    }

    func wrap(_ message: [UInt8]) throws(SaslError) -> [UInt8] {
        var token = martlet_krb5_buffer()
        var error = martlet_krb5_error()
        let isWrapped = martlet_krb5_wrap(try openPointer(), message, message.count, &token, &error)
        let bytes = token.take()
        guard isWrapped else { throw SaslError(KerberosError(error, context: "a message cannot be signed")) }
        return bytes
    }

    func unwrap(_ token: [UInt8]) throws(SaslError) -> [UInt8] {
        var message = martlet_krb5_buffer()
        var error = martlet_krb5_error()
        let isValid = martlet_krb5_unwrap(try openPointer(), token, token.count, &message, &error)
        let bytes = message.take()
        guard isValid else { throw SaslError(KerberosError(error, context: "a signed message is invalid").reason) }
        return bytes
    }

    /// Completes a client's context with the server's proof that it has read the ticket.
    func verify(reply: [UInt8], to ticket: LibraryObject) throws(SaslError) {
        var error = martlet_krb5_error()
        let isValid = martlet_krb5_verify_reply(ticket.pointer, try openPointer(), reply, reply.count, &error)
        extendLifetime(ticket)
        guard isValid else { throw SaslError(KerberosError(error, context: "the broker does not prove its identity")) }
    }

    private func openPointer() throws(SaslError) -> OpaquePointer {
        guard let pointer else { throw SaslError("the security context is closed") }
        return pointer
    }
}
