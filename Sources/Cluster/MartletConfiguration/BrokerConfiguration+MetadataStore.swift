import MartletSASL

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
        /// Whether a new broker may found the cluster.
        public let createsCluster: Bool

        /// Returns nil for a broker that is alone. It may have the other keys, for the store that it grows to.
        init?(_ settings: BrokerSettings, _ problems: inout [ConfigurationProblem]) {
            func require(_ needed: BrokerSetting<String?>, for setting: BrokerSetting<String?>) {
                guard settings[needed]?.nilIfEmpty == nil else { return }
                problems += settings.problemsIfSet(setting, message: "needs \(needed.name)")
            }
            require(.metadataStorePasswordFile, for: .metadataStoreUser)
            require(.metadataStoreUser, for: .metadataStorePasswordFile)
            require(.metadataStoreKeyFile, for: .metadataStoreCertificateFile)
            require(.metadataStoreCertificateFile, for: .metadataStoreKeyFile)
            guard let address = settings[.metadataStore]?.nilIfEmpty else { return nil }
            self.init(at: address, settings, &problems)
        }

        fileprivate init(at address: String, _ settings: BrokerSettings, _ problems: inout [ConfigurationProblem]) {
            self.address = address
            user = settings[.metadataStoreUser]?.nilIfEmpty
            passwordFile = settings[.metadataStorePasswordFile]?.nilIfEmpty
            authoritiesFile = settings[.metadataStoreCaFile]?.nilIfEmpty
            certificateFile = settings[.metadataStoreCertificateFile]?.nilIfEmpty
            keyFile = settings[.metadataStoreKeyFile]?.nilIfEmpty
            compactsHistory = settings[.metadataStoreCompact]
            createsCluster = settings[.metadataStoreCreate]
            if !address.hasPrefix("etcds://") {
                let message = "needs an address with etcds://"
                problems += settings.problemsIfSet(.metadataStoreCaFile, message: message)
                problems += settings.problemsIfSet(.metadataStoreCertificateFile, message: message)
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
        if let served, let wanted = settings.explicit(.securityInterBrokerProtocol), wanted.text != served {
            problems.append(
                ConfigurationProblem(
                    key: BrokerSetting.securityInterBrokerProtocol.name, origin: wanted.origin,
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
    fileprivate func problemsIfSet(_ setting: BrokerSetting<String?>, message: String) -> [ConfigurationProblem] {
        self[setting]?.nilIfEmpty == nil ? [] : [problem(with: setting, message: message)]
    }

    /// The name of the listener that is chosen for brokers, and the key that chooses it. As in Kafka, a protocol stands
    /// for the listener of its name.
    package var chosenInterBrokerListener: (key: String, name: String)? {
        [BrokerSetting.interBrokerListenerName.name, BrokerSetting.securityInterBrokerProtocol.name]
            .map { (key: $0, name: written[$0]?.text.uppercased() ?? "") }.first { !$0.name.isEmpty }
    }
}
