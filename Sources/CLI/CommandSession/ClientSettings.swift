import MartletArgumentParsing
import MartletConfiguration
import MartletKafkaConnections
import MartletMirroring
import MartletPlainText
import MartletTLS
import MartletTextFormats

/// A file with the properties of Kafka's clients. Those that commands have no use for are ignored.
package struct ClientSettings {
    private var values: [String: String] = [:]
    package private(set) var security = LinkSecurity.plaintext

    package init() {}

    package init(values: [String: String]) throws {
        self.values = values
        security = try LinkSecurity(clientProperties: values)
    }

    package init(path: String) throws {
        do {
            try self.init(values: PropertiesFile(readText(path)).values)
        } catch let error as UnreadableFile {
            throw ValidationError("\(error)")
        } catch let error as PropertiesFile.InvalidEscape {
            throw ValidationError("\(path), line \(error.line): \\u needs four hexadecimal digits")
        } catch {
            throw ValidationError("\(path): \(error)")
        }
    }

    /// The settings for TLS and the login, with the contents of key and trust stores in place of their paths.
    package func securityWithoutFiles() throws -> [String: String] {
        var inlined = values.filter { MirrorSettings.isOfSecurity($0.key) && !$0.key.hasPrefix("ssl.") }
        for key in ["ssl.endpoint.identification.algorithm", "ssl.enabled.protocols", "ssl.cipher.suites"] {
            inlined[key] = values[key]
        }
        let tls = try TLSSettings { values[$0] }
        let (identity, authorities) = try (tls.identities().first, tls.authorities())
        (inlined["ssl.keystore.key"], inlined["ssl.keystore.certificate.chain"]) = (
            identity?.keyPEM, identity?.chainPEM
        )
        if !authorities.isEmpty { inlined["ssl.truststore.certificates"] = authorities.map(\.pem).joined() }
        return inlined
    }

    package subscript(key: String) -> String? { values[key] }
}
