import Glibc
import MartletNetworking
import MartletPlainText

/// Kafka's `ssl.*` settings, and librdkafka's for the same things, with the contents of the files that they name.
public struct TLSSettings: Equatable, Sendable {
    /// The values of `ssl.client.auth`.
    public enum ClientAuthentication: String, Sendable {
        case none, requested, required
    }

    /// Keys or certificates from one setting.
    struct Source: Equatable {
        let setting: String
        /// nil if the bytes are the value of the setting.
        let path: String?
        let bytes: [UInt8]
    }

    private static let largestFile: Int64 = 64 << 20

    let keyStore: [Source]
    let trustStore: [Source]
    private(set) var revocationLists: [Source]
    let keyStorePassword: String
    let keyPassword: String
    let trustStorePassword: String
    let checksHostName: Bool
    public let clientAuthentication: ClientAuthentication
    /// The versions of TLS; empty for the default.
    let protocols: [String]
    /// Empty for the default.
    let cipherSuites: [String]

    /// Reads the files, so it blocks.
    ///
    /// - Parameter lookup: returns the value of a setting; nil if it is not set.
    /// - Throws: if a setting is invalid or conflicts with another, or a file cannot be read.
    public init(_ lookup: (String) -> String?) throws(TLSError) {
        func text(_ name: String) -> String? { lookup(name).flatMap { $0.isEmpty ? nil : $0 } }
        func list(_ name: String) -> [String] {
            (text(name) ?? "").split { $0 == "," || $0.isWhitespace }.map(String.init)
        }
        func sources(_ names: String...) throws(TLSError) -> [Source] {
            var sources: [Source] = []
            for name in names {
                guard let value = text(name) else { continue }
                let path = name.hasSuffix(".location") ? value : nil
                let bytes = path == nil ? Array(value.utf8) : try TLSSettings.read(value, of: name)
                sources.append(Source(setting: name, path: path, bytes: bytes))
            }
            return sources
        }
        for (file, value) in [
            ("ssl.keystore.location", "ssl.keystore.key"), ("ssl.truststore.location", "ssl.truststore.certificates"),
        ] where text(file) != nil && text(value) != nil {
            throw TLSError("only one of \(file) and \(value) may be set; an empty value unsets the other")
        }
        keyStore = try sources(
            "ssl.keystore.location", "ssl.keystore.key", "ssl.keystore.certificate.chain", "ssl.key.location",
            "martlet.ssl.key.location", "ssl.key.pem", "ssl.certificate.location", "ssl.certificate.pem")
        trustStore = try sources(
            "ssl.truststore.location", "ssl.truststore.certificates", "ssl.ca.location", "ssl.ca.pem")
        revocationLists = try sources("martlet.ssl.crl.location", "ssl.crl.location")
        keyStorePassword = text("ssl.keystore.password") ?? ""
        keyPassword = text("ssl.key.password") ?? keyStorePassword
        trustStorePassword = text("ssl.truststore.password") ?? ""
        checksHostName = !["", "none"].contains(lookup("ssl.endpoint.identification.algorithm") ?? "https")
        guard let authentication = ClientAuthentication(rawValue: text("ssl.client.auth") ?? "none") else {
            throw TLSError("ssl.client.auth must be required, requested or none")
        }
        clientAuthentication = authentication
        protocols = list("ssl.enabled.protocols")
        cipherSuites = list("ssl.cipher.suites")
    }

    /// The same settings, with only the revocation lists read anew.
    ///
    /// - Throws: if the file of the lists cannot be read.
    public func renewingRevocationLists() throws(TLSError) -> TLSSettings {
        var renewed = self
        renewed.revocationLists = try TLSSettings { name in revocationLists.first { $0.setting == name }?.path }
            .revocationLists
        return renewed
    }

    /// Each key of the key store with its certificates, in the order of the store; empty without a key store.
    ///
    /// - Throws: if the store cannot be parsed, has no key, or lacks the certificate of a key.
    public func identities() throws(TLSError) -> [TLSIdentity] {
        let store = try KeyStore(keyStore, password: keyStorePassword, keyPassword: keyPassword)
        guard let setting = keyStore.first?.setting else { return [] }
        guard !store.keys.isEmpty else { throw TLSError("\(setting) has no private key") }
        return try store.keys.map { key throws(TLSError) in
            guard let identity = TLSIdentity(key, among: store.certificates) else {
                throw TLSError("\(setting): there is no certificate for the private key")
            }
            return identity
        }
    }

    /// The certificates of the trust store; empty without one.
    ///
    /// - Throws: if the store cannot be parsed or has no certificate.
    public func authorities() throws(TLSError) -> [Certificate] {
        let certificates = try KeyStore(trustStore, password: trustStorePassword).certificates
        if let source = trustStore.first, certificates.isEmpty {
            throw TLSError("\(source.setting) has no certificate")
        }
        return certificates
    }

    private static func read(_ path: String, of setting: String) throws(TLSError) -> [UInt8] {
        var status = stat()
        guard stat(path, &status) == 0 else {
            let isMissing = errno == ENOENT || errno == ENOTDIR
            throw TLSError("\(setting): " + (isMissing ? "there is no file \(path)" : "\(SystemError.last(path))"))
        }
        // A pipe, whose opening could wait for ever, has the size 0.
        guard (1...largestFile).contains(numericCast(status.st_size)) else {
            throw TLSError("\(setting): \(path) is empty or too large")
        }
        do {
            return try readBytes(path)
        } catch {
            throw TLSError("\(setting): \(error)")
        }
    }
}
