import CMartletOpenSSL

/// Tells trusted authorities of one name apart by their signatures, as Java does. OpenSSL goes by key identifiers, and takes
/// the first authority, or the newest revocation list, where certificates have none.
///
/// A peer cannot make this costly: the number of signatures that are checked depends on the trust store only.
enum IssuerLookup {
    static func install(in store: OpaquePointer?) {
        X509_STORE_set_get_issuer(store) { found, check, certificate in
            guard let issuer = IssuerLookup.signer(of: certificate, check) else {
                return X509_STORE_CTX_get1_issuer(found, check, certificate)
            }
            found?.pointee = issuer
            return X509_up_ref(issuer)
        }
        X509_STORE_set_lookup_crls(store) { check, name in IssuerLookup.revocationLists(of: name, check) }
    }

    /// The trusted certificate whose key has signed `certificate`; nil unless several have the name of its issuer. The store
    /// keeps it.
    private static func signer(of certificate: OpaquePointer?, _ check: OpaquePointer?) -> OpaquePointer? {
        ERR_set_mark()
        defer { ERR_pop_to_mark() }
        let stack = X509_STORE_CTX_get1_certs(check, X509_get_issuer_name(certificate))
        let candidates = OpenSSL.elements(of: stack)
        defer {
            for candidate in candidates { X509_free(candidate) }
            OPENSSL_sk_free(stack)
        }
        guard candidates.count > 1 else { return nil }
        let signers = candidates.filter {
            X509_check_issued($0, certificate) == X509_V_OK && X509_verify(certificate, X509_get0_pubkey($0)) == 1
        }
        let current = signers.filter { X509_cmp_timeframe(nil, X509_get0_notBefore($0), X509_get0_notAfter($0)) == 0 }
        // OpenSSL trusts a root that the peer has sent only if it is given that very certificate.
        return signers.first { X509_cmp($0, certificate) == 0 } ?? current.first ?? signers.first
    }

    /// The lists with this issuer's name, without those of another authority than that of the certificate being checked.
    /// The caller owns the stack.
    private static func revocationLists(of name: OpaquePointer?, _ check: OpaquePointer?) -> OpaquePointer? {
        let stack = X509_STORE_CTX_get1_crls(check, name)
        let lists = OpenSSL.elements(of: stack)
        let chain = OpenSSL.elements(of: X509_STORE_CTX_get0_chain(check))
        let issuers = chain.prefix(max(Int(X509_STORE_CTX_get_error_depth(check)), 0) + 2)
        guard lists.count > 1, let issuer = issuers.last, X509_NAME_cmp(X509_get_subject_name(issuer), name) == 0 else {
            return stack
        }
        ERR_set_mark()
        defer { ERR_pop_to_mark() }
        let own = lists.filter { X509_CRL_verify($0, X509_get0_pubkey(issuer)) == 1 }
        // If none is the issuer's, OpenSSL reports the wrong signature.
        for list in lists where !own.isEmpty && !own.contains(list) {
            OPENSSL_sk_delete_ptr(stack, UnsafeRawPointer(list))
            X509_CRL_free(list)
        }
        return stack
    }
}
