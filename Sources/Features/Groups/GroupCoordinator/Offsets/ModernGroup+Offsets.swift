import MartletBytes
import MartletCollections
import MartletKafkaMessages
import MartletKafkaProtocol

/// Checks of requests that commit and fetch offsets.
extension ModernGroup {
    /// Accepts older epochs of the member: those are checked for each partition later.
    func checkCommit(_ request: OffsetCommitRequest, by committer: Committer) -> ErrorCode {
        if request.generationIdOrMemberEpoch < 0, members.isEmpty { return .none }
        guard let member = members[request.member] else { return .unknownMemberId }
        if !member.isClassic, case .consumer(..<9) = committer { return .unsupportedVersion }
        if request.generationIdOrMemberEpoch <= member.current.epoch { return .none }
        return member.isClassic || !committer.knowsMemberEpochs ? .illegalGeneration : .staleMemberEpoch
    }

    func checkFetch(member: Name?, epoch: Int32) -> ErrorCode {
        guard member != nil || epoch >= 0 else { return .none }
        guard let member = member.flatMap({ members[$0] }) else { return .unknownMemberId }
        if epoch == member.current.epoch { return .none }
        return member.isClassic ? .illegalGeneration : .staleMemberEpoch
    }
}

extension ModernMember {
    /// The epoch in which the member got a partition; nil if the member does not hold the partition.
    func epoch(of partition: TopicIDPartition) -> Int32? {
        current.assigned[partition.topicID]?[partition.partition]
            ?? current.revoking[partition.topicID]?[partition.partition]
    }
}
