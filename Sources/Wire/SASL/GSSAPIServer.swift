/// The server's side of the mechanism GSSAPI (RFC 4752, section 3.2), from a valid ticket until the login.
struct GSSAPIServer: Sendable {
    private enum State {
        /// The server has proved its identity, and the client owes an empty message. Next: `offered`.
        case replied(offer: [UInt8])
        /// The client owes its choice of a security layer, which ends the exchange.
        case offered
    }

    /// The object identifier of Kerberos 5 in DER, and the mark of a token with a ticket (RFC 4121, section 4.1).
    private static let ticketPrefix: [UInt8] = [6, 9, 0x2A, 0x86, 0x48, 0x86, 0xF7, 0x12, 1, 2, 2, 1, 0]
    private static let initialTokenTag: UInt8 = 0x60
    /// The limit for the signed choice of a security layer, which has four bytes and at most a principal's name.
    private static let maximumChoiceBytes = 4_096

    let identity: SaslIdentity
    /// The message that is to be sent now.
    private(set) var challenge: [UInt8]
    private let context: any SecurityContext
    private var state: State

    /// Handles the client's first message.
    init(token: [UInt8], authority: some SaslAuthority) throws(SaslError) {
        guard Self.hasKerberosTicket(token) else {
            throw SaslError("the token has no Kerberos ticket; SPNEGO is not served")
        }
        let ticket = try authority.accept(kerberosToken: token)
        let offer = try ticket.context.wrap(SecurityLayer.offer)
        identity = ticket.identity
        context = ticket.context
        // Java, sarama and franz-go ask for no mutual authentication, and expect the offer at once.
        challenge = ticket.reply.isEmpty ? offer : ticket.reply
        state = ticket.reply.isEmpty ? .offered : .replied(offer: offer)
    }

    /// Reads only the frame of an initial token (RFC 2743, section 3.1), so that the library parses no other mechanism's.
    private static func hasKerberosTicket(_ token: [UInt8]) -> Bool {
        guard token.count >= 2, token[0] == initialTokenTag else { return false }
        let extraLengthBytes = token[1] < 0x80 ? 0 : Int(token[1] & 0x7F)
        return token.dropFirst(2 + extraLengthBytes).starts(with: ticketPrefix)
    }

    /// Handles a later message. That reads no file and takes microseconds, so an event loop may do it.
    ///
    /// - Returns: true if the client is logged in. Otherwise `challenge` has to be sent.
    mutating func receive(_ message: [UInt8]) throws(SaslError) -> Bool {
        switch state {
        case .replied(let offer):
            guard message.isEmpty else { throw .malformed }
            challenge = offer
            state = .offered
            return false
        case .offered:
            defer { context.close() }
            guard message.count <= Self.maximumChoiceBytes else { throw .malformed }
            try SecurityLayer.requireNone(in: context.unwrap(message))
            return true
        }
    }
}
