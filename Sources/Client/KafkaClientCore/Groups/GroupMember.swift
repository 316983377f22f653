import MartletBytes
import MartletKafkaProtocol

/// How a commit names the member that makes it.
struct MemberIdentity {
    let group: String
    let id: String
    /// In a classic group, the generation.
    let epoch: Int32
    /// Nil unless the member is static.
    var instanceID: String?
}

/// Membership in a group by one of Kafka's protocols.
protocol GroupMember: AnyObject {
    var identity: MemberIdentity { get }

    func start(_ onChange: @escaping (MembershipChange) -> Void)
    func subscribe(to topics: [String])
    /// All partitions that were revoked or lost have been given up.
    func released()
    func metadataChanged()
    /// Learns from the error of a commit, and returns the error that it stands for. STALE_MEMBER_EPOCH has the commit
    /// repeated.
    func commitFailed(_ error: ErrorCode, by sender: MemberIdentity) -> ErrorCode
    func leave(completion: @escaping () -> Void)
}

enum MembershipChange: Equatable {
    /// These partitions are added to the member's.
    case assigned([TopicPartition])
    /// The group waits for these until `GroupMember.released`.
    case revoked([TopicPartition])
    /// All partitions may be another member's already. This one joins again after `GroupMember.released`.
    case lost
    case failed(ClientError)
}
