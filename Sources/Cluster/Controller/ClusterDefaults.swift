import MartletBytes
import MartletConfiguration
import MartletKafkaProtocol
import MartletMetadata

/// Settings on which decisions depend. In a cluster every broker decides, so all must use the same values: the metadata has
/// them as settings for all brokers. A broker that is alone uses its own configuration.
enum ClusterDefaults {
    static let partitionCount = BrokerSetting.numPartitions.name
    static let replicationFactor = BrokerSetting.defaultReplicationFactor.name
    static let uncleanElection = TopicKey.uncleanLeaderElectionEnable.name

    /// The settings that the first broker of a cluster stores. Factors of internal topics are stored only if they are set.
    private static let always = [partitionCount, replicationFactor, uncleanElection]

    static let internalFactors = [
        "__consumer_offsets": BrokerSetting.offsetsTopicReplicationFactor.name,
        "_schemas": BrokerSetting.registryReplicationFactor.name,
        "__transaction_state": BrokerSetting.transactionStateLogReplicationFactor.name,
    ]

    /// How many replicas an internal topic gets without a chosen factor, if there are as many brokers.
    static let automaticFactor = Int(InternalTopic.defaultReplicationFactor)

    static let names = Set(always).union(internalFactors.values)

    /// The values of a broker's own configuration.
    static func values(of settings: BrokerSettings) -> [(name: String, text: String)] {
        let set = internalFactors.values.sorted().filter { settings.written[$0] != nil }
        return (always + set).compactMap { name in
            guard let text = settings.written[name]?.text ?? BrokerKeys.key(name)?.defaultText else { return nil }
            return (name, text)
        }
    }

    /// Checks a change of the settings for all brokers. Kafka's brokers have these settings in their files, so Kafka
    /// refuses to change them while brokers run.
    static func check(from before: [String: String], to after: [String: String]) throws(ControllerError) {
        for name in names.sorted() where before[name] != after[name] {
            guard let text = after[name] else {
                throw ControllerError(.invalidConfig, "Cluster-level \(name) cannot be removed: set another value.")
            }
            do {
                _ = try BrokerKeys.key(name)?.parse(text)
            } catch {
                throw ControllerError(.invalidConfig, error.message)
            }
        }
    }
}

extension Controller {
    var defaultPartitionCount: Int32 {
        stored(ClusterDefaults.partitionCount).map { Int32(clamping: $0) } ?? configuration.topics.partitionCount
    }

    package var defaultReplicationFactor: Int16 {
        stored(ClusterDefaults.replicationFactor).map { Int16(clamping: $0) } ?? configuration.topics.replicationFactor
    }

    /// The replication factor that was configured for an internal topic; nil if none was.
    func chosenReplicationFactor(ofInternal topic: String) -> Int16? {
        if let factor = ClusterDefaults.internalFactors[topic].flatMap(stored) { return Int16(clamping: factor) }
        return image.isShared ? nil : configuration.topics.internalTopics[topic]?.replicationFactor
    }

    /// Forgets the factors of internal topics that only reflect how many brokers are left after one was removed. Moving
    /// the replicas off that broker has stored them, and they would keep the topics from growing with the cluster
    /// again.
    ///
    /// A factor that this broker's own configuration has too stays, if there are enough brokers for it.
    func releaseInternalFactors() -> [MetadataRecord] {
        let left = image.brokers.count
        guard image.isShared, left < ClusterDefaults.automaticFactor else { return [] }
        let own = ClusterDefaults.values(of: configuration.settings)
        var update = SettingsUpdate(self)
        for key in ClusterDefaults.internalFactors.values.sorted() {
            guard let factor = stored(key), factor == left || left == 1 else { continue }
            let isConfigured = factor == left && own.contains { $0.name == key && Int($0.text) == factor }
            if !isConfigured { update.set(key, of: .allBrokers, to: nil) }
        }
        return update.records
    }

    /// Makes the retention that was set for a broker that was alone the default of its new cluster. Otherwise:
    ///
    /// 1. The broker has `log.retention.ms=-1` in its file, and grows. The new brokers lack that line.
    /// 2. A topic moves to them, and they delete its records that are older than seven days.
    ///
    /// Built-in defaults are not stored. They would overrule a longer retention that is put into the files later.
    func sharedRetention() -> [MetadataRecord] {
        // The brokers of a new or a restored cluster have not run yet.
        guard let own = image.brokers[nodeId], own.registration.incarnationId != .zero else { return [] }
        var update = SettingsUpdate(self)
        for key in TopicKey.cleanupKeys {
            let effective = topicSettings.effective(key)
            guard effective.source != .defaultValue, let name = key.brokerKeys.first?.name else { continue }
            update.set(name, of: .allBrokers, to: effective.text)
        }
        let minutes = liveSettings.offsetsRetentionMinutes
        if minutes != BrokerSetting.offsetsRetentionMinutes.defaultValue {
            update.set(BrokerSetting.offsetsMinRetentionMinutes.name, of: .allBrokers, to: "\(minutes)")
        }
        return update.records
    }

    private func stored(_ name: String) -> Int? {
        guard let text = image.configuration(of: .allBrokers)[name] else { return nil }
        return (try? BrokerKeys.key(name)?.parse(text)).map { Int(clamping: $0.integer) }
    }
}
