import MartletBytes
import MartletKafkaMessages

/// A member of a modern group.
struct ModernMember: Sendable, Equatable {
    var id: Name
    var metadata = Metadata()
    var current = CurrentAssignment()

    /// What a member says about itself.
    struct Metadata: Sendable, Equatable {
        /// `group.instance.id`: identifies a static member across restarts.
        var instanceID: Name?
        var rackID: Name?
        var clientID: Name = ""
        var host = ""
        /// The topics that the member names, apart from those that its pattern matches.
        var topics: Set<Name> = []
        /// The regular expression of the subscription, if it has one.
        var pattern: Name?
        /// Milliseconds; -1 if it is not known.
        var rebalanceTimeout: Int32 = -1
        /// The assignor that the member requests, if any.
        var assignor: Name?
        /// Set for a member that uses the classic protocol.
        var classic: ClassicSide?
        /// Set for a member of a streams group.
        var streams: StreamsProcess?
    }

    /// What only members of the classic protocol have.
    struct ClassicSide: Sendable, Equatable {
        /// Milliseconds.
        var sessionTimeout: Int32
        /// Ordered by the member's preference, the most preferred first.
        var protocols: [ClassicProtocol]
    }

    var processID: String? { metadata.streams?.id }
    var isClassic: Bool { metadata.classic != nil }

    /// Whether the member has to give up partitions within its rebalance timeout. A member of the classic protocol has
    /// to join instead.
    var mustRevoke: Bool { !isClassic && current.state == .unrevoked }
}

extension ModernMember.Metadata {
    /// Applies a heartbeat. Fields that the request leaves out stay as they are.
    mutating func update(_ request: some ModernHeartbeat, client: GroupClient) {
        instanceID = request.instance ?? instanceID
        rackID = request.rackId.map { Name($0) } ?? rackID
        clientID = Name(client.clientID)
        host = client.host
        if let names = request.subscribedTopicNames { topics = Set(names.map { Name($0) }) }
        if request.rebalanceTimeoutMs != -1 { rebalanceTimeout = request.rebalanceTimeoutMs }
        classic = nil
        request.update(&self)
    }

    /// Applies the JoinGroup request of a member that uses the classic protocol.
    mutating func update(_ request: JoinGroupRequest, subscription: ClassicSubscription, client: GroupClient) {
        instanceID = request.instance ?? instanceID
        rackID = subscription.rackID.map { Name($0) } ?? rackID
        clientID = Name(client.clientID)
        host = client.host
        topics = Set(subscription.topics)
        pattern = nil
        rebalanceTimeout = Int32(clamping: request.timeouts.rebalance)
        assignor = nil
        classic = .init(sessionTimeout: request.sessionTimeoutMs, protocols: request.classicProtocols)
    }
}

// MARK: What is stored

extension ModernMember.Metadata {
    init(_ value: ConsumerGroupMemberMetadataValue) {
        instanceID = value.instanceId.map { Name($0) }
        rackID = value.rackId.map { Name($0) }
        clientID = Name(value.clientId)
        host = value.clientHost
        topics = Set(value.subscribedTopicNames.map { Name($0) })
        pattern = value.subscribedTopicRegex.flatMap { $0.isEmpty ? nil : Name($0) }
        rebalanceTimeout = value.rebalanceTimeoutMs
        assignor = value.serverAssignor.map { Name($0) }
        streams = value.streamsMetadata.map(StreamsProcess.init)
        classic = value.classicMemberMetadata.map { stored in
            .init(
                sessionTimeout: stored.sessionTimeoutMs,
                protocols: stored.supportedProtocols.map { ClassicProtocol(name: Name($0.name), metadata: $0.metadata) }
            )
        }
    }

    var value: ConsumerGroupMemberMetadataValue {
        var value = ConsumerGroupMemberMetadataValue()
        value.instanceId = instanceID?.text
        value.rackId = rackID?.text
        value.clientId = clientID.text
        value.clientHost = host
        value.subscribedTopicNames = topics.sorted().map(\.text)
        value.subscribedTopicRegex = pattern?.text ?? ""
        value.rebalanceTimeoutMs = rebalanceTimeout
        value.serverAssignor = assignor?.text
        value.streamsMetadata = streams?.value
        value.classicMemberMetadata = classic.map { classic in
            var stored = ConsumerGroupMemberMetadataValue.ClassicMemberMetadata()
            stored.sessionTimeoutMs = classic.sessionTimeout
            stored.supportedProtocols = classic.protocols.map { offered in
                ConsumerGroupMemberMetadataValue.ClassicProtocol(name: offered.name.text, metadata: offered.metadata)
            }
            return stored
        }
        return value
    }
}

extension CurrentAssignment {
    init(_ value: ConsumerGroupCurrentMemberAssignmentValue) {
        self.init(
            state: State(rawValue: value.state) ?? .unknown, epoch: value.memberEpoch,
            previousEpoch: value.previousMemberEpoch,
            assigned: CurrentAssignment.read(value.assignedPartitions, epoch: value.memberEpoch),
            revoking: CurrentAssignment.read(value.partitionsPendingRevocation, epoch: value.memberEpoch))
    }

    var value: ConsumerGroupCurrentMemberAssignmentValue {
        var value = ConsumerGroupCurrentMemberAssignmentValue()
        value.memberEpoch = epoch
        value.previousMemberEpoch = previousEpoch
        value.state = state.rawValue
        value.assignedPartitions = CurrentAssignment.rows(assigned)
        value.partitionsPendingRevocation = CurrentAssignment.rows(revoking)
        return value
    }

    /// Kafka before 4.3 stored no epochs of partitions. Such partitions get the member's epoch.
    private static func read(
        _ rows: [ConsumerGroupCurrentMemberAssignmentValue.TopicPartitions], epoch: Int32
    ) -> DatedPartitions {
        var result: DatedPartitions = [:]
        for row in rows where !row.partitions.isEmpty {
            let epochs = row.assignmentEpochs ?? []
            for (index, partition) in row.partitions.enumerated() {
                result[row.topicId, default: [:]][partition] = index < epochs.count ? epochs[index] : epoch
            }
        }
        return result
    }

    private static func rows(_ partitions: DatedPartitions)
        -> [ConsumerGroupCurrentMemberAssignmentValue.TopicPartitions]
    {
        partitions.sorted { $0.key < $1.key }.map { topic, epochs in
            let ordered = epochs.sorted { $0.key < $1.key }
            var row = ConsumerGroupCurrentMemberAssignmentValue.TopicPartitions()
            row.topicId = topic
            row.partitions = ordered.map(\.key)
            row.assignmentEpochs = ordered.map(\.value)
            return row
        }
    }
}

extension PartitionSet {
    var targetValue: ConsumerGroupTargetAssignmentMemberValue {
        var value = ConsumerGroupTargetAssignmentMemberValue()
        value.topicPartitions = ordered.map { topic, partitions in
            ConsumerGroupTargetAssignmentMemberValue.TopicPartition(topicId: topic, partitions: partitions)
        }
        return value
    }

    init(_ rows: [ConsumerGroupHeartbeatRequest.TopicPartitions]) {
        self.init(rows.map { ($0.topicId, Set($0.partitions)) }) { $0.union($1) }
    }
}
