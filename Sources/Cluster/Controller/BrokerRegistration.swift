import MartletBytes
import MartletConfiguration
import MartletMetadata

/// The registration of a broker that starts, or that was fenced while it was running.
public struct BrokerRegistration: Sendable {
    public var brokerId: NodeID
    /// A new id for each run of the process.
    public var incarnationId: UUID
    public var endpoints: [BrokerEndpoint]
    public var rack: String?
    public var features: [SupportedFeature]
    public var logDirectories: [UUID]
    /// False for a broker that is alone: it leads its partitions at once. In a cluster a broker is fenced until it has read
    /// its registration and opened its logs.
    public var isFenced = false
    /// The log directories whose replicas have every record that they had before. Elsewhere the broker loses its places in
    /// the in-sync and eligible replicas. Only a fenced registration uses this.
    public var keepsReplicas: [UUID]
    /// Log directories that keep only what was synced, because the last run did not end cleanly. The broker keeps its places
    /// there for topics that sync each record before they acknowledge it.
    public var keepsSyncedReplicas: [UUID] = []
    /// Partitions whose files are missing from directories that are kept otherwise.
    public var lostReplicas: Set<TopicPartition> = []
    /// Whether the lease of the registered incarnation is still alive.
    public var isPreviousAlive = false
    /// Whether other log directories than the registered ones are refused, with LEADER_NOT_AVAILABLE, unless other brokers lead all
    /// partitions of this one.
    public var needsOtherLeaders = false
    /// For a broker that is alone: `LeaderEpoch.lowest(at:)` of its start.
    public var lowestLeaderEpoch: LeaderEpoch = 0
    /// For a broker that is alone: what may have been used since the last change of its metadata.
    public var elapsedNumbers = ElapsedNumbers.zero

    public init(
        brokerId: NodeID, incarnationId: UUID, endpoints: [BrokerEndpoint], rack: String? = nil,
        features: [SupportedFeature] = FinalizedFeatures.supported, logDirectories: [UUID]
    ) {
        self.brokerId = brokerId
        self.incarnationId = incarnationId
        self.endpoints = endpoints
        self.rack = rack
        self.features = features
        self.logDirectories = logDirectories
        keepsReplicas = logDirectories
    }

    /// - Parameter configuration: that of the broker which registers.
    func record(epoch: BrokerEpoch, configuration: BrokerConfiguration) -> MetadataRecord {
        var record = BrokerRegistrationRecord(
            brokerId: brokerId, brokerEpoch: epoch, incarnationId: incarnationId, endpoints: endpoints, rack: rack,
            features: features, logDirectories: logDirectories, isFenced: isFenced)
        if configuration.settings[.formatHold] { record.features.append(FormatLevel.hold) }
        record.protections = Set(configuration.protections)
        record.hasBucket = configuration.remoteURL != nil
        return .brokerRegistration(record)
    }
}
