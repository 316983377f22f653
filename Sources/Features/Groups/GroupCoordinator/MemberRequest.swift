import MartletBytes
import MartletKafkaMessages
import MartletKafkaProtocol

/// A request of a member. Its ids are compared as `Name`s.
protocol MemberRequest {
    var groupId: String { get }
    var memberId: String { get }
    var groupInstanceId: String? { get }
}

extension MemberRequest {
    var group: Name { Name(groupId) }
    var member: Name { Name(memberId) }
    /// The instance id of a static member.
    var instance: Name? { groupInstanceId.map { Name($0) } }
}

extension JoinGroupRequest: MemberRequest {}
extension SyncGroupRequest: MemberRequest {}
extension HeartbeatRequest: MemberRequest {}
extension OffsetCommitRequest: MemberRequest {}

extension LeaveGroupRequest {
    var group: Name { Name(groupId) }
}

extension LeaveGroupRequest.MemberIdentity {
    var member: Name { Name(memberId) }
    var instance: Name? { groupInstanceId.map { Name($0) } }
}

/// The sender of an offset commit.
enum Committer: Equatable {
    /// By OffsetCommit of this version.
    case consumer(version: Int16)
    /// By TxnOffsetCommit, on behalf of a member or of none.
    case producer

    /// Whether the committer knows the errors of KIP-848. Others get ILLEGAL_GENERATION instead.
    var knowsMemberEpochs: Bool { if case .consumer(9...) = self { true } else { false } }
}

extension OffsetCommitRequest {
    var namesMember: Bool { generationIdOrMemberEpoch >= 0 || !memberId.isEmpty || groupInstanceId != nil }
}
