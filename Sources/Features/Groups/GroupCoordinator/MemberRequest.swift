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
enum Committer {
    /// By OffsetCommit of this version.
    case consumer(version: Int16)
    /// By TxnOffsetCommit of this version, on behalf of a member or of none.
    case producer(version: Int16)

    var isProducer: Bool { if case .producer = self { true } else { false } }

    /// Whether the committer knows the errors of KIP-848. Others get ILLEGAL_GENERATION instead.
    var knowsMemberEpochs: Bool {
        switch self {
        case .consumer(let version): version >= 9
        case .producer(let version): version >= 6
        }
    }
}

extension OffsetCommitRequest {
    var namesMember: Bool { generationIdOrMemberEpoch >= 0 || !memberId.isEmpty || groupInstanceId != nil }
}
