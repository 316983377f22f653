import CMartletOpenSSL

/// MD5, for identifiers that other programs compute in the same way. It is not secure.
public enum MD5 {
    /// Returns 16 bytes.
    public static func digest(of message: [UInt8]) -> [UInt8] {
        var digest = [UInt8](repeating: 0, count: Int(MD5_DIGEST_LENGTH))
        martlet_MD5(message, message.count, &digest)
        return digest
    }
}
