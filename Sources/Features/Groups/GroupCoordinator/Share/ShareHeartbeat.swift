import MartletBytes
import MartletKafkaMessages
import MartletKafkaProtocol

extension ShareGroupHeartbeatRequest: ModernHeartbeat {
    /// In bytes: enough for a UUID with hyphens.
    public static let longestMemberID = 36

    static var kind: GroupKind { .share }
    var instanceId: String? { nil }
    var rebalanceTimeoutMs: Int32 { -1 }

    func check(version: Int16, rules: GroupRules) throws(MemberRefusal) {
        guard (1...Self.longestMemberID).contains(memberId.utf8.count) else { throw invalid("") }
        try checkText(groupId, field: "GroupId")
        try checkText(rackId, field: "RackId")
        if isJoining, subscribedTopicNames?.isEmpty != false {
            throw invalid("SubscribedTopicNames must be set in first request.")
        }
        if memberEpoch < MemberEpoch.leave { throw invalid("MemberEpoch is invalid.") }
    }

    /// A member owns records, and no partition. So nobody waits until it has given one up.
    func owned(in group: ModernGroup) -> PartitionSet? { [:] }

    func update(_ metadata: inout ModernMember.Metadata) {}

    func reply(_ outcome: HeartbeatOutcome, store: GroupStore) -> Response {
        var response = Response()
        response.memberId = outcome.memberID
        response.memberEpoch = outcome.epoch
        response.heartbeatIntervalMs = outcome.intervalMs
        guard let assigned = outcome.assigned, outcome.isNewAssignment || subscribedTopicNames != nil else {
            return response
        }
        response.assignment = Response.Assignment()
        response.assignment?.topicPartitions = assigned.ordered.map {
            Response.TopicPartitions(topicId: $0, partitions: $1)
        }
        return response
    }

    static func reply(refusing refusal: MemberRefusal) -> Response {
        var response = Response()
        response.errorCode = refusal.code
        response.errorMessage = refusal.errorMessage
        return response
    }
}
