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
        (row.groupId, row.groupState, row.assignorName) = (name.text, group.stateName, ShareAssignor.name.text)
        (row.groupEpoch, row.assignmentEpoch) = (group.epoch, group.assignment.targetEpoch)
        row.members = group.orderedMembers.map(describe)
        return row
    }

    private func describe(_ member: ModernMember) -> ShareGroupDescribeResponse.Member {
        var row = ShareGroupDescribeResponse.Member()
        (row.memberId, row.memberEpoch, row.rackId) = (
            member.id.text, member.current.epoch, member.metadata.rackID?.text
        )
        (row.clientId, row.clientHost) = (member.metadata.clientID.text, member.metadata.host)
        row.subscribedTopicNames = member.metadata.topics.sorted().map(\.text)
        row.assignment.topicPartitions = member.current.assigned.withoutEpochs.ordered.compactMap { id, partitions in
            guard let topic = store.image.topics[id] else { return nil }
            var row = ShareGroupDescribeResponse.TopicPartitions()
            (row.topicId, row.topicName, row.partitions) = (id, topic.name, partitions)
            return row
        }
        return row
    }
}

extension ShareGroupDescribeResponse.DescribedGroup {
    init(group: String, refusal: MemberRefusal) {
        self.init()
        (groupId, errorCode, errorMessage) = (group, refusal.code, refusal.errorMessage)
    }
}
