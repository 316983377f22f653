/// An established security context of GSS-API (RFC 2743). It belongs to one exchange, and is used by one thread at a time.
public protocol SecurityContext: AnyObject, Sendable {
    /// Signs a message, without encrypting it.
    func wrap(_ message: [UInt8]) throws(SaslError) -> [UInt8]
    /// Returns the message in a token of the peer, which may be signed or encrypted.
    func unwrap(_ token: [UInt8]) throws(SaslError) -> [UInt8]
    /// Erases the keys. Every later call fails.
    func close()
}

/// The last two messages of GSSAPI, in which both ends agree on a security layer (RFC 4752, section 3.3).
///
/// A message has a byte with a bit for each layer, and three bytes for the largest size of a protected message. Kafka's
/// protocol has no protected messages, so the only layer is "none". TLS gives encryption.
public enum SecurityLayer {
    private static let noneBit: UInt8 = 1

    /// The server's offer, with the size that Kafka sends.
    public static let offer: [UInt8] = [noneBit, 1, 0, 0]
    /// The client's choice.
    public static let choice: [UInt8] = [noneBit, 0, 0, 0]

    /// Checks the peer's message as Kafka does, which is less strict than the RFC.
    ///
    /// The size is ignored, because most clients echo the offer's instead of sending 0. So is the authorization id that may
    /// follow it, because kafka-python and aiokafka send the broker's name there. The user is always the ticket's.
    ///
    /// - Throws: if the message is too short, or demands a layer.
    public static func requireNone(in message: [UInt8]) throws(SaslError) {
        guard message.count >= choice.count else { throw .malformed }
        guard message[0] & noneBit != 0 else { throw SaslError("the peer demands a security layer of SASL") }
    }
}
