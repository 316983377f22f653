import CMartletOpenSSL

/// A private key for Ed25519. `PublicKey.ed25519` checks its signatures.
public struct SigningKey: Sendable {
    public static let publicKeyBytes = 32
    private static let seedBytes = 32
    private static let signatureBytes = 64

    public let publicKey: [UInt8]
    private let seed: [UInt8]

    /// Makes a random key.
    public init() {
        seed = .secureRandom(count: Self.seedBytes)
        let key = EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, nil, seed, seed.count)
        defer { EVP_PKEY_free(key) }
        var point = [UInt8](repeating: 0, count: Self.publicKeyBytes)
        var count = point.count
        let isDerived = EVP_PKEY_get_raw_public_key(key, &point, &count) == 1
        precondition(isDerived, "any 32 bytes are a key for Ed25519")
        publicKey = point
    }

    public func signature(of message: [UInt8]) -> [UInt8] {
        let key = EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, nil, seed, seed.count)
        defer { EVP_PKEY_free(key) }
        let context = EVP_MD_CTX_new()
        defer { EVP_MD_CTX_free(context) }
        let isReady = EVP_DigestSignInit(context, nil, nil, nil, key) == 1
        precondition(isReady, "OpenSSL has Ed25519")
        var signature = [UInt8](repeating: 0, count: Self.signatureBytes)
        var count = signature.count
        let isSigned = EVP_DigestSign(context, &signature, &count, message, message.count) == 1
        precondition(isSigned, "Ed25519 signs any message")
        return signature
    }
}
