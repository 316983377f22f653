import MartletTextFormats

/// A long-term key of a principal, as a keytab holds it.
public struct KerberosKey: Hashable, Sendable {
    /// The limit for one setting. A keytab has a few keys for each version, and a few versions.
    private static let maximumCount = 256
    private static let maximumBytes = 64

    /// The key version number, which the KDC raises with each new key.
    public let version: UInt32
    /// The number of the encryption type (RFC 3961, section 8).
    public let encryptionType: Int32
    public let bytes: [UInt8]

    public init(version: UInt32, encryptionType: Int32, bytes: [UInt8]) {
        self.version = version
        self.encryptionType = encryptionType
        self.bytes = bytes
    }

    /// Reads `VERSION:TYPE:BASE64`, with commas between several keys.
    ///
    /// - Throws: if the text is malformed. The error does not quote it.
    public static func list(_ text: String) throws(SaslError) -> [KerberosKey] {
        let entries = ArraySlice(text.utf8).fields()
        guard entries.count <= maximumCount else { throw SaslError("there are more than \(maximumCount) keys") }
        var keys: [KerberosKey] = []
        for entry in entries {
            let fields = entry.fields(separator: UInt8(ascii: ":"))
            guard fields.count == 3, let version = UInt32(fields[0].text), let type = Int32(fields[1].text),
                let bytes = fields[2].decodedBase64, (1...maximumBytes).contains(bytes.count)
            else { throw SaslError("key \(keys.count + 1) is not VERSION:TYPE:BASE64") }
            keys.append(KerberosKey(version: version, encryptionType: type, bytes: bytes))
        }
        return keys
    }

    /// The text that `list` reads. It is as secret as the keys.
    public static func text(of keys: [KerberosKey]) -> String {
        keys.map { "\($0.version):\($0.encryptionType):\(Base64.encode($0.bytes))" }.joined(separator: ",")
    }
}
