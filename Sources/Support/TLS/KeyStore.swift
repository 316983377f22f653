import CMartletOpenSSL
import MartletTextFormats

/// The contents of PEM (RFC 7468), PKCS #12 (RFC 7292), JKS or DER. The bytes decide which it is.
struct KeyStore {
    /// The first bytes of JCEKS, another format of Java, which is not read.
    private static let jceksMagic: [UInt8] = [0xCE, 0xCE, 0xCE, 0xCE]

    private(set) var keys: [OpenSSLObject] = []
    private(set) var certificates: [Certificate] = []
    private(set) var revocationLists: [OpenSSLObject] = []
    private let password: String
    private let keyPassword: String?

    /// - Parameter keyPassword: nil to leave keys out.
    init(_ sources: [TLSSettings.Source], password: String = "", keyPassword: String? = nil) throws(TLSError) {
        OpenSSL.prepare()
        self.password = password
        self.keyPassword = keyPassword
        for source in sources {
            do { try read(source) } catch {
                throw TLSError("\(source.setting): \(source.path ?? "the value") \(error)")
            }
        }
    }

    private mutating func read(_ source: TLSSettings.Source) throws(TLSError) {
        let bytes = source.bytes
        if bytes.starts(with: JavaKeyStore.magic) {
            try readJKS(JavaKeyStore(bytes, password: password))
        } else if let path = source.path, bytes.starts(with: KeyStore.jceksMagic) {
            throw TLSError("is in Java's format JCEKS. Convert it: \(KeyStore.conversion(of: path))")
        } else if let store = OpenSSL.reading(bytes, { d2i_PKCS12_bio($0, nil) }) {
            defer { PKCS12_free(store) }
            try readPKCS12(store, at: source.path ?? "FILE")
        } else if let certificate = Certificate(der: bytes) {
            certificates.append(certificate)
        } else if let list = OpenSSL.reading(bytes, { d2i_X509_CRL_bio($0, nil) }) {
            try add(revocationList: list)
        } else {
            try readPEM(bytes)
        }
    }

    private static func conversion(of path: String) -> String {
        "keytool -importkeystore -srckeystore \(path) -destkeystore \(path).p12 -deststoretype PKCS12"
    }

    private mutating func add(key: OpaquePointer?) throws(TLSError) {
        guard let key = OpenSSLObject(key, free: EVP_PKEY_free) else {
            throw .last("has a private key that cannot be read: check ssl.key.password")
        }
        keys.append(key)
    }

    private mutating func add(certificate: OpaquePointer?) throws(TLSError) {
        guard let certificate = Certificate(owning: certificate) else { throw .last("has a malformed certificate") }
        certificates.append(certificate)
    }

    private mutating func add(revocationList: OpaquePointer?) throws(TLSError) {
        guard let list = OpenSSLObject(revocationList, free: X509_CRL_free) else {
            throw .last("has a malformed revocation list")
        }
        revocationLists.append(list)
    }

    // MARK: PEM

    private mutating func readPEM(_ bytes: [UInt8]) throws(TLSError) {
        // Text between the blocks is not used, so it may have any encoding.
        let text = String(decoding: bytes, as: UTF8.self)
        let parts = text.split(separator: "-----")
        let blocks = zip(parts, parts.dropFirst()).filter { $0.0.hasPrefix("BEGIN ") }
        guard !blocks.isEmpty else {
            do { _ = try SavedText.utf8(bytes) } catch { throw TLSError("is neither PEM, PKCS #12 nor JKS: \(error)") }
            throw TLSError("is neither PEM, PKCS #12 nor JKS: no line has -----BEGIN")
        }
        for (begin, body) in blocks {
            do {
                try readBlock(label: begin.dropFirst("BEGIN ".count), body: body)
            } catch {
                let line = text[..<begin.startIndex].count(where: \.isNewline) + 1
                throw TLSError("\(error), from line \(line) on")
            }
        }
    }

    private mutating func readBlock(label: Substring, body: Substring) throws(TLSError) {
        // A value of a .properties file has lost its line breaks. Only old encrypted keys have headers.
        let lines = body.contains(":") ? String(body) : "\n\(body.filter { !$0.isWhitespace })\n"
        let block = Array("-----BEGIN \(label)-----\(lines)-----END \(label)-----\n".utf8)
        if label == "CERTIFICATE" {
            try add(certificate: OpenSSL.reading(block) { PEM_read_bio_X509($0, nil, { _, _, _, _ in -1 }, nil) })
        } else if label == "X509 CRL" {
            try add(
                revocationList: OpenSSL.reading(block) { PEM_read_bio_X509_CRL($0, nil, { _, _, _, _ in -1 }, nil) })
        } else if label.hasSuffix("PRIVATE KEY"), let keyPassword {
            // Without a password or a callback, OpenSSL would ask at the terminal.
            var secret = Array(keyPassword.utf8CString)
            try add(key: OpenSSL.reading(block) { PEM_read_bio_PrivateKey($0, nil, nil, &secret) })
        }
    }

    // MARK: JKS

    private mutating func readJKS(_ store: JavaKeyStore) throws(TLSError) {
        for entry in store.keyEntries {
            guard let keyPassword else {
                // As a trust store, Java trusts a key's own certificate, but not the authorities in its chain.
                try addCertificates(der: Array(entry.chain.prefix(1)))
                continue
            }
            let decrypted = try entry.decryptedKey(password: keyPassword)
            let info = OpenSSL.reading(decrypted) { d2i_PKCS8_PRIV_KEY_INFO_bio($0, nil) }
            defer { PKCS8_PRIV_KEY_INFO_free(info) }
            try add(key: info.flatMap { EVP_PKCS82PKEY($0) })
            try addCertificates(der: entry.chain)
        }
        try addCertificates(der: store.trustedCertificates)
    }

    private mutating func addCertificates(der encodings: [[UInt8]]) throws(TLSError) {
        for der in encodings { try add(certificate: OpenSSL.reading(der) { d2i_X509_bio($0, nil) }) }
    }

    // MARK: PKCS #12

    /// `PKCS12_parse` would return only one key, and knows only one password.
    private mutating func readPKCS12(_ store: OpaquePointer, at path: String) throws(TLSError) {
        guard PKCS12_mac_present(store) == 0 || PKCS12_verify_mac(store, password, -1) == 1 else {
            throw TLSError(password.isEmpty ? "needs a password" : "has another password")
        }
        let safes = PKCS12_unpack_authsafes(store)
        defer { OPENSSL_sk_pop_free(safes) { PKCS7_free($0?.assumingMemoryBound(to: PKCS7.self)) } }
        for element in OpenSSL.elements(of: safes) {
            let safe = UnsafeMutablePointer<PKCS7>(element)
            guard let bags = PKCS12_unpack_p7encdata(safe, password, -1) ?? PKCS12_unpack_p7data(safe) else {
                throw TLSError(
                    "cannot be decrypted. If it is old enough to use RC2, convert it with Java 17 or later: "
                        + KeyStore.conversion(of: path))
            }
            defer { OPENSSL_sk_pop_free(bags) { PKCS12_SAFEBAG_free(OpaquePointer($0)) } }
            for bag in OpenSSL.elements(of: bags) { try readBag(bag) }
        }
    }

    private mutating func readBag(_ bag: OpaquePointer) throws(TLSError) {
        switch (PKCS12_SAFEBAG_get_nid(bag), keyPassword) {
        case (NID_certBag, _): try add(certificate: PKCS12_SAFEBAG_get1_cert(bag))
        case (NID_keyBag, .some): try add(key: EVP_PKCS82PKEY(PKCS12_SAFEBAG_get0_p8inf(bag)))
        case (NID_pkcs8ShroudedKeyBag, let keyPassword?):
            let decrypted = PKCS12_decrypt_skey(bag, keyPassword, -1)
            defer { PKCS8_PRIV_KEY_INFO_free(decrypted) }
            try add(key: decrypted.flatMap { EVP_PKCS82PKEY($0) })
        default: break
        }
    }
}
