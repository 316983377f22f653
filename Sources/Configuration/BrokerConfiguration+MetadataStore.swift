extension BrokerConfiguration {
    /// The etcd with the metadata of a cluster.
    public struct MetadataStore: Sendable, Equatable {
        /// `etcd://HOST:PORT,HOST:PORT/NAME`. The form is not checked yet.
        public let address: String
        public let user: String?
        /// Set if `user` is.
        public let passwordFile: String?
        public let authoritiesFile: String?
        public let certificateFile: String?
        public let keyFile: String?
        /// Whether old revisions may be deleted.
        public let compactsHistory: Bool

        /// A store that needs no user and no files.
        public init(address: String) {
            self.address = address
            (user, passwordFile, authoritiesFile, certificateFile, keyFile) = (nil, nil, nil, nil, nil)
            compactsHistory = true
        }

        /// Returns nil for a broker that is alone.
        init?(_ settings: BrokerSettings, _ problems: inout [ConfigurationProblem]) {
            func text(_ key: String) -> String? {
                settings.value(of: key).map(\.text).flatMap { $0.isEmpty ? nil : $0 }
            }
            func require(_ condition: Bool, _ key: String, _ message: String) {
                if condition { return }
                problems.append(ConfigurationProblem(key: key, origin: settings.origin(of: key), message: message))
            }
            let (userKey, passwordKey) = ("martlet.metadata.store.user", "martlet.metadata.store.password.file")
            let (authoritiesKey, certificateKey, keyKey) = (
                "martlet.metadata.store.ca.file", "martlet.metadata.store.certificate.file",
                "martlet.metadata.store.key.file"
            )
            (user, passwordFile) = (text(userKey), text(passwordKey))
            (authoritiesFile, certificateFile, keyFile) = (text(authoritiesKey), text(certificateKey), text(keyKey))
            compactsHistory = settings.value(of: "martlet.metadata.store.compact")?.boolean ?? true
            guard let address = text("martlet.metadata.store") else {
                for key in [userKey, passwordKey, authoritiesKey, certificateKey, keyKey] {
                    require(text(key) == nil, key, "needs martlet.metadata.store, which names the etcd")
                }
                return nil
            }
            self.address = address
            require(user == nil || passwordFile != nil, userKey, "needs \(passwordKey)")
            require(passwordFile == nil || user != nil, passwordKey, "needs \(userKey)")
            require(certificateFile == nil || keyFile != nil, certificateKey, "needs \(keyKey)")
            require(keyFile == nil || certificateFile != nil, keyKey, "needs \(certificateKey)")
            for key in [authoritiesKey, certificateKey] {
                require(address.hasPrefix("etcds://") || text(key) == nil, key, "needs an address with etcds://")
            }
        }
    }

    /// The name of the listener for connections between brokers.
    static func interBrokerListener(
        _ settings: BrokerSettings, _ listeners: [Listener], _ problems: inout [ConfigurationProblem]
    ) -> String? {
        guard let (key, name) = settings.chosenInterBrokerListener else { return listeners.first?.name }
        let served = listeners.first { $0.name == name }?.securityProtocol.rawValue
        if let served, let wanted = settings.written["security.inter.broker.protocol"], wanted.text != served {
            problems.append(
                ConfigurationProblem(
                    key: "security.inter.broker.protocol", origin: wanted.origin,
                    message: "the listener \(name) speaks \(served)"))
        }
        if !listeners.contains(where: { $0.name == name }) {
            problems.append(
                ConfigurationProblem(
                    key: key, origin: settings.origin(of: key), message: "\(name) is not a listener of this broker"))
        }
        return name
    }
}

extension BrokerSettings {
    /// The name of the listener that is chosen for brokers, and the key that chooses it. As in Kafka, a protocol stands for
    /// the listener of its name.
    var chosenInterBrokerListener: (key: String, name: String)? {
        ["inter.broker.listener.name", "security.inter.broker.protocol"]
            .map { (key: $0, name: written[$0]?.text.uppercased() ?? "") }.first { !$0.name.isEmpty }
    }
}
