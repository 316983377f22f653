import MartletBytes
import MartletCryptography

extension FormatLevel {
    /// Whether the metadata has `SessionKey`s, and every session of the console needs the signature of one.
    public var hasSessionKeys: Bool { self >= .eight }
}

/// The public half of the key with which one run of a broker signs the sessions of the console.
///
/// The private half never leaves that process. So whoever reads the metadata can check a session, but cannot make one.
public struct SessionKey: Sendable, Equatable {
    public let broker: NodeID
    public let publicKey: [UInt8]
    /// Since when the key signs no more, in milliseconds since 1970; nil while its broker may still use it.
    public var replacedMs: Int64?

    public init(broker: NodeID, publicKey: [UInt8], replacedMs: Int64? = nil) {
        precondition(publicKey.count == SigningKey.publicKeyBytes, "the key is stored without its length")
        self.broker = broker
        self.publicKey = publicKey
        self.replacedMs = replacedMs
    }
}

extension SessionKey {
    func encode(into writer: inout ByteWriter) {
        writer.write(broker.rawValue)
        for byte in publicKey { writer.write(byte) }
        writer.write(replacedMs ?? -1)
    }

    init(from cursor: inout ByteCursor) throws(DecodeError) {
        broker = NodeID(try cursor.int32())
        publicKey = Array(try cursor.take(SigningKey.publicKeyBytes))
        let timeMs = try cursor.int64()
        replacedMs = timeMs < 0 ? nil : timeMs
    }
}
