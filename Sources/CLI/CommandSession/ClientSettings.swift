import Glibc
import MartletArgumentParsing
import MartletConfiguration
import MartletKafkaConnections
import MartletKerberos
import MartletPlainText
import MartletSASL
import MartletTLS
import MartletTextFormats

/// A file with the properties of Kafka's clients. Those that commands have no use for are ignored.
package struct ClientSettings {
    private var values: [String: String] = [:]
    package private(set) var security = LinkSecurity.plaintext

    package init() {}

    package init(values: [String: String]) throws {
        if let objection = ClientProperty.objection(toKeys: values.keys) { throw ValidationError(objection) }
        self.values = values
        security = try LinkSecurity(clientProperties: values)
    }

    package init(path: String) throws {
        do {
            try self.init(values: PropertiesFile(readPropertiesText(path)).values)
        } catch let error as UnreadableFile {
            throw ValidationError("\(error)")
        } catch let error as PropertiesFile.InvalidEscape {
            throw ValidationError("\(path), line \(error.line): \\u needs four hexadecimal digits")
        } catch {
            throw ValidationError("\(path): \(error)")
        }
    }

    /// The settings for TLS and the login, with the contents of key stores, trust stores and keytabs in place of their paths.
    package func securityWithoutFiles() throws -> [String: String] {
        var inlined = values.filter { ClientProperty.isOfSecurity($0.key) && !$0.key.hasPrefix("ssl.") }
        for key in ["ssl.endpoint.identification.algorithm", "ssl.enabled.protocols", "ssl.cipher.suites"] {
            inlined[key] = values[key]
        }
        let tls = try TLSSettings { values[$0] }
        let identity = try tls.identities().first
        let authorities = try tls.authorities()
        inlined["ssl.keystore.key"] = identity?.keyPEM
        inlined["ssl.keystore.certificate.chain"] = identity?.chainPEM
        if !authorities.isEmpty { inlined["ssl.truststore.certificates"] = authorities.map(\.pem).joined() }
        if let kerberos = security.kerberos {
            kerberos.replaceFiles(in: &inlined, by: try Self.keys(of: kerberos))
        }
        return inlined
    }

    /// Only the keys of the login's own principal, although its keytab may have others.
    private static func keys(of login: KerberosLogin) throws -> [KerberosKey] {
        if case .keys(let keys)? = login.secret { return keys }
        guard case .keytab(let name)? = login.secret, let principal = login.principal else {
            throw ValidationError("a mirror needs a keytab for Kerberos, since it runs longer than a ticket lasts")
        }
        let keys = try Keytab.read(name, for: principal).keys
        guard !keys.isEmpty else { throw ValidationError("the keytab has no key for \(principal)") }
        return keys
    }

    /// - Throws: if the file has a key that can only be meant as this one.
    func refuseMisspelling(of key: String) throws {
        guard let misspelt = values.keys.sorted().first(where: { nearest(to: $0, among: [key]) != nil }) else { return }
        throw ValidationError("the client's settings have the unknown key \(misspelt)", hint: "Did you mean \(key)?")
    }

    package subscript(key: String) -> String? { values[key] }
}

/// Makes MIT's library read this file in place of `/etc/krb5.conf`.
///
/// It sets an environment variable, so it must be called before another thread runs that could read the environment.
package func useKerberosConfiguration(at path: String) {
    setenv("KRB5_CONFIG", path, 1)
}
