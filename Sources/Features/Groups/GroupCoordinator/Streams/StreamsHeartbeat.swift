import MartletBytes
import MartletCollections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// The response to a heartbeat of a streams group, and the internal topics to create with the member's rights.
public struct StreamsHeartbeatReply: Sendable {
    public internal(set) var response = StreamsGroupHeartbeatResponse()
    public internal(set) var missingTopics: [CreateTopicsRequest.CreatableTopic] = []
}

extension StreamsGroupHeartbeatRequest: ModernHeartbeat {
    static var kind: GroupKind { .streams }
    /// All topics of the topology, so that a change of any raises the group's epoch.
    public var subscribedTopicNames: [String]? { topology?.subtopologies.flatMap(\.topics) }
    var newGroup: ModernGroup { ModernGroup(.streams, topology: topology.map(StreamsTopology.init)) }

    func check(version: Int16, rules: GroupRules) throws(MemberRefusal) {
        try checkSupport(version)
        try checkText(memberId, field: "MemberId")
        try checkText(groupId, field: "GroupId")
        try checkText(instanceId, field: "InstanceId")
        try checkText(rackId, field: "RackId")
        let lists = [activeTasks, standbyTasks, warmupTasks]
        guard isJoining else {
            if memberEpoch < MemberEpoch.away { throw invalid("MemberEpoch is invalid.") }
            if memberEpoch == MemberEpoch.away, instanceId == nil {
                throw invalid("InstanceId can't be null.")
            }
            if topology != nil { throw invalid("Topology can only be provided when (re-)joining.") }
            if Set(lists.map { $0 == nil }).count > 1 {
                throw invalid("If one task-type is non-null, all must be non-null.")
            }
            return
        }
        if rebalanceTimeoutMs == -1 { throw invalid("RebalanceTimeoutMs must be provided in first request.") }
        if lists.contains(where: { $0?.isEmpty != true }) {
            throw invalid("All lists of tasks must be empty when (re-)joining.")
        }
        guard let topology else { throw invalid("Topology must be non-null when (re-)joining.") }
        if let problem = StreamsTopology(topology).problem {
            throw MemberRefusal(code: .streamsInvalidTopology, message: problem)
        }
    }

    /// Refuses the parts of KIP-1071 that Kafka does not have either. Static members and the offsets of tasks came
    /// with Kafka 4.4, whose clients use version 1. The offsets are accepted, but the assignor does not use them.
    private func checkSupport(_ version: Int16) throws(MemberRefusal) {
        if version == 0 {
            if instanceId != nil { throw invalid("Static membership is not yet supported.") }
            if taskOffsets != nil || taskEndOffsets != nil { throw invalid("Offsets of tasks are not supported yet.") }
        }
        if warmupTasks?.isEmpty == false { throw invalid("WarmupTasks are not supported yet.") }
        if topology?.subtopologies.contains(where: { !$0.sourceTopicRegex.isEmpty }) == true {
            throw invalid("Regular expressions for source topics are not supported yet.")
        }
    }

    func owned(in group: ModernGroup) throws(MemberRefusal) -> PartitionSet? {
        if let topology, StreamsTopology(topology) != group.topology {
            throw invalid("Topology updates are not supported yet.")
        }
        guard let activeTasks, let standbyTasks else { return nil }
        var owned = PartitionSet()
        for (rows, areStandby) in [(activeTasks, false), (standbyTasks, true)] {
            for row in rows {
                guard let index = group.topology?.index(of: row.subtopologyId) else {
                    throw invalid("A task is not of the group's topology.")
                }
                for partition in row.partitions {
                    owned.insert(topic: UUID(subtopology: index, areStandby: areStandby), partition: partition)
                }
            }
        }
        return owned
    }

    func update(_ metadata: inout ModernMember.Metadata) {
        var streams = metadata.streams ?? .init()
        streams.id = processId ?? streams.id
        if userEndpoint != nil || isJoining {
            streams.host = userEndpoint?.host
            streams.port = userEndpoint?.port ?? 0
        }
        if let clientTags { streams.tags = Dictionary(clientTags.map { ($0.key, $0.value) }) { $1 } }
        metadata.streams = streams
    }

    func reply(_ outcome: HeartbeatOutcome, store: GroupStore) -> StreamsHeartbeatReply {
        if shutdownApplication, store.shutdowns[group] == nil { store.shutdowns[group] = member }
        var reply = StreamsHeartbeatReply()
        reply.response.memberId = outcome.memberID
        reply.response.memberEpoch = outcome.epoch
        reply.response.heartbeatIntervalMs = outcome.intervalMs
        let state = store.modern(group)
        guard let assigned = outcome.assigned, let topology = state.topology else { return reply }
        reply.addStatus(of: state, shutdownBy: store.shutdowns[group], topics: store.image.topics)
        // A member reports its tasks after a failed heartbeat, whose response may have had others.
        if outcome.isNewAssignment || activeTasks != nil && (try? owned(in: state)) != assigned {
            reply.response.assign(assigned, topology: topology)
        }
        reply.response.addEndpoints(
            of: state, topology: topology, knownEpoch: isJoining ? 0 : endpointInformationEpoch,
            topics: store.image.topics)
        return reply
    }

    static func reply(refusing refusal: MemberRefusal) -> StreamsHeartbeatReply {
        var reply = StreamsHeartbeatReply()
        reply.response.errorCode = refusal.code
        reply.response.errorMessage = refusal.errorMessage
        return reply
    }
}

extension StreamsHeartbeatReply {
    /// Adds what version 1 tells a member about the group's settings. A client of version 0 fails on the status.
    mutating func addSettings(_ settings: GroupRules.Overridable, for member: ModernMember?) {
        response.taskOffsetIntervalMs = Int32(clamping: settings.taskOffsetInterval)
        response.acceptableRecoveryLag = settings.acceptableRecoveryLag
        let missingTags = settings.rackAwareTags.filter { member?.metadata.streams?.tags[$0] == nil }
        guard !missingTags.isEmpty else { return }
        let names = missingTags.joined(separator: ", ").prefix(1_000)
        let status = StreamsGroupHeartbeatResponse.Status(
            statusCode: StreamsStatus.Code.missingClientTags.rawValue,
            statusDetail: "The group expects the client tags \(names). Set them as client.tag.NAME.")
        response.status?.append(status)
    }

    fileprivate mutating func addStatus(of group: ModernGroup, shutdownBy member: Name?, topics: TopicsImage) {
        let configured =
            group.isNotReady ? group.topology.map { ConfiguredTopology(topology: $0, topics: topics) } : nil
        missingTopics = configured?.missing ?? []
        let delay = StreamsStatus(
            code: .assignmentDelayed,
            detail: "Assignment delayed by the initial rebalance delay or the assignment interval.")
        let shutdown = member.map {
            StreamsStatus(
                code: .shutdownApplication, detail: "Member \($0) has requested a shutdown of the entire application.")
        }
        response.status = [group.assignment.isTargetStale ? delay : nil, configured?.status, shutdown].compactMap(
            \.self
        ).map {
            StreamsGroupHeartbeatResponse.Status(statusCode: $0.code.rawValue, statusDetail: $0.detail)
        }
    }
}

extension StreamsGroupHeartbeatResponse {
    fileprivate mutating func assign(_ assigned: PartitionSet, topology: StreamsTopology) {
        func rows(areStandby: Bool) -> [TaskIds] {
            topology.tasks(in: assigned, areStandby: areStandby).map {
                TaskIds(subtopologyId: $0.subtopology.subtopologyId, partitions: $0.partitions)
            }
        }
        activeTasks = rows(areStandby: false)
        standbyTasks = rows(areStandby: true)
        warmupTasks = []
    }

    /// For interactive queries. Clients only send the epoch back, so it is a hash, which another coordinator computes alike.
    fileprivate mutating func addEndpoints(
        of group: ModernGroup, topology: StreamsTopology, knownEpoch: Int32, topics: TopicsImage
    ) {
        var hash = StableHash()
        var byEndpoint = [String: [ModernMember]]()
        for member in group.members.values.filter({ $0.metadata.streams?.host != nil }).sorted(by: { $0.id < $1.id }) {
            let endpoint = "\(member.metadata.streams?.host ?? ""):\(member.metadata.streams?.port ?? 0)"
            hash.combine(
                "\(endpoint) \(member.current.epoch) \(member.current.state.rawValue) \(member.current.assigned.partitionCount)"
            )
            byEndpoint[endpoint, default: []].append(member)
        }
        endpointInformationEpoch = byEndpoint.isEmpty ? 0 : Int32(truncatingIfNeeded: hash.value >> 16) & .max | 1
        guard endpointInformationEpoch != knownEpoch else { return }
        partitionsByUserEndpoint = byEndpoint.sorted { $0.key < $1.key }.map { _, members in
            let assigned = PartitionSet(members.flatMap { $0.current.assigned.withoutEpochs.map { ($0, $1) } }) {
                $0.union($1)
            }
            func rows(areStandby: Bool) -> [TopicPartition] {
                topology.tasks(in: assigned, areStandby: areStandby).flatMap { subtopology, partitions in
                    subtopology.inputs.map { topic in
                        let partitionCount = topics[topic]?.partitions.count ?? 0
                        var row = TopicPartition()
                        row.topic = topic
                        row.partitions = Array(partitions.prefix { $0 < partitionCount })
                        return row
                    }
                }
            }
            var row = EndpointToPartitions()
            row.userEndpoint.host = members[0].metadata.streams?.host ?? ""
            row.userEndpoint.port = members[0].metadata.streams?.port ?? 0
            row.activePartitions = rows(areStandby: false)
            row.standbyPartitions = rows(areStandby: true)
            return row
        }
    }
}
