import MartletCryptography
import MartletTextFormats

/// Shows that a broker has opened a session. The tag of its token does not, since the tag's key is in the metadata and in each backup.
struct SessionSignature {
    let publicKey: [UInt8]
    private let bytes: [UInt8]

    init(of claims: UserClaims, expiryMs: Int64, by key: SigningKey) {
        publicKey = key.publicKey
        bytes = key.signature(of: Self.message(of: claims, expiryMs: expiryMs))
    }

    /// Reads `text`; nil if it is malformed.
    init?(text: String) {
        guard let decoded = Base64.decode(url: text.utf8) else { return nil }
        publicKey = Array(decoded.prefix(SigningKey.publicKeyBytes))
        bytes = Array(decoded.dropFirst(SigningKey.publicKeyBytes))
    }

    var text: String { Base64.encode(url: publicKey + bytes) }

    /// Whether the owner of `publicKey` has signed these claims. The caller has to check that this is a broker.
    func isValid(for claims: UserClaims, expiryMs: Int64) -> Bool {
        let message = Self.message(of: claims, expiryMs: expiryMs)
        return PublicKey.ed25519(publicKey).isValid(signature: bytes, of: message, scheme: .ed25519)
    }

    private static func message(of claims: UserClaims, expiryMs: Int64) -> [UInt8] {
        var unsigned = claims
        unsigned.signature = nil
        return withUnsafeBytes(of: expiryMs.bigEndian, Array.init) + unsigned.encoded
    }
}
