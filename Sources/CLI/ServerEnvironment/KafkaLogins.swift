import MartletConfiguration
import MartletCryptography
import MartletPlainText
import MartletSASL

/// The settings of SASL that Kafka's images take from a JAAS file, or from Bitnami's lists of users. Bitnami's default user, whose
/// password is public, is never created.
struct KafkaLogins {
    private typealias User = (name: String, password: String)

    private static let kafkaModules = "org.apache.kafka.common.security."
    private static let bitnamiFiles = [
        "/bitnami/kafka/config/kafka_jaas.conf", "/opt/bitnami/kafka/config/kafka_jaas.conf",
    ]
    private static let bitnamiMechanisms = "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512"

    private(set) var defaults: [String: ConfigurationInput.Derived] = [:]
    private(set) var warnings: [String] = []
    private let variables: KafkaVariables
    private let settings: BrokerSettings
    private var clients: [User] = []
    private var broker: User?
    private var file: (sections: [String: [JAASEntry]], origin: ConfigurationOrigin)?

    init(_ variables: KafkaVariables, settings: BrokerSettings, listeners: [Listener]) {
        self.variables = variables
        self.settings = settings
        let listeners = listeners.filter(\.securityProtocol.usesSASL)
        let names = variables.take("KAFKA_BROKER_USER", "KAFKA_CLIENT_USERS")
        guard !listeners.isEmpty else {
            if let names {
                variables.refuse(
                    names.origin, "needs a listener with SASL_SSL or SASL_PLAINTEXT: no client has to log in")
            }
            return
        }
        clients = users(names, variables.take("KAFKA_BROKER_PASSWORD", "KAFKA_CLIENT_PASSWORDS"))
        broker = users(variables.take("KAFKA_INTER_BROKER_USER"), variables.take("KAFKA_INTER_BROKER_PASSWORD")).first
        readFile()
        if variables.areBitnamis || !clients.isEmpty {
            defaults[BrokerSetting.saslEnabledMechanisms.name] =
                variables.take("KAFKA_CFG_SASL_ENABLED_MECHANISMS") ?? .init(Self.bitnamiMechanisms, .bitnami)
            if clients.isEmpty, file == nil {
                warnings.append(
                    "Bitnami's default user is not created: set KAFKA_CLIENT_USERS and KAFKA_CLIENT_PASSWORDS")
            }
        }
        for listener in listeners {
            for mechanism in mechanisms(of: listener) { configure(mechanism, on: listener) }
        }
        if listeners.flatMap(mechanisms).contains(where: { $0.scram != nil }) { storeUsers() }
    }

    private func users(_ names: ConfigurationInput.Derived?, _ passwords: ConfigurationInput.Derived?) -> [User] {
        guard let origin = (passwords ?? names)?.origin else { return [] }
        let lists = [names?.value ?? "user", passwords?.value ?? ""].map {
            $0.split { ",;".contains($0) || $0.isWhitespace }.map(String.init)
        }
        if lists[0].count != lists[1].count {
            variables.refuse(
                origin,
                "each user needs one password, without commas, semicolons and spaces; there is no default password")
        }
        return zip(lists[0], lists[1]).map { ($0, $1) }
    }

    private mutating func readFile() {
        let option = variables.takePath(of: .jaas)
        let named = option?.value
        // Files for Bitnami's image name its JAAS file also where there is none.
        let own = named.flatMap { Self.bitnamiFiles.contains($0) ? nil : $0 }
        guard let path = own ?? Self.bitnamiFiles.first(where: variables.files.exists),
            let text = variables.content(of: path, option?.origin ?? .bitnami)
        else { return }
        do throws(SaslError) {
            let sections = try JAASEntry.sections(ofFile: text.value).filter { $0.key.hasSuffix("KafkaServer") }
            for entry in sections.values.joined() { try entry.requireServedModule() }
            file = (sections, text.origin)
        } catch {
            variables.refuse(text.origin, "\(path) cannot be used: \(error)")
        }
    }

    private func mechanisms(of listener: Listener) -> [SaslMechanism] {
        let key = ListenerSettings(settings, listener: listener.name).name(of: BrokerSetting.saslEnabledMechanisms.name)
        let names = settings.written[key]?.text ?? defaults[key]?.value ?? SaslMechanism.gssapi.rawValue
        return names.split(separator: ",").compactMap { SaslMechanism(rawValue: String($0).trimmingSpace) }
    }

    private mutating func configure(_ mechanism: SaslMechanism, on listener: Listener) {
        let own = ListenerSettings(settings, listener: listener.name, mechanism: mechanism.rawValue)
        let plainKey = BrokerSetting.saslPlainWithoutTls.name
        if mechanism == .plain, !listener.securityProtocol.usesTLS, own.explicit(.saslPlainWithoutTls) == nil {
            defaults[listener.prefix + plainKey] = .init("true", .container)
            warnings.append(
                "passwords reach \(listener.name) unencrypted, since it has the mechanism PLAIN without TLS")
        }
        guard own.explicit(.saslJaasConfig) == nil, let entry = entry(for: mechanism, on: listener)
        else { return }
        defaults["\(listener.prefix)\(mechanism.rawValue.lowercased()).sasl.jaas.config"] = .init(
            entry.text, file?.origin ?? .environment(variable: "KAFKA_CLIENT_PASSWORDS"))
    }

    private func entry(for mechanism: SaslMechanism, on listener: Listener) -> JAASEntry? {
        let kind = mechanism == .plain ? "Plain" : mechanism == .oauthBearer ? "OAuthBearer" : "Scram"
        let kafkaModule = "\(Self.kafkaModules)\(kind.lowercased()).\(kind)LoginModule"
        let module = mechanism == .gssapi ? JAASEntry.kerberosModule : kafkaModule
        if let sections = file?.sections {
            return (sections["\(listener.name.lowercased()).KafkaServer"] ?? sections["KafkaServer"])?.first {
                $0.loginModule == module
            }
        }
        var users = clients
        var options = [String: String]()
        if let broker, listener.name == settings.chosenInterBrokerListener?.name ?? "INTERNAL" {
            users = users + [broker]
            options = ["username": broker.name, "password": broker.password]
        }
        for user in users where mechanism == .plain { options["user_\(user.name)"] = user.password }
        let takesPasswords = mechanism == .plain || mechanism.scram != nil
        return takesPasswords && !options.isEmpty ? JAASEntry(loginModule: module, options: options) : nil
    }

    private mutating func storeUsers() {
        let brokerUsesScram = settings.explicit(.saslMechanismInterBrokerProtocol)?.text.hasPrefix("SCRAM") == true
        let passwords = Dictionary(clients + [brokerUsesScram ? broker : nil].compactMap(\.self)) { _, last in last }
        let entries = passwords.sorted(by: <).map {
            NamedCredential.text(user: $0, password: $1, randomBytes: [UInt8].secureRandom)
        }
        guard !entries.isEmpty else { return }
        defaults[BrokerSetting.saslInitialCredentials.name] = .init(entries.joined(separator: ","), .bitnami)
        warnings.append(
            "the users of the first start stay stored with their passwords, whatever the variables say later: see 'martlet user'"
        )
    }
}
