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
        var row = Response.DescribedGroup()
        (row.groupId, row.groupState, row.groupEpoch, row.assignmentEpoch) = (
            name.text, group.stateName, group.epoch, group.assignment.targetEpoch
        )
        row.topology = Response.Topology(ConfiguredTopology(topology: topology, topics: store.image.topics))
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
        self.init()
        (groupId, errorCode, errorMessage) = (group, refusal.code, refusal.errorMessage)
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
            var row = Response.TopicInfo()
            (row.name, row.replicationFactor) = (topic.name, topic.replicationFactor)
            row.partitions = configured.partitionCounts[topic.name] ?? topic.partitions
            row.topicConfigs = topic.topicConfigs.map { .init(key: $0.key, value: $0.value) }
            return row
        }
        self.init()
        epoch = configured.topology.epoch
        subtopologies = configured.topology.subtopologies.map {
            var row = Response.Subtopology()
            (row.subtopologyId, row.sourceTopics, row.repartitionSinkTopics) = (
                $0.subtopologyId, $0.sourceTopics, $0.repartitionSinkTopics
            )
            (row.stateChangelogTopics, row.repartitionSourceTopics) = (
                $0.stateChangelogTopics.map(describe), $0.repartitionSourceTopics.map(describe)
            )
            return row
        }
    }
}

extension Response.Member {
    fileprivate init(member: ModernMember, target: PartitionSet, topology: StreamsTopology) {
        self.init()
        let streams = member.metadata.streams ?? .init()
        (memberId, memberEpoch, topologyEpoch, processId) = (
            member.id.text, member.current.epoch, topology.epoch, streams.id
        )
        (rackId, clientId, clientHost) = (
            member.metadata.rackID?.text, member.metadata.clientID.text, member.metadata.host
        )
        instanceId = member.metadata.instanceID?.text
        userEndpoint = streams.host.map {
            var endpoint = Response.Endpoint()
            (endpoint.host, endpoint.port) = ($0, streams.port)
            return endpoint
        }
        clientTags = streams.tags.sorted(by: <).map { .init(key: $0.key, value: $0.value) }
        (assignment, targetAssignment) = (
            .init(assigned: member.current.assigned.withoutEpochs, topology: topology),
            .init(assigned: target, topology: topology)
        )
    }
}

extension Response.Assignment {
    fileprivate init(assigned: PartitionSet, topology: StreamsTopology) {
        func describe(_ subtopology: StreamsTopology.Subtopology, partitions: [Int32]) -> Response.TaskIds {
            var row = Response.TaskIds()
            (row.subtopologyId, row.partitions) = (subtopology.subtopologyId, partitions)
            return row
        }
        self.init()
        activeTasks = topology.tasks(in: assigned, areStandby: false).map(describe)
        standbyTasks = topology.tasks(in: assigned, areStandby: true).map(describe)
    }
}

extension Response.KeyValue {
    fileprivate init(key: String, value: String) {
        self.init()
        (self.key, self.value) = (key, value)
    }
}
