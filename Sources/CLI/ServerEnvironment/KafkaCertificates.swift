import MartletConfiguration
import MartletSASL

/// The settings of TLS that Kafka's images take from files in fixed places.
struct KafkaCertificates {
    typealias Settings = [String: ConfigurationInput.Derived]

    private static let secrets = "/etc/kafka/secrets"
    private static let bitnamiFolders = ["/bitnami/kafka/config/certs", "/opt/bitnami/kafka/config/certs"]

    let variables: KafkaVariables
    let listeners: [Listener]

    var defaults: Settings {
        guard listeners.contains(where: \.securityProtocol.usesTLS) else { return [:] }
        return apache.merging(bitnami) { first, _ in first }
    }

    /// Confluent's image has the same variables.
    private var apache: Settings {
        var settings = Settings()
        for store in ["keystore", "truststore"] {
            settings["ssl.\(store).location"] = variables.take("KAFKA_SSL_\(store.uppercased())_FILENAME")
                .map { .init("\(Self.secrets)/\($0.value)", $0.origin) }
        }
        for part in ["key", "keystore", "truststore"] {
            settings["ssl.\(part).password"] = variables.take("KAFKA_SSL_\(part.uppercased())_CREDENTIALS")
                .flatMap { variables.content(of: "\(Self.secrets)/\($0.value)", $0.origin) }
        }
        return settings
    }

    private var bitnami: Settings {
        var settings = Settings()
        let isPEM = variables.take("KAFKA_TLS_TYPE")?.value.uppercased() == "PEM"
        let password = variables.take("KAFKA_CERTIFICATE_PASSWORD")
        settings["ssl.key.password"] = password
        settings["ssl.truststore.location"] =
            variables.take("KAFKA_TLS_TRUSTSTORE_FILE") ?? file("kafka.truststore.\(isPEM ? "pem" : "jks")")
        if isPEM {
            for (key, name) in [
                ("ssl.keystore.certificate.chain", "kafka.keystore.pem"), ("ssl.keystore.key", "kafka.keystore.key"),
            ] {
                settings[key] = file(name).flatMap { variables.content(of: $0.value, $0.origin) }
            }
        } else {
            settings["ssl.keystore.location"] = file("kafka.keystore.jks")
            settings["ssl.keystore.password"] = password
            settings["ssl.truststore.password"] = password
        }
        // Unlike Kafka, Bitnami asks clients for certificates unless it is told not to.
        let asksByDefault =
            (variables.areBitnamis || !settings.isEmpty) && listeners.contains { $0.securityProtocol == .tls }
        settings["ssl.client.auth"] =
            variables.take("KAFKA_TLS_CLIENT_AUTH") ?? (asksByDefault ? .init("required", .bitnami) : nil)
        for listener in listeners {
            settings["\(listener.prefix)ssl.client.auth"] = variables.take("KAFKA_TLS_\(listener.name)_CLIENT_AUTH")
        }
        return settings
    }

    private func file(_ name: String) -> ConfigurationInput.Derived? {
        Self.bitnamiFolders.map { "\($0)/\(name)" }.first(where: variables.files.exists).map { .init($0, .bitnami) }
    }
}

extension ConfigurationOrigin {
    static let bitnami = derivedDefault("Bitnami's image")
    static let container = derivedDefault("--kafka-env")
}

extension Listener {
    /// What the keys of this listener's own settings begin with.
    var prefix: String { "listener.name.\(name.lowercased())." }
}
