import MartletBytes
import MartletKafkaMessages
import MartletKafkaProtocol

/// The response to a request that changes nothing in its group: it is invalid by itself, or exceeds the budget.
public struct GroupRefusal: Sendable {
    public let reply: GroupReply
    /// What the group's history keeps of the refusal; nil if it keeps nothing.
    let memory: Memory?
    public var isRemembered: Bool { memory != nil }

    struct Memory: Sendable {
        let group: Name
        let member: NotedMember
        let error: ErrorCode
        let reason: String
    }

    init(reply: GroupReply, memory: Memory? = nil) {
        self.reply = reply
        self.memory = memory
    }
}

extension GroupOperation {
    /// Returns the refusal of a request that is invalid by itself; nil if the group has to decide.
    ///
    /// Kafka checks the request before it looks for the coordinator. So an invalid request gets the same response if the
    /// coordinator is ready, loads its log or is on another broker.
    public func refusal(by rules: GroupRules) -> GroupRefusal? {
        switch self {
        case .joinGroup(let request, let client): request.refusal(client: client, rules: rules)
        case .syncGroup(let request, let client):
            request.error(client.version).map { GroupRefusal(reply: .syncGroup(.refusal($0))) }
        case .heartbeat(let request, _):
            GroupOperation.nameError(request.groupId).map { error in
                var response = HeartbeatResponse()
                response.errorCode = error
                return GroupRefusal(reply: .heartbeat(response))
            }
        case .leaveGroup(let request, _):
            GroupOperation.nameError(request.groupId).map { error in
                var response = LeaveGroupResponse()
                response.errorCode = error
                return GroupRefusal(reply: .leaveGroup(response))
            }
        case .deleteOffsets(let request):
            GroupOperation.nameError(request.groupId).map { error in
                var response = OffsetDeleteResponse()
                response.errorCode = error
                return GroupRefusal(reply: .deleteOffsets(response))
            }
        case .consumerGroupHeartbeat(let request, let client):
            request.refusal(client: client, rules: rules, reply: GroupReply.consumerGroupHeartbeat)
        case .shareGroupHeartbeat(let request, let client):
            request.refusal(client: client, rules: rules, reply: GroupReply.shareGroupHeartbeat)
        case .streamsGroupHeartbeat(let request, let client):
            request.refusal(client: client, rules: rules, reply: GroupReply.streamsGroupHeartbeat)
        case .updateTopologyDescription(let request):
            request.refusal(by: rules).map { GroupRefusal(reply: .updateTopologyDescription(.init(refusing: $0))) }
        case .describeShareGroup(let group):
            GroupOperation.nameError(group).map {
                GroupRefusal(
                    reply: .describeShareGroup(.init(group: group, refusal: MemberRefusal(code: $0, message: ""))))
            }
        case .describeStreamsGroup(let group, _):
            GroupOperation.nameError(group).map {
                GroupRefusal(
                    reply: .describeStreamsGroup(.init(group: group, refusal: MemberRefusal(code: $0, message: ""))))
            }
        case .describeConsumerGroup(let group):
            (rules.kinds.contains(.consumer) ? GroupOperation.nameError(group) : .unsupportedVersion).map { error in
                var row = ConsumerGroupDescribeResponse.DescribedGroup()
                row.groupId = group
                row.errorCode = error
                return GroupRefusal(reply: .describeConsumerGroup(row))
            }
        // Offsets may belong to a group with an empty name, which can be described and deleted, too.
        case .commitOffsets, .fetchOffsets, .describeGroup, .deleteGroup: nil
        case .commitPendingOffsets, .endTransaction, .shareState, .restorePositions: nil
        case .listGroups, .explainGroup, .sampleLag, .refused, .metadataChanged, .rulesChanged, .assigned: nil
        }
    }

    private static func nameError(_ group: String) -> ErrorCode? { group.isEmpty ? .invalidGroupId : nil }
}

extension JoinGroupRequest {
    fileprivate func refusal(client: GroupClient, rules: GroupRules) -> GroupRefusal? {
        guard !groupId.isEmpty else {
            return GroupRefusal(reply: .joinGroup(.refusal(.invalidGroupId, member: member, version: client.version)))
        }
        let timeout = Int64(sessionTimeoutMs)
        guard timeout < rules.minimumSessionTimeout || timeout > rules.maximumSessionTimeout else { return nil }
        let reason = """
            its session timeout of \(timeout) ms is not from group.min.session.timeout.ms to \
            group.max.session.timeout.ms, \(rules.minimumSessionTimeout) to \(rules.maximumSessionTimeout)
            """
        return GroupRefusal(
            reply: .joinGroup(.refusal(.invalidSessionTimeout, member: member, version: client.version)),
            memory: .init(
                group: group, member: NotedMember(request: self, client: client), error: .invalidSessionTimeout,
                reason: reason))
    }
}

extension SyncGroupRequest {
    fileprivate func error(_ version: Int16) -> ErrorCode? {
        // Since version 5 the request has the member's protocol, too. Kafka checks that before the group's name.
        if version >= 5, protocolType == nil || protocolName == nil { return .inconsistentGroupProtocol }
        return groupId.isEmpty ? .invalidGroupId : nil
    }
}

extension StreamsGroupTopologyDescriptionUpdateRequest {
    fileprivate func refusal(by rules: GroupRules) -> MemberRefusal? {
        guard rules.kinds.contains(.streams) else { return MemberRefusal(code: .unsupportedVersion, message: "") }
        if memberId.isEmpty { return MemberRefusal(code: .invalidRequest, message: "MemberId can't be empty.") }
        if groupId.isEmpty { return MemberRefusal(code: .invalidRequest, message: "GroupId can't be empty.") }
        let nodes = topologyDescription.subtopologies.lazy.flatMap(\.nodes)
        if nodes.contains(where: { TopologyNodeType(rawValue: $0.nodeType) == nil }) {
            return MemberRefusal(code: .invalidRequest, message: "A node of the topology has an unknown type.")
        }
        let areStoresValid = topologyDescription.globalStores.allSatisfy {
            $0.source.nodeType == TopologyNodeType.source.rawValue
                && $0.processor.nodeType == TopologyNodeType.processor.rawValue
        }
        return areStoresValid
            ? nil : MemberRefusal(code: .invalidRequest, message: "A global store needs a source and a processor.")
    }
}

extension ModernHeartbeat {
    fileprivate func refusal(client: GroupClient, rules: GroupRules, reply: (Reply) -> GroupReply)
        -> GroupRefusal?
    {
        do throws(MemberRefusal) {
            guard rules.kinds.contains(Self.kind) else { throw MemberRefusal(code: .unsupportedVersion, message: "") }
            try check(version: client.version, rules: rules)
            return nil
        } catch {
            // The history explains why members cannot join. A refused request to leave does not belong there.
            let memory =
                isLeaving
                ? nil
                : GroupRefusal.Memory(
                    group: group, member: NotedMember(request: self, client: client), error: error.code,
                    reason: error.message)
            return GroupRefusal(reply: reply(Self.reply(refusing: error)), memory: memory)
        }
    }
}
