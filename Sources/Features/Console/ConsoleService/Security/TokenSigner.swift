import Bytes
import Cryptography
import TextFormats

/// Makes and checks tokens that expire, with HMAC-SHA256. All brokers of a cluster have the same key. The content is not secret.
struct TokenSigner: Sendable, Equatable {
    /// A token begins with this, and is good for nothing else.
    enum Purpose: String {
        case session = "session."
        case cursor = "cursor."
        case receipt = "job."
        case impersonation = "user."
    }

    private let key: [UInt8]

    init(secret: [UInt8]) { key = HashFunction.sha256.hmac(of: Array("Martlet HTTP API".utf8), key: secret) }

    func sign(_ content: [UInt8], for purpose: Purpose, until expiryMs: Int64) -> String {
        let signed = withUnsafeBytes(of: expiryMs.bigEndian, Array.init) + content
        return purpose.rawValue + Base64.encode(url: tag(of: purpose.rawValue.utf8 + signed) + signed)
    }

    /// nil if the token is forged, has expired, or has another purpose.
    func verify(_ token: String, for purpose: Purpose, nowMs: Int64) -> (content: [UInt8], expiryMs: Int64)? {
        guard token.hasPrefix(purpose.rawValue),
            let bytes = Base64.decode(url: token.utf8.dropFirst(purpose.rawValue.count))
        else { return nil }
        let signed = Array(bytes.dropFirst(HashFunction.sha256.byteCount))
        guard tag(of: purpose.rawValue.utf8 + signed).equalsInConstantTime(bytes.dropLast(signed.count)) else {
            return nil
        }
        let expiryMs = signed.prefix(8).reduce(Int64(0)) { $0 << 8 | Int64($1) }
        return nowMs < expiryMs ? (Array(signed.dropFirst(8)), expiryMs) : nil
    }

    /// Stands for a secret in a token, and tells nothing about it.
    func seal(_ secret: [UInt8]) -> String { Base64.encode(url: tag(of: "seal.".utf8 + secret).prefix(16)) }

    private func tag(of bytes: [UInt8]) -> [UInt8] { HashFunction.sha256.hmac(of: bytes, key: key) }
}
