import CMartletOpenSSL

/// A hash function of the SHA-2 family, and what is built on it.
public enum HashFunction: Sendable {
    case sha256, sha384, sha512

    var method: OpaquePointer? {
        switch self {
        case .sha256: EVP_sha256()
        case .sha384: EVP_sha384()
        case .sha512: EVP_sha512()
        }
    }

    /// The length of a digest, of an HMAC and of a derived key.
    public var byteCount: Int { Int(EVP_MD_get_size(method)) }

    public func digest(of message: [UInt8]) -> [UInt8] {
        output { EVP_Digest(message, message.count, $0, nil, method, nil) == 1 }
    }

    /// The HMAC of RFC 2104.
    public func hmac(of message: [UInt8], key: [UInt8]) -> [UInt8] {
        output { HMAC(method, key, Int32(clamping: key.count), message, message.count, $0, nil) != nil }
    }

    /// PBKDF2 of RFC 8018. Takes about half a microsecond for each of the `iterations`, which must be positive.
    public func deriveKey(password: String, salt: [UInt8], iterations: Int32) -> [UInt8] {
        output {
            PKCS5_PBKDF2_HMAC(
                password, Int32(clamping: password.utf8.count), salt, Int32(clamping: salt.count), iterations, method,
                Int32(byteCount), $0) == 1
        }
    }

    private func output(_ fill: (UnsafeMutablePointer<UInt8>) -> Bool) -> [UInt8] {
        var bytes = [UInt8](repeating: 0, count: byteCount)
        let isFilled = fill(&bytes)
        precondition(isFilled, "OpenSSL cannot compute \(self)")
        return bytes
    }
}
