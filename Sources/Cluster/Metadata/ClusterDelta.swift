import MartletBytes
import MartletCollections

/// A metadata record does not fit the records before it: the log is damaged, or another program has written it.
public struct MetadataReplayError: Error, Equatable, Sendable, CustomStringConvertible {
    public enum Reason: Error, Equatable, Sendable {
        /// Records are missing before this one.
        case gap(expected: Int64)
        case unknownTopic(UUID)
        case topicExists(String)
        case partitionOutOfOrder(topic: String, partition: Int32)
        case unknownBroker(NodeID)
    }

    public let offset: Int64
    public let reason: Reason

    public var description: String {
        switch reason {
        case .gap(let expected): "metadata record \(offset): record \(expected) is missing"
        case .unknownTopic(let id): "metadata record \(offset): no topic has the id \(id)"
        case .topicExists(let name): "metadata record \(offset): topic \(name) exists already"
        case .partitionOutOfOrder(let topic, let partition):
            "metadata record \(offset): partition \(partition) of \(topic) is out of order"
        case .unknownBroker(let id): "metadata record \(offset): broker \(id) is not registered with the record's epoch"
        }
    }
}

/// The changes that records make to an image, and the resulting image.
public struct ClusterDelta: Sendable {
    /// The image before the changes.
    public let base: ClusterImage
    /// The image after the records that were replayed so far.
    public private(set) var image: ClusterImage
    /// Topics that are new or have changed partitions. A topic that was created and then removed is in neither this set
    /// nor the next.
    public private(set) var changedTopics: Set<UUID> = []
    /// Topics of `base` that were removed, with their names.
    public private(set) var removedTopics: [UUID: String] = [:]
    /// Resources whose settings or authors changed, including removed topics that had settings.
    public private(set) var changedConfigurations: Set<ConfigurationResource> = []
    public private(set) var changedBrokers: Set<NodeID> = []
    public private(set) var aclsChanged = false
    public private(set) var accountsChanged = false
    public private(set) var featuresChanged = false
    public private(set) var clientQuotasChanged = false
    public private(set) var mirrorsChanged = false
    public private(set) var remoteChanged = false
    private var ruleOwnersChanged = false
    /// Whether a replayed record has removed or replaced a mirror's secret, which earlier records still have.
    private(set) var dropsSecret = false
    /// A copy of the topic to which the last partition records belong. Changing the topic within the image would copy
    /// it for each record.
    private var openTopic: TopicImage?
    private var replicaLists = ReplicaLists()

    public init(base: ClusterImage) {
        self.base = base
        image = base
    }

    /// True if no replayed record has changed anything.
    public var isEmpty: Bool {
        changedTopics.isEmpty && removedTopics.isEmpty && changedConfigurations.isEmpty && changedBrokers.isEmpty
            && !aclsChanged && !featuresChanged && !clientQuotasChanged && image.nextProducerId == base.nextProducerId
            && !mirrorsChanged && !remoteChanged && !accountsChanged && !ruleOwnersChanged
    }

    /// Applies the record at a position of the metadata log.
    ///
    /// - Throws: if the record does not fit the image.
    public mutating func replay(
        _ record: MetadataRecord, at position: MetadataPosition
    ) throws(MetadataReplayError) {
        try step(record, at: position)
        closeTopic()
    }

    /// Applies the next batch of the metadata log.
    ///
    /// - Throws: if the batch does not follow the image without a gap, or a record does not fit the image.
    public mutating func replay(_ batch: MetadataBatch) throws(MetadataReplayError) {
        let expected = image.position.offset + 1
        guard batch.firstOffset == expected else {
            throw MetadataReplayError(offset: batch.firstOffset, reason: .gap(expected: expected))
        }
        for (index, record) in batch.records.enumerated() {
            let position = MetadataPosition(
                offset: batch.firstOffset + Int64(index), controllerEpoch: batch.controllerEpoch)
            try step(record, at: position)
        }
        closeTopic()
    }

    private mutating func step(
        _ record: MetadataRecord, at position: MetadataPosition
    ) throws(MetadataReplayError) {
        do {
            try apply(record)
        } catch {
            throw MetadataReplayError(offset: position.offset, reason: error)
        }
        image.position = position
    }

    /// Puts the open topic back into the image.
    private mutating func closeTopic() {
        guard let topic = openTopic else { return }
        openTopic = nil
        image.topics.replace(topic)
        changedTopics.insert(topic.id)
    }

    private mutating func apply(_ record: MetadataRecord) throws(MetadataReplayError.Reason) {
        if case .partition(let record) = record { return try apply(record) }
        closeTopic()
        switch LevelZeroEncoding.decode(record) {
        case .featureLevel(let record):
            image.features[record.name] = record.level == 0 ? nil : record.level
            featuresChanged = true
        case .formatLevel(let level):
            image.formatLevel = level
            featuresChanged = true
        case .brokerRegistration(let record): apply(record)
        case .brokerFencing(let record): try apply(record)
        case .brokerUnregistration(let record):
            guard image.brokers[record.brokerId]?.epoch == record.brokerEpoch else {
                throw .unknownBroker(record.brokerId)
            }
            image.brokers[record.brokerId] = nil
            changedBrokers.insert(record.brokerId)
        case .demotion(let record):
            guard image.brokers[record.brokerId] != nil else { throw .unknownBroker(record.brokerId) }
            image.brokers[record.brokerId]?.demotion = record.demotion
            changedBrokers.insert(record.brokerId)
        case .topic(let record): try apply(record)
        case .partition: preconditionFailure("partition records are applied above")
        case .topicRemoval(let record): try apply(record)
        case .leaderEpochRise(let record): raiseLeaderEpochs(of: record.brokerId, toAtLeast: record.lowestEpoch)
        case .removal(let record): image.removals.apply(record)
        case .replicationChoice(let record): try apply(record)
        case .acl(let record):
            image.acls.apply(record)
            if record.isRemoval { image.mirrors.removeOrigins(of: .acl(record.rule)) }
            if record.isRemoval { image.ruleOwners[.acl(record.rule)] = nil }
            aclsChanged = true
        case .ruleOwner(let record):
            image.applyOwner(record)
            ruleOwnersChanged = true
        case .configuration(let record): apply(record)
        case .settingAuthor(let record): apply(record)
        case .producerIds(let record): image.nextProducerId = record.nextId
        case .clientQuota(let record): apply(record)
        case .account(let record):
            image.accounts.apply(record)
            accountsChanged = true
        case .mirror(let record):
            if image.mirrors.dropsSecret(record) { dropsSecret = true }
            image.mirrors.apply(record, image.topics)
            mirrorsChanged = true
        case .remote(let record):
            image.remote.apply(record, topics: image.topics)
            remoteChanged = true
        }
    }

    /// The symptoms of an earlier process say nothing about a new one, so a restart ends an automatic demotion.
    private mutating func apply(_ record: BrokerRegistrationRecord) {
        var broker = BrokerImage(registration: record)
        if let previous = image.brokers[record.brokerId], let demotion = previous.demotion {
            let isSameProcess = previous.registration.incarnationId == record.incarnationId
            if isSameProcess || !demotion.isAutomatic { broker.demotion = demotion }
        }
        image.brokers[record.brokerId] = broker
        changedBrokers.insert(record.brokerId)
    }

    private mutating func apply(_ record: BrokerFencingRecord) throws(MetadataReplayError.Reason) {
        guard var broker = image.brokers[record.brokerId], broker.epoch == record.brokerEpoch else {
            throw .unknownBroker(record.brokerId)
        }
        broker.registration.isFenced = record.isFenced
        broker.registration.isStopping = record.isStopping
        image.brokers[record.brokerId] = broker
        changedBrokers.insert(record.brokerId)
    }

    private mutating func apply(_ record: TopicRecord) throws(MetadataReplayError.Reason) {
        guard image.topics.id(of: record.name) == nil, image.topics[record.id] == nil else {
            throw .topicExists(record.name)
        }
        image.topics.insert(
            TopicImage(name: record.name, id: record.id, partitions: [], replication: record.replication))
        changedTopics.insert(record.id)
    }

    private mutating func apply(_ record: ReplicationChoiceRecord) throws(MetadataReplayError.Reason) {
        guard var topic = image.topics[record.topicId] else { throw .unknownTopic(record.topicId) }
        topic.replication = record.choice
        image.topics.replace(topic)
        changedTopics.insert(topic.id)
    }

    private mutating func apply(_ record: PartitionRecord) throws(MetadataReplayError.Reason) {
        if openTopic?.id != record.topicId {
            closeTopic()
            openTopic = image.topics[record.topicId]
        }
        guard let count = openTopic?.partitions.count, let name = openTopic?.name else {
            throw .unknownTopic(record.topicId)
        }
        let state = replicaLists.sharing(record.state)
        switch Int(record.partition) {
        case 0..<count:
            let key = TopicIDPartition(topicID: record.topicId, partition: record.partition)
            if let before = openTopic?.partitions[Int(record.partition)] {
                image.noteMove(of: key, from: before, to: state)
            }
            openTopic?.partitions[Int(record.partition)] = state
        case count: openTopic?.partitions.append(state)
        default: throw .partitionOutOfOrder(topic: name, partition: record.partition)
        }
    }

    private mutating func apply(_ record: TopicRemovalRecord) throws(MetadataReplayError.Reason) {
        guard let topic = image.topics[record.topicId] else { throw .unknownTopic(record.topicId) }
        image.topics.remove(topic)
        image.noteDeletion(of: topic)
        changedTopics.remove(topic.id)
        image.remote.remove(topic, formatLevel: image.formatLevel)
        if image.mirrors.removeMirroredTopic(topic.id) { mirrorsChanged = true }
        if base.topics[topic.id] != nil { removedTopics[topic.id] = topic.name }
        let resource = ConfigurationResource.topic(topic.name)
        guard image.configurations[resource] != nil else { return }
        image.configurations[resource] = nil
        changedConfigurations.insert(resource)
    }

    private mutating func raiseLeaderEpochs(of brokerId: NodeID, toAtLeast lowest: LeaderEpoch) {
        for var topic in image.topics.all where topic.partitions.contains(where: { $0.leader == brokerId }) {
            for index in topic.partitions.indices where topic.partitions[index].leader == brokerId {
                topic.partitions[index].leaderEpoch = max(topic.partitions[index].leaderEpoch.next, lowest)
                topic.partitions[index].partitionEpoch &+= 1
            }
            image.topics.replace(topic)
            changedTopics.insert(topic.id)
        }
    }

    private mutating func apply(_ record: ConfigurationRecord) {
        var values = image.configuration(of: record.resource)
        values[record.key] = record.value
        image.configurations[record.resource] = values.isEmpty ? nil : values
        changedConfigurations.insert(record.resource)
    }

    private mutating func apply(_ record: SettingAuthorRecord) {
        var authors = image.authors(ofGroup: record.group)
        authors[record.setting] = record.author
        image.settingAuthors[record.group] = authors.isEmpty ? nil : authors
        changedConfigurations.insert(ConfigurationResource(kind: .group, name: record.group))
    }
}

extension ClusterDelta {
    private mutating func apply(_ record: ClientQuotaRecord) {
        var quotas = image.clientQuotas[record.entity] ?? [:]
        quotas[record.key] = record.value
        if record.value == nil { image.mirrors.removeOrigins(of: .quota(record.entity, key: record.key)) }
        if record.value == nil { image.ruleOwners[.quota(record.entity, key: record.key)] = nil }
        image.clientQuotas[record.entity] = quotas.isEmpty ? nil : quotas
        clientQuotasChanged = true
    }

    /// The change from an image to a snapshot. Everything that the snapshot does not have was removed.
    ///
    /// - Throws: if a record of the snapshot does not fit those before it.
    public init(
        base: ClusterImage, snapshot: MetadataSnapshot
    ) throws(MetadataReplayError) {
        var fresh = ClusterDelta(base: .empty)
        for record in snapshot.records { try fresh.step(record, at: snapshot.position) }
        fresh.closeTopic()
        fresh.image.position = snapshot.position
        self.init(from: base, to: fresh.image)
    }

    /// The change from one image to another.
    init(from base: ClusterImage, to image: ClusterImage) {
        self.init(base: base)
        self.image = image
        for topic in base.topics.all where image.topics[topic.id] == nil { removedTopics[topic.id] = topic.name }
        for topic in image.topics.all where base.topics[topic.id] != topic { changedTopics.insert(topic.id) }
        for (resource, values) in base.configurations where image.configurations[resource] != values {
            changedConfigurations.insert(resource)
        }
        for (resource, values) in image.configurations where base.configurations[resource] != values {
            changedConfigurations.insert(resource)
        }
        let groups = base.settingAuthors.map(\.key) + image.settingAuthors.map(\.key)
        for group in groups where base.settingAuthors[group] != image.settingAuthors[group] {
            changedConfigurations.insert(ConfigurationResource(kind: .group, name: group))
        }
        for id in Set(base.brokers.keys).union(image.brokers.keys) where base.brokers[id] != image.brokers[id] {
            changedBrokers.insert(id)
        }
        mirrorsChanged = base.mirrors != image.mirrors
        remoteChanged = base.remote != image.remote
        aclsChanged = base.acls != image.acls
        accountsChanged = base.accounts != image.accounts
        featuresChanged = base.featureLevels != image.featureLevels
        clientQuotasChanged = base.clientQuotas != image.clientQuotas
        ruleOwnersChanged = base.ruleOwners != image.ruleOwners
    }
}
