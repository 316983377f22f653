import CMartletOpenSSL

/// A curve for ECDSA, by NIST's name.
public enum EllipticCurve: String, Sendable {
    case p256 = "P-256", p384 = "P-384", p521 = "P-521"
}

public enum SignatureScheme: Sendable {
    case rsaPKCS1(HashFunction)
    /// With a salt as long as the digest.
    case rsaPSS(HashFunction)
    /// The signature is r followed by s, each as long as a coordinate.
    case ecdsa(EllipticCurve, HashFunction)
    case ed25519
}

/// A key that checks signatures. Numbers are big-endian.
public enum PublicKey: Equatable, Sendable {
    case rsa(modulus: [UInt8], exponent: [UInt8])
    case ellipticCurve(EllipticCurve, x: [UInt8], y: [UInt8])
    case ed25519([UInt8])

    /// Whether the key's owner has signed `message`. False also if the key is malformed or not one for `scheme`.
    public func isValid(signature: [UInt8], of message: [UInt8], scheme: SignatureScheme) -> Bool {
        // TLS would take what is left in the thread's queue of errors for its own.
        defer { ERR_clear_error() }
        switch (self, scheme) {
        case (.rsa, .rsaPKCS1(let hash)): return verify(signature, message, hash)
        case (.rsa, .rsaPSS(let hash)): return verify(signature, message, hash, isPSS: true)
        case (.ellipticCurve(let curve, let x, _), .ecdsa(let wanted, let hash)):
            return curve == wanted && signature.count == 2 * x.count
                && verify(Self.der(ecdsa: signature), message, hash)
        case (.ed25519, .ed25519): return verify(signature, message, nil)
        default: return false
        }
    }

    private func verify(_ signature: [UInt8], _ message: [UInt8], _ hash: HashFunction?, isPSS: Bool = false) -> Bool {
        guard let key = makeKey() else { return false }
        defer { EVP_PKEY_free(key) }
        guard let context = EVP_MD_CTX_new() else { return false }
        defer { EVP_MD_CTX_free(context) }
        var options: OpaquePointer?
        guard EVP_DigestVerifyInit(context, &options, hash?.method, nil, key) == 1 else { return false }
        if isPSS {
            guard EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING) == 1,
                EVP_PKEY_CTX_set_rsa_pss_saltlen(options, RSA_PSS_SALTLEN_DIGEST) == 1
            else { return false }
        }
        return EVP_DigestVerify(context, signature, signature.count, message, message.count) == 1
    }

    private func makeKey() -> OpaquePointer? {
        switch self {
        case .rsa(let modulus, let exponent):
            // Parameters have the machine's byte order, which is little-endian wherever Martlet runs.
            Self.makeKey(
                "RSA",
                [
                    ("n", OSSL_PARAM_UNSIGNED_INTEGER, modulus.reversed()),
                    ("e", OSSL_PARAM_UNSIGNED_INTEGER, exponent.reversed()),
                ])
        case .ellipticCurve(let curve, let x, let y):
            Self.makeKey(
                "EC",
                [
                    ("group", OSSL_PARAM_UTF8_STRING, Array(curve.rawValue.utf8)),
                    ("pub", OSSL_PARAM_OCTET_STRING, [UInt8(POINT_CONVERSION_UNCOMPRESSED.rawValue)] + x + y),
                ])
        case .ed25519(let point): Self.makeKey("ED25519", [("pub", OSSL_PARAM_OCTET_STRING, point)])
        }
    }

    private static func makeKey(_ type: String, _ fields: [(StaticString, Int32, [UInt8])]) -> OpaquePointer? {
        var parameters = fields.map { name, type, value in
            let data = UnsafeMutableRawBufferPointer.allocate(byteCount: value.count + 1, alignment: 8)
            data.copyBytes(from: value + [0])
            return OSSL_PARAM(
                key: UnsafeRawPointer(name.utf8Start).assumingMemoryBound(to: CChar.self), data_type: UInt32(type),
                data: data.baseAddress, data_size: value.count, return_size: 0)
        }
        parameters.append(OSSL_PARAM_construct_end())
        defer { for parameter in parameters { parameter.data?.deallocate() } }
        guard let context = EVP_PKEY_CTX_new_from_name(nil, type, nil) else { return nil }
        defer { EVP_PKEY_CTX_free(context) }
        var key: OpaquePointer?
        let selection = OSSL_KEYMGMT_SELECT_PUBLIC_KEY | OSSL_KEYMGMT_SELECT_DOMAIN_PARAMETERS
        guard EVP_PKEY_fromdata_init(context) == 1, EVP_PKEY_fromdata(context, &key, selection, &parameters) == 1
        else { return nil }
        return key
    }

    private static func der(ecdsa signature: [UInt8]) -> [UInt8] {
        guard let pair = ECDSA_SIG_new() else { return [] }
        defer { ECDSA_SIG_free(pair) }
        let half = signature.count / 2
        let r = BN_bin2bn(signature, Int32(clamping: half), nil)
        let s = BN_bin2bn(Array(signature.suffix(half)), Int32(clamping: half), nil)
        guard ECDSA_SIG_set0(pair, r, s) == 1 else { return [] }
        return [UInt8](unsafeUninitializedCapacity: max(0, Int(i2d_ECDSA_SIG(pair, nil)))) { bytes, count in
            var end = bytes.baseAddress
            count = max(0, Int(i2d_ECDSA_SIG(pair, &end)))
        }
    }
}
