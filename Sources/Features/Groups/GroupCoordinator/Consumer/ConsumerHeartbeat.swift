import MartletBytes
import MartletKafkaMessages
import MartletKafkaProtocol

extension ConsumerGroupHeartbeatRequest: ModernHeartbeat {
    static var kind: GroupKind { .consumer }

    func owned(in group: ModernGroup) -> PartitionSet? { topicPartitions.map { PartitionSet($0) } }

    func update(_ metadata: inout ModernMember.Metadata) {
        if let expression = subscribedTopicRegex { metadata.pattern = expression.isEmpty ? nil : Name(expression) }
        metadata.assignor = serverAssignor.map { Name($0) } ?? metadata.assignor
    }

    func reply(_ outcome: HeartbeatOutcome, store: GroupStore) -> Response {
        var response = Response()
        response.memberId = outcome.memberID
        response.memberEpoch = outcome.epoch
        response.heartbeatIntervalMs = outcome.intervalMs
        if let assigned = outcome.assigned, outcome.isNewAssignment || isFull {
            response.assignment = assigned.heartbeatAssignment
        }
        return response
    }

    static func reply(refusing refusal: MemberRefusal) -> Response {
        var response = Response()
        response.errorCode = refusal.code
        response.errorMessage = refusal.errorMessage
        return response
    }

    func check(version: Int16, rules: GroupRules) throws(MemberRefusal) {
        // In version 0 a member that joins has no id yet: the broker makes one.
        if version >= 1 || memberEpoch > 0 || memberEpoch == MemberEpoch.leave {
            try checkText(memberId, field: "MemberId")
        }
        try checkText(groupId, field: "GroupId")
        try checkText(instanceId, field: "InstanceId")
        try checkText(rackId, field: "RackId")
        switch memberEpoch {
        case MemberEpoch.join: try checkJoin()
        case MemberEpoch.away where instanceId == nil: throw invalid("InstanceId can't be null.")
        case ..<MemberEpoch.away: throw invalid("MemberEpoch is invalid.")
        default: break
        }
        if let serverAssignor, !rules.assignors.contains(Name(serverAssignor)) {
            throw MemberRefusal(
                code: .unsupportedAssignor,
                message: "ServerAssignor \(serverAssignor) is not supported. Supported assignors: "
                    + "\(rules.assignors.map(\.text).joined(separator: ", ")).")
        }
    }

    private func checkJoin() throws(MemberRefusal) {
        if rebalanceTimeoutMs == -1 { throw invalid("RebalanceTimeoutMs must be provided in first request.") }
        if topicPartitions?.isEmpty != true { throw invalid("TopicPartitions must be empty when (re-)joining.") }
        if subscribedTopicNames == nil, subscribedTopicRegex == nil {
            throw invalid("Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.")
        }
    }

    /// Whether the request has all fields of the member. Such a request gets the full assignment.
    var isFull: Bool {
        rebalanceTimeoutMs != -1 && topicPartitions != nil
            && (subscribedTopicNames != nil || subscribedTopicRegex != nil)
    }
}

extension PartitionSet {
    fileprivate var heartbeatAssignment: ConsumerGroupHeartbeatResponse.Assignment {
        var assignment = ConsumerGroupHeartbeatResponse.Assignment()
        assignment.topicPartitions = ordered.map { topic, partitions in
            ConsumerGroupHeartbeatResponse.TopicPartitions(topicId: topic, partitions: partitions)
        }
        return assignment
    }
}
