import CMartletOpenSSL
import MartletBytes

/// The entries of a file in Java's own format, JKS, as `keytool -storetype JKS` writes it.
///
/// The format has no specification; `sun.security.provider.JavaKeyStore` of OpenJDK defines it. Numbers are big-endian.
///
///     file         0xFEEDFEED, version (4), number of entries (4), entries, digest (20)
///     key entry    1 (4), alias, date (8), length (4), protected key, number of certificates (4), certificates
///     other entry  2 (4), alias, date (8), certificate
///     certificate  type (only in version 2), length (4), DER
///     alias, type  length (2), text
struct JavaKeyStore {
    static let magic: [UInt8] = [0xFE, 0xED, 0xFE, 0xED]

    private static let keyTag: Int32 = 1
    private static let trustedCertificateTag: Int32 = 2
    private static let dateBytes = 8
    /// The constant that the format puts between the password and the contents for its digest.
    private static let digestSalt = Array("Mighty Aphrodite".utf8)

    struct KeyEntry {
        let alias: String
        /// An EncryptedPrivateKeyInfo (RFC 5958) in DER.
        let protectedKey: [UInt8]
        /// In DER: the key's certificate, then its issuers.
        let chain: [[UInt8]]
    }

    private(set) var keyEntries: [KeyEntry] = []
    /// In DER.
    private(set) var trustedCertificates: [[UInt8]] = []

    /// - Parameters:
    ///   - bytes: begin with `magic`.
    ///   - password: empty to leave the integrity unchecked, as Java does with a trust store that is given no password.
    /// - Throws: if the file is malformed, was changed, or has another password. The text follows the file's name.
    init(_ bytes: [UInt8], password: String) throws(TLSError) {
        let contentCount: Int
        do {
            contentCount = try bytes.withUnsafeBytes { try readContent($0) }
        } catch let error as TLSError {
            throw error
        } catch {
            throw TLSError("is a damaged JKS store: it ends in the middle of an entry")
        }
        let digest = bytes.dropFirst(contentCount).prefix(SHA1.byteCount)
        guard digest.count == SHA1.byteCount else { throw TLSError("is a damaged JKS store: it lacks its digest") }
        guard !password.isEmpty else { return }
        let expected = SHA1.digest(of: password.utf16BigEndian + JavaKeyStore.digestSalt + bytes.prefix(contentCount))
        guard digest.elementsEqual(expected) else { throw TLSError("has another password, or is damaged") }
    }

    /// Reads all that comes before the digest, and returns its length.
    private mutating func readContent(_ bytes: UnsafeRawBufferPointer) throws -> Int {
        var cursor = ByteCursor(bytes)
        try cursor.skip(JavaKeyStore.magic.count)
        let version = try cursor.int32()
        guard version == 1 || version == 2 else { throw TLSError("is a JKS store of the unknown version \(version)") }
        for _ in 0..<(try cursor.uint32()) {
            let tag = try cursor.int32()
            let alias = try cursor.javaText()
            try cursor.skip(JavaKeyStore.dateBytes)
            switch tag {
            case JavaKeyStore.keyTag:
                let protectedKey = try cursor.bytes(compact: false)
                var chain: [[UInt8]] = []
                for _ in 0..<(try cursor.uint32()) { chain.append(try cursor.certificate(version: version)) }
                keyEntries.append(KeyEntry(alias: alias, protectedKey: protectedKey, chain: chain))
            case JavaKeyStore.trustedCertificateTag:
                trustedCertificates.append(try cursor.certificate(version: version))
            default:
                throw TLSError("is a damaged JKS store: it has an entry of the unknown kind \(tag)")
            }
        }
        return bytes.count - cursor.remaining
    }
}

extension JavaKeyStore.KeyEntry {
    /// The object identifier of the only cipher that JKS has, `sun.security.provider.KeyProtector`.
    private static let keyProtector = "1.3.6.1.4.1.42.2.17.1.1"

    /// Returns the key as a PrivateKeyInfo (RFC 5958) in DER.
    ///
    /// The encrypted data is a salt, the ciphertext, and a digest of the password and the key. The key stream is a chain
    /// of digests: each is that of the password and the one before it, beginning with the salt.
    func decryptedKey(password: String) throws(TLSError) -> [UInt8] {
        guard let data = encryptedData, data.count > 2 * SHA1.byteCount else {
            throw TLSError("has a malformed private key under the alias \(alias.debugDescription)")
        }
        let secret = password.utf16BigEndian
        let ciphertext = data.dropFirst(SHA1.byteCount).dropLast(SHA1.byteCount)
        var block = Array(data.prefix(SHA1.byteCount))
        var keyStream: [UInt8] = []
        while keyStream.count < ciphertext.count {
            block = SHA1.digest(of: secret + block)
            keyStream += block
        }
        let key = zip(ciphertext, keyStream).map { $0 ^ $1 }
        guard data.suffix(SHA1.byteCount).elementsEqual(SHA1.digest(of: secret + key)) else {
            throw TLSError(
                "has another password for the key under the alias \(alias.debugDescription): check ssl.key.password")
        }
        return key
    }

    /// nil if `protectedKey` is malformed, or names another cipher.
    private var encryptedData: [UInt8]? {
        guard let info = OpenSSL.reading(protectedKey, { d2i_PKCS8_bio($0, nil) }) else { return nil }
        defer { X509_SIG_free(info) }
        var algorithm: UnsafePointer<X509_ALGOR>?
        var data: UnsafePointer<ASN1_OCTET_STRING>?
        X509_SIG_get0(info, &algorithm, &data)
        let expected = OBJ_txt2obj(Self.keyProtector, 1)
        defer { ASN1_OBJECT_free(expected) }
        guard let algorithm, let expected, OBJ_cmp(algorithm.pointee.algorithm, expected) == 0 else { return nil }
        return Array(UnsafeBufferPointer(start: ASN1_STRING_get0_data(data), count: Int(ASN1_STRING_length(data))))
    }
}

extension ByteCursor {
    /// Reads what Java's `writeUTF` writes. That differs from UTF-8 only in characters that no message needs.
    fileprivate mutating func javaText() throws(DecodeError) -> String {
        let count = try uint16()
        return String(decoding: try take(Int(count)), as: UTF8.self)
    }

    /// The type is left out: OpenSSL refuses what is not X.509.
    fileprivate mutating func certificate(version: Int32) throws(DecodeError) -> [UInt8] {
        if version == 2 { _ = try javaText() }
        return try bytes(compact: false)
    }
}

extension String {
    /// The bytes of Java's `char[]`.
    fileprivate var utf16BigEndian: [UInt8] { utf16.flatMap { [UInt8($0 >> 8), UInt8($0 & 0xFF)] } }
}

/// JKS is built on SHA-1. Nothing else here may use it.
private enum SHA1 {
    static let byteCount = 20

    static func digest(of message: [UInt8]) -> [UInt8] {
        var digest = [UInt8](repeating: 0, count: byteCount)
        let isComputed = EVP_Digest(message, message.count, &digest, nil, EVP_sha1(), nil) == 1
        precondition(isComputed, "OpenSSL cannot compute SHA-1")
        return digest
    }
}
