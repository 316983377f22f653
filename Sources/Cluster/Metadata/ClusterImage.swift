import MartletBytes
import MartletCollections
import MartletConfiguration

/// A registered broker.
public struct BrokerImage: Sendable, Equatable {
    public internal(set) var registration: BrokerRegistrationRecord
    /// nil unless the broker is demoted. A demoted broker may be active all the same.
    public internal(set) var demotion: Demotion?

    public var id: NodeID { registration.brokerId }
    public var epoch: BrokerEpoch { registration.brokerEpoch }
    public var isFenced: Bool { registration.isFenced }
    /// A clean stop has begun: the broker gets no partition to lead and joins no in-sync replicas.
    public var isStopping: Bool { registration.isStopping }
    /// Whether the broker may lead partitions and join in-sync replicas.
    public var isActive: Bool { !isFenced && !isStopping }

    /// The address of the listener with this name; nil if the broker has none.
    public func endpoint(_ listener: String) -> BrokerEndpoint? {
        registration.endpoints.first { $0.listener == listener }
    }
}

/// A position in the metadata log: the offset of a record, and the epoch of the controller that wrote it.
public struct MetadataPosition: Sendable, Equatable {
    /// -1 before the first record.
    public var offset: Int64
    public var controllerEpoch: Int32

    public init(offset: Int64, controllerEpoch: Int32) {
        self.offset = offset
        self.controllerEpoch = controllerEpoch
    }

    public static let start = MetadataPosition(offset: -1, controllerEpoch: 0)
}

/// The cluster's metadata at one position of the metadata log. An image never changes. Copies are cheap, and a later
/// image shares all unchanged parts with it.
public struct ClusterImage: Sendable, Equatable {
    /// The position of the last record that the image includes.
    public internal(set) var position = MetadataPosition.start
    public internal(set) var topics = TopicsImage()
    public internal(set) var removals = Removals()
    public internal(set) var brokers: [NodeID: BrokerImage] = [:]
    public internal(set) var acls = AclsImage()
    public internal(set) var accounts = Accounts()
    public internal(set) var mirrors = MirrorsImage()
    public internal(set) var remote = RemoteImage()
    /// Settings made at run time.
    public internal(set) var configurations: PersistentMap<ConfigurationResource, [String: String]> = [:]
    /// By the names of the group and of the setting.
    var settingAuthors: PersistentMap<Name, [String: SettingAuthor]> = [:]
    /// The quotas of clients, by Kafka's names of the quotas.
    public internal(set) var clientQuotas: PersistentMap<ClientQuotaEntity, [String: Double]> = [:]
    var ruleOwners: PersistentMap<MirroredRule, [String]> = [:]
    /// The finalized level of each of Kafka's features.
    public internal(set) var features: [String: Int16] = [:]
    /// Which of Martlet's own formats may be written.
    public internal(set) var formatLevel = FormatLevel.zero
    /// The first producer id that is not allocated yet.
    public internal(set) var nextProducerId: Int64 = 0

    init() {}

    /// The image before the first record.
    public static let empty = ClusterImage()

    /// Whether several brokers may share this metadata. It has the settings then on which their decisions depend.
    /// It stays true when a cluster shrinks to a broker without etcd.
    public var isShared: Bool { configuration(of: .allBrokers)["num.partitions"] != nil }

    /// The feature by which replicas stay eligible to lead when they leave the in-sync replicas (KIP-966).
    public static let eligibleReplicasFeature = "eligible.leader.replicas.version"

    /// The level of `metadata.version` from which the host of an ACL may be a subnet: Kafka's 4.4-IV1 (KIP-1276).
    public static let metadataVersionForSubnets: Int16 = 32

    /// The finalized levels above 0 by the names of their features, including the format level.
    public var featureLevels: [String: Int16] {
        var levels = features
        levels[FormatLevel.feature.name] = formatLevel.rawValue
        return levels.filter { $0.value > 0 }
    }

    public var hasEligibleReplicas: Bool { (features[ClusterImage.eligibleReplicasFeature] ?? 0) > 0 }

    /// The broker that runs background maintenance, and that clients take for the controller: the one with the lowest
    /// id among those that are not fenced. A demoted one is the last choice. `none` if all are fenced.
    public var controllerID: NodeID {
        let unfenced = brokers.values.filter { !$0.isFenced }.map(\.id)
        return brokers.avoidingDemoted(unfenced).min() ?? .none
    }

    /// Whether a broker is registered, and neither fenced nor stopping.
    public func isActive(_ id: NodeID) -> Bool { brokers[id]?.isActive ?? false }

    /// The settings of a resource that were made at run time; empty if there are none.
    public func configuration(of resource: ConfigurationResource) -> [String: String] {
        configurations[resource] ?? [:]
    }

    /// The authors of a group's settings, by the names of the settings. A setting that was removed may have one too.
    public func authors(ofGroup group: Name) -> [String: SettingAuthor] { settingAuthors[group] ?? [:] }

    /// Resources that have settings made at run time, in no particular order.
    public var configuredResources: some Sequence<ConfigurationResource> { configurations.lazy.map(\.key) }

    /// The quotas of every entity that has some, in no particular order.
    public var allClientQuotas: some Sequence<(entity: ClientQuotaEntity, values: [String: Double])> {
        clientQuotas.lazy.map { ($0.key, $0.value) }
    }

    /// The quotas of an entity; empty if there are none.
    public func quotas(of entity: ClientQuotaEntity) -> [String: Double] { clientQuotas[entity] ?? [:] }

    /// The sources of topic settings, with the defaults of one broker.
    public func topicSettings(_ settings: BrokerSettings, brokerId: NodeID) -> TopicSettings {
        TopicSettings(
            settings: keepingRetention(in: settings, of: brokerId), broker: configuration(of: .broker(brokerId)),
            cluster: configuration(of: .allBrokers))
    }

    /// The settings of a broker, including those made at run time.
    public func liveSettings(_ settings: BrokerSettings, brokerId: NodeID) -> LiveSettings {
        topicSettings(settings, brokerId: brokerId).live
    }

    /// The records that turn an empty image into this one, in an order in which they can be replayed. They have the
    /// forms in which the image's format level stores them.
    public func snapshotRecords() -> [MetadataRecord] {
        var records: [MetadataRecord] = []
        if formatLevel > .zero { records.append(.formatLevel(formatLevel)) }
        for (name, level) in features.sorted(by: { $0.key < $1.key }) {
            records.append(.featureLevel(FeatureLevelRecord(name: name, level: level)))
        }
        for broker in brokers.values.sorted(by: { $0.id < $1.id }) {
            records.append(.brokerRegistration(broker.registration))
            if let demotion = broker.demotion {
                records.append(.demotion(DemotionRecord(brokerId: broker.id, demotion: demotion)))
            }
        }
        for topic in topics.all.sorted(by: { $0.name < $1.name }) {
            records.append(.topic(TopicRecord(name: topic.name, id: topic.id, replication: topic.replication)))
            for (partition, state) in topic.partitions.enumerated() {
                records.append(
                    .partition(PartitionRecord(topicId: topic.id, partition: Int32(partition), state: state)))
            }
        }
        records += removals.snapshotRecords.map { .removal($0) }
        records += acls.all.sorted().map { .acl(AclRecord($0)) }
        let resources = configurations.sorted {
            ($0.key.kind.rawValue, $0.key.name) < ($1.key.kind.rawValue, $1.key.name)
        }
        for (resource, values) in resources {
            for (key, value) in values.sorted(by: { $0.key < $1.key }) {
                records.append(.configuration(ConfigurationRecord(resource: resource, key: key, value: value)))
            }
        }
        for (group, authors) in settingAuthors.sorted(by: { $0.key < $1.key }) {
            for (setting, author) in authors.sorted(by: { $0.key < $1.key }) {
                records.append(.settingAuthor(SettingAuthorRecord(group: group, setting: setting, author: author)))
            }
        }
        records += clientQuotaRecords()
        records += ruleOwnerRecords
        records += accounts.snapshotRecords.map { .account($0) }
        records += mirrors.snapshotRecords.map { .mirror($0) }
        records += remote.snapshotRecords.map { .remote($0) }
        records += remote.deletionRecords.map { .remote($0) }
        if nextProducerId > 0 {
            records.append(
                .producerIds(ProducerIdsRecord(brokerId: .none, brokerEpoch: .unknown, nextId: nextProducerId)))
        }
        return records.storable(startingAt: formatLevel)
    }

    private func clientQuotaRecords() -> [MetadataRecord] {
        let entities = clientQuotas.sorted { left, right in
            left.key.parts.map(\.sortKey).lexicographicallyPrecedes(right.key.parts.map(\.sortKey))
        }
        return entities.flatMap { entity, quotas in
            quotas.sorted { $0.key < $1.key }.map { key, value in
                .clientQuota(ClientQuotaRecord(entity: entity, key: key, value: value))
            }
        }
    }
}

extension ClientQuotaEntity.Part {
    fileprivate var sortKey: Name { "\(kind.rawValue)\(name == nil ? "" : "=")\(name ?? "")" }
}
