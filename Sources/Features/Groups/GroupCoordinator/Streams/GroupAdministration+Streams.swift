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
            return .init(name.text, store.absence(of: name, as: .streams))
        }
        var row = Response.DescribedGroup()
        (row.groupId, row.groupState, row.groupEpoch, row.assignmentEpoch) = (
            name.text, group.stateName, group.epoch, group.assignment.targetEpoch
        )
        row.topology = Response.Topology(ConfiguredTopology(topology, store.image.topics))
        row.members = group.orderedMembers.map {
            Response.Member($0, target: group.assignment.targets[$0.id] ?? [:], topology)
        }
        row.assignorName = store.settings(of: name).taskAssignor
        if withTopologyDescription { row.add(group.topologyDescription) }
        return row
    }
}

extension StreamsGroupDescribeResponse.DescribedGroup {
    init(_ group: String, _ refusal: MemberRefusal) {
        self.init()
        (groupId, (errorCode, errorMessage)) = (group, refusal.fields)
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
            row.topicConfigs = topic.topicConfigs.map { .init($0.key, $0.value) }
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
    fileprivate init(_ member: ModernMember, target: PartitionSet, _ topology: StreamsTopology) {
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
        clientTags = streams.tags.sorted(by: <).map { .init($0.key, $0.value) }
        (assignment, targetAssignment) = (
            .init(member.current.assigned.withoutEpochs, topology), .init(target, topology)
        )
    }
}

extension Response.Assignment {
    fileprivate init(_ assigned: PartitionSet, _ topology: StreamsTopology) {
        func describe(_ subtopology: StreamsTopology.Subtopology, _ partitions: [Int32]) -> Response.TaskIds {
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
    fileprivate init(_ key: String, _ value: String) {
        self.init()
        (self.key, self.value) = (key, value)
    }
}
