import MartletBytes
import MartletCollections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

private typealias Response = StreamsGroupDescribeResponse

extension GroupAdministration {
    /// Handles StreamsGroupDescribe.
    func describeStreams(_ name: Name, withTopologyDescription: Bool) -> StreamsGroupDescribeResponse.DescribedGroup {
        guard let group = store.modernIfAny(name), let topology = group.topology else {
            return .init(group: name.text, refusal: store.absence(of: name, as: .streams))
        }
        var row = Response.DescribedGroup(
            groupId: name.text, groupState: group.stateName, groupEpoch: group.epoch,
            assignmentEpoch: group.assignment.targetEpoch,
            topology: Response.Topology(ConfiguredTopology(topology: topology, topics: store.image.topics)))
        row.members = group.orderedMembers.map {
            Response.Member(member: $0, target: group.assignment.targets[$0.id] ?? [:], topology: topology)
        }
        row.assignorName = store.settings(of: name).taskAssignor
        if withTopologyDescription { row.add(group.topologyDescription) }
        return row
    }
}

extension StreamsGroupDescribeResponse.DescribedGroup {
    init(group: String, refusal: MemberRefusal) {
        self.init(errorCode: refusal.code, errorMessage: refusal.errorMessage, groupId: group)
    }

    fileprivate mutating func add(_ stored: StoredTopologyDescription?) {
        guard let stored else {
            topologyDescriptionStatus = TopologyDescriptionStatus.notStored.rawValue
            return
        }
        topologyDescription = stored.decoded()
        let status: TopologyDescriptionStatus = topologyDescription == nil ? .error : .available
        topologyDescriptionStatus = status.rawValue
    }
}

extension Response.Topology {
    fileprivate init(_ configured: ConfiguredTopology) {
        func describe(_ topic: StreamsGroupHeartbeatRequest.TopicInfo) -> Response.TopicInfo {
            var row = Response.TopicInfo(
                name: topic.name, partitions: configured.partitionCounts[topic.name] ?? topic.partitions,
                replicationFactor: topic.replicationFactor)
            row.topicConfigs = topic.topicConfigs.map { .init(key: $0.key, value: $0.value) }
            return row
        }
        self.init()
        epoch = configured.topology.epoch
        subtopologies = configured.topology.subtopologies.map {
            var row = Response.Subtopology()
            row.subtopologyId = $0.subtopologyId
            row.sourceTopics = $0.sourceTopics
            row.repartitionSinkTopics = $0.repartitionSinkTopics
            row.stateChangelogTopics = $0.stateChangelogTopics.map(describe)
            row.repartitionSourceTopics = $0.repartitionSourceTopics.map(describe)
            return row
        }
    }
}

extension Response.Member {
    fileprivate init(member: ModernMember, target: PartitionSet, topology: StreamsTopology) {
        self.init()
        let streams = member.metadata.streams ?? .init()
        memberId = member.id.text
        memberEpoch = member.current.epoch
        topologyEpoch = topology.epoch
        processId = streams.id
        rackId = member.metadata.rackID?.text
        clientId = member.metadata.clientID.text
        clientHost = member.metadata.host
        instanceId = member.metadata.instanceID?.text
        userEndpoint = streams.host.map {
            Response.Endpoint(host: $0, port: streams.port)
        }
        clientTags = streams.tags.sorted(by: <).map { .init(key: $0.key, value: $0.value) }
        assignment = .init(assigned: member.current.assigned.withoutEpochs, topology: topology)
        targetAssignment = .init(assigned: target, topology: topology)
    }
}

extension Response.Assignment {
    fileprivate init(assigned: PartitionSet, topology: StreamsTopology) {
        func describe(_ subtopology: StreamsTopology.Subtopology, partitions: [Int32]) -> Response.TaskIds {
            Response.TaskIds(subtopologyId: subtopology.subtopologyId, partitions: partitions)
        }
        self.init()
        activeTasks = topology.tasks(in: assigned, areStandby: false).map(describe)
        standbyTasks = topology.tasks(in: assigned, areStandby: true).map(describe)
    }
}
