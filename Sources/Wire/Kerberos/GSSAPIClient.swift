import CMartletKerberos
import MartletSASL

/// The client's side of the mechanism GSSAPI (RFC 4752, section 3.1). It always demands that the server proves its identity.
package struct GSSAPIClient: SaslClientExchange {
    private enum State {
        /// Next: `awaitingProof`.
        case new
        /// The ticket has been sent. Next: `awaitingOffer`.
        case awaitingProof(KerberosContext)
        /// Next: `chosen`.
        case awaitingOffer(KerberosContext)
        /// The security layer has been chosen, and the server's empty response completes the login.
        case chosen
    }

    private let ticket: ServiceTicket
    private var state = State.new

    package init(_ ticket: ServiceTicket) { self.ticket = ticket }

    package var mechanism: SaslMechanism { .gssapi }

    /// A broker gives the same words for every refusal, so this says what the client knows.
    package var adviceAfterRefusal: String? {
        let offset = ticket.clockOffsetSeconds
        if abs(offset) > ServiceTicket.toleratedClockSkewSeconds {
            return "this machine's clock is \(abs(offset)) s \(offset > 0 ? "behind" : "ahead of") the KDC's"
        }
        return
            "the KDC has issued a ticket for \(ticket.service). The broker may have another principal, an old keytab, "
            + "a wrong clock or no rule for the user: see its audit log, and run 'martlet doctor' on its machine"
    }

    package mutating func start() throws(SaslError) -> [UInt8] {
        var token = martlet_krb5_buffer()
        var error = martlet_krb5_error()
        let pointer = martlet_krb5_initiate(ticket.object.pointer, &token, &error)
        let bytes = token.take()
        guard let pointer else {
            throw SaslError(KerberosError(error, context: "the ticket for \(ticket.service) cannot be used"))
        }
        state = .awaitingProof(KerberosContext(pointer))
        return bytes
    }

    package mutating func receive(_ serverMessage: [UInt8]) throws(SaslError) -> [UInt8]? {
        switch state {
        case .new: throw SaslError("the server has spoken first")
        case .awaitingProof(let context):
            try context.verify(reply: serverMessage, to: ticket.object)
            state = .awaitingOffer(context)
            return []
        case .awaitingOffer(let context):
            defer { context.close() }
            try SecurityLayer.requireNone(in: context.unwrap(serverMessage))
            state = .chosen
            return try context.wrap(SecurityLayer.choice)
        case .chosen: return nil
        }
    }
}
