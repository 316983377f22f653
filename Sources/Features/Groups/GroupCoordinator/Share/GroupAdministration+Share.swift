import MartletBytes
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

extension GroupAdministration {
    /// Handles ShareGroupDescribe.
    func describeShare(_ name: Name) -> ShareGroupDescribeResponse.DescribedGroup {
        guard let group = store.modernIfAny(name), group.kind == .share else {
            return .init(group: name.text, refusal: store.absence(of: name, as: .share))
        }
        var row = ShareGroupDescribeResponse.DescribedGroup()
        row.groupId = name.text
        row.groupState = group.stateName
        row.assignorName = ShareAssignor.name.text
        row.groupEpoch = group.epoch
        row.assignmentEpoch = group.assignment.targetEpoch
        row.members = group.orderedMembers.map(describe)
        return row
    }

    private func describe(_ member: ModernMember) -> ShareGroupDescribeResponse.Member {
        var row = ShareGroupDescribeResponse.Member(
            memberId: member.id.text, rackId: member.metadata.rackID?.text, memberEpoch: member.current.epoch,
            clientId: member.metadata.clientID.text, clientHost: member.metadata.host,
            subscribedTopicNames: member.metadata.topics.sorted().map(\.text))
        row.assignment.topicPartitions = member.current.assigned.withoutEpochs.ordered.compactMap { id, partitions in
            guard let topic = store.image.topics[id] else { return nil }
            return ShareGroupDescribeResponse.TopicPartitions(
                topicId: id, topicName: topic.name, partitions: partitions)
        }
        return row
    }
}

extension ShareGroupDescribeResponse.DescribedGroup {
    init(group: String, refusal: MemberRefusal) {
        self.init(errorCode: refusal.code, errorMessage: refusal.errorMessage, groupId: group)
    }
}
