import SASL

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

        private enum Key {
            static let user = "martlet.metadata.store.user"
            static let password = "martlet.metadata.store.password.file"
            static let authorities = "martlet.metadata.store.ca.file"
            static let certificate = "martlet.metadata.store.certificate.file"
            static let key = "martlet.metadata.store.key.file"
        }

        /// Returns nil for a broker that is alone. It may have the other keys, for the store that it grows to.
        init?(_ settings: BrokerSettings, _ problems: inout [ConfigurationProblem]) {
            for (one, other) in [(Key.user, Key.password), (Key.certificate, Key.key)] {
                for (key, needed) in [(one, other), (other, one)] where settings.filledText(needed) == nil {
                    problems += settings.problemsIfSet(key, "needs \(needed)")
                }
            }
            guard let address = settings.filledText("martlet.metadata.store") else { return nil }
            self.init(at: address, settings, &problems)
        }

        fileprivate init(at address: String, _ settings: BrokerSettings, _ problems: inout [ConfigurationProblem]) {
            self.address = address
            (user, passwordFile) = (settings.filledText(Key.user), settings.filledText(Key.password))
            authoritiesFile = settings.filledText(Key.authorities)
            (certificateFile, keyFile) = (settings.filledText(Key.certificate), settings.filledText(Key.key))
            compactsHistory = settings.value(of: "martlet.metadata.store.compact")?.boolean ?? true
            for key in [Key.authorities, Key.certificate] where !address.hasPrefix("etcds://") {
                problems += settings.problemsIfSet(key, "needs an address with etcds://")
            }
        }
    }

    /// A store that `martlet.metadata.store` does not name, with the user and the files of this configuration.
    ///
    /// - Throws: if the address, or a setting that goes with it, is not valid.
    public func metadataStore(at address: String) throws(ConfigurationProblems) -> MetadataStore {
        var problems: [ConfigurationProblem] = []
        let store = MetadataStore(at: address, settings, &problems)
        guard problems.isEmpty else { throw ConfigurationProblems(problems: problems) }
        return store
    }

    /// The name of the listener for connections between brokers.
    static func interBrokerListener(
        _ settings: BrokerSettings, _ listeners: [Listener], _ advertised: [Listener]?,
        _ problems: inout [ConfigurationProblem]
    ) -> String? {
        guard let (key, name) = settings.chosenInterBrokerListener else {
            return listeners.map(\.name).first { (advertised ?? listeners).map(\.name).contains($0) }
        }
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
    /// Returns nil for an empty value too.
    fileprivate func filledText(_ key: String) -> String? { value(of: key).flatMap { $0.text.isEmpty ? nil : $0.text } }

    fileprivate func problemsIfSet(_ key: String, _ message: String) -> [ConfigurationProblem] {
        filledText(key) == nil ? [] : [ConfigurationProblem(key: key, origin: origin(of: key), message: message)]
    }

    /// The name of the listener that is chosen for brokers, and the key that chooses it. As in Kafka, a protocol stands for
    /// the listener of its name.
    package var chosenInterBrokerListener: (key: String, name: String)? {
        ["inter.broker.listener.name", "security.inter.broker.protocol"]
            .map { (key: $0, name: written[$0]?.text.uppercased() ?? "") }.first { !$0.name.isEmpty }
    }
}
