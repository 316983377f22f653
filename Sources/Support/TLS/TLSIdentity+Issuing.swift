import CMartletOpenSSL
import MartletNetworking

/// A small certificate authority. All keys are on the curve P-256.
extension TLSIdentity {
    /// Makes a root that may sign certificates and revocation lists, but no other authority.
    ///
    /// - Throws: if OpenSSL cannot create the key or the certificate.
    public static func authority(named name: String, days: Int32) throws(TLSError) -> TLSIdentity {
        try make(
            NID_commonName, name, days: days, issuer: nil,
            [(NID_basic_constraints, "critical,CA:TRUE,pathlen:0"), (NID_key_usage, "critical,keyCertSign,cRLSign")])
    }

    /// Makes a key and a certificate with the subject `CN=name`, for a client and for a server on these hosts.
    /// With `isOrganization` the subject is `O=name`.
    ///
    /// - Throws: if OpenSSL cannot create the key or the certificate.
    public func issue(to name: String, isOrganization: Bool = false, hosts: [String], days: Int32) throws(TLSError)
        -> TLSIdentity
    {
        let names = try hosts.map { host throws(TLSError) in
            if SocketAddress(host, port: 0) != nil { return "IP:\(host)" }
            guard !host.isEmpty, host.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || "-._".contains($0)) })
            else { throw TLSError("'\(host)' is neither a host name nor an address") }
            return "DNS:\(host)"
        }
        return try TLSIdentity.make(
            isOrganization ? NID_organizationName : NID_commonName, name, days: days, issuer: self,
            [
                (NID_basic_constraints, "critical,CA:FALSE"), (NID_key_usage, "critical,digitalSignature"),
                (NID_ext_key_usage, "serverAuth,clientAuth"), (NID_authority_key_identifier, "keyid"),
                (NID_subject_alt_name, names.joined(separator: ",")),
            ])
    }

    private static func make(
        _ attribute: Int32, _ name: String, days: Int32, issuer: TLSIdentity?,
        _ extensions: [(kind: Int32, value: String)]
    ) throws(TLSError) -> TLSIdentity {
        OpenSSL.prepare()
        ERR_clear_error()
        let problem = "no certificate can be made for \(name)"
        guard let key = OpenSSLObject(martlet_EVP_EC_gen("P-256"), free: EVP_PKEY_free),
            let certificate = Certificate(owning: X509_new())
        else { throw .last(problem) }
        let new = certificate.pointer
        let signer = (issuer?.certificate ?? certificate).pointer
        var context = X509V3_CTX()
        X509V3_set_ctx(&context, signer, new, nil, nil, 0)
        func add(_ kind: Int32, _ value: String) -> Bool {
            guard let made = X509V3_EXT_conf_nid(nil, &context, kind, value) else { return false }
            defer { X509_EXTENSION_free(made) }
            return X509_add_ext(new, made, -1) == 1
        }
        guard X509_set_version(new, Int(X509_VERSION_3)) == 1, X509_set_pubkey(new, key.pointer) == 1,
            ASN1_INTEGER_set_uint64(X509_get_serialNumber(new), .random(in: 1 ... .max)) == 1,
            X509_NAME_add_entry_by_NID(X509_get_subject_name(new), attribute, MBSTRING_UTF8, name, -1, -1, 0) == 1,
            X509_set_issuer_name(new, X509_get_subject_name(signer)) == 1,
            // It is valid since yesterday, for peers whose clock is behind.
            X509_time_adj_ex(X509_getm_notBefore(new), -1, 0, nil) != nil,
            X509_time_adj_ex(X509_getm_notAfter(new), days, 0, nil) != nil,
            add(NID_subject_key_identifier, "hash"), extensions.allSatisfy({ add($0.kind, $0.value) }),
            X509_sign(new, (issuer?.key ?? key).pointer, EVP_sha256()) > 0,
            let identity = TLSIdentity(key, among: [certificate])
        else { throw .last(problem) }
        return identity
    }
}
