import Bytes
import KafkaMessages
import KafkaProtocol

/// The error that refuses a request of a member. It is thrown before anything is written.
struct ConsumerRefusal: Error, Equatable {
    var code: ErrorCode
    var message: String

    init(_ code: ErrorCode, _ message: String) {
        self.code = code
        self.message = message
    }

    /// The response to a heartbeat.
    var response: ConsumerGroupHeartbeatResponse {
        var response = ConsumerGroupHeartbeatResponse()
        response.errorCode = code.rawValue
        response.errorMessage = message.isEmpty ? nil : message
        return response
    }

    static func unknownMember(_ member: Name, of group: Name) -> ConsumerRefusal {
        ConsumerRefusal(.unknownMemberId, "Member \(member) is not a member of group \(group).")
    }

    static func fencedInstance(_ instance: Name, of member: Name, by holder: Name) -> ConsumerRefusal {
        ConsumerRefusal(
            .fencedInstanceId, "Static member \(member) with instance id \(instance) was fenced by member \(holder).")
    }
}

extension ConsumerGroupHeartbeatRequest {
    /// Checks the fields of the request, without reading the group.
    func check(_ version: Int16, assignors: [Name]) throws(ConsumerRefusal) {
        // In version 0 a member that joins has no id yet: the broker makes one.
        if version >= 1 || memberEpoch > 0 || memberEpoch == -1 { try checkText(memberId, "MemberId") }
        try checkText(groupId, "GroupId")
        try checkText(instanceId, "InstanceId")
        try checkText(rackId, "RackId")
        switch memberEpoch {
        case 0: try checkJoin()
        case CurrentAssignment.awayEpoch where instanceId == nil: throw invalid("InstanceId can't be null.")
        case ..<CurrentAssignment.awayEpoch: throw invalid("MemberEpoch is invalid.")
        default: break
        }
        if let serverAssignor, !assignors.contains(Name(serverAssignor)) {
            throw ConsumerRefusal(
                .unsupportedAssignor,
                "ServerAssignor \(serverAssignor) is not supported. Supported assignors: "
                    + "\(assignors.map(\.text).joined(separator: ", ")).")
        }
    }

    private func checkJoin() throws(ConsumerRefusal) {
        if rebalanceTimeoutMs == -1 { throw invalid("RebalanceTimeoutMs must be provided in first request.") }
        if topicPartitions?.isEmpty != true { throw invalid("TopicPartitions must be empty when (re-)joining.") }
        if subscribedTopicNames == nil, subscribedTopicRegex == nil {
            throw invalid("Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.")
        }
    }

    private func checkText(_ text: String?, _ field: String) throws(ConsumerRefusal) {
        if let text, text.utf8.allSatisfy({ $0 <= UInt8(ascii: " ") }) { throw invalid("\(field) can't be empty.") }
    }

    private func invalid(_ message: String) -> ConsumerRefusal { ConsumerRefusal(.invalidRequest, message) }

    /// Whether the request has all fields of the member. Such a request gets the full assignment.
    var isFull: Bool {
        rebalanceTimeoutMs != -1 && topicPartitions != nil
            && (subscribedTopicNames != nil || subscribedTopicRegex != nil)
    }
}

extension ConsumerMember {
    /// Checks the member epoch of a request.
    func checkEpoch(_ received: Int32, owned: PartitionSet?) throws(ConsumerRefusal) {
        if current.accepts(epoch: received, owned: owned) { return }
        let relation = received > current.epoch ? "greater" : "smaller"
        throw ConsumerRefusal(
            .fencedMemberEpoch,
            "The consumer group member has a \(relation) member epoch (\(received)) than the one known by the group "
                + "coordinator (\(current.epoch)). The member must abandon all its partitions and rejoin.")
    }

    /// Refuses a member whose stored state is unknown, until the member has given up all partitions.
    func checkState(owned: PartitionSet?) throws(ConsumerRefusal) {
        guard current.state == .unknown, owned?.isEmpty != true else { return }
        throw ConsumerRefusal(
            .fencedMemberEpoch,
            "The consumer group member is in a unknown state. The member must abandon all its partitions and rejoin.")
    }
}
