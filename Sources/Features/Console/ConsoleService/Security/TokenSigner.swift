import MartletBytes
import MartletClocks
import MartletCryptography
import MartletTextFormats

/// Signs and verifies tokens that expire. All brokers of a cluster have the same key, so each accepts the others'
/// tokens.
///
///     token = purpose, base64url(tag, expiry, content)
///     tag   = HMAC-SHA256(key; purpose, expiry, content)
///
/// The expiry has 8 bytes, big-endian, in milliseconds since 1970. Whoever holds a token can read its content.
struct TokenSigner: Sendable, Equatable {
    /// What a token is good for. It is signed too, so that a receipt or a cursor, whose content a user partly chooses,
    /// cannot be passed off as a session.
    enum Purpose: String {
        case session = "session."
        case cursor = "cursor."
        case analysis = "analysis."
        case receipt = "job."
        case impersonation = "user."
    }

    private static let expiryBytes = 8

    private let key: [UInt8]

    init(secret: [UInt8]) { key = HashFunction.sha256.hmac(of: Array("Martlet HTTP API".utf8), key: secret) }

    func sign(_ content: [UInt8], for purpose: Purpose, until expiry: WallTime) -> String {
        let signed = withUnsafeBytes(of: expiry.timestamp.bigEndian, Array.init) + content
        let tag = tag(of: purpose.rawValue.utf8 + signed)
        return purpose.rawValue + Base64.encode(url: tag + signed)
    }

    /// Returns what was signed, or nil if the token is forged, has expired, or has another purpose.
    func verify(_ token: String, for purpose: Purpose, now: WallTime) -> (content: [UInt8], expiryMs: Int64)? {
        guard token.hasPrefix(purpose.rawValue),
            let bytes = Base64.decode(url: token.utf8.dropFirst(purpose.rawValue.count))
        else { return nil }
        let givenTag = Array(bytes.prefix(HashFunction.sha256.byteCount))
        let signed = Array(bytes.dropFirst(HashFunction.sha256.byteCount))
        let expectedTag = tag(of: purpose.rawValue.utf8 + signed)
        // The duration of an ordinary comparison would tell a forger how many bytes are correct.
        guard expectedTag.equalsInConstantTime(givenTag) else { return nil }
        let expiryMs = signed.prefix(Self.expiryBytes).reduce(Int64(0)) { $0 << 8 | Int64($1) }
        guard now.timestamp < expiryMs else { return nil }
        return (Array(signed.dropFirst(Self.expiryBytes)), expiryMs)
    }

    /// Returns a keyed hash that stands for a secret in a token. Without the key nobody can test guesses against it.
    func seal(_ secret: [UInt8]) -> String { Base64.encode(url: tag(of: "seal.".utf8 + secret).prefix(16)) }

    private func tag(of bytes: [UInt8]) -> [UInt8] { HashFunction.sha256.hmac(of: bytes, key: key) }
}
