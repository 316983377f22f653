import Bytes
import KafkaMessages
import KafkaProtocol
import MartletCollections

/// A group, by the protocol that it uses now.
enum Group {
    case classic(ClassicGroup)
    case consumer(ConsumerGroup)
}

extension Group {
    var typeName: String {
        switch self {
        case .classic: "classic"
        case .consumer: "consumer"
        }
    }

    var protocolType: Name {
        switch self {
        case .classic(let group): group.protocolType ?? ""
        case .consumer: "consumer"
        }
    }

    var stateName: String {
        switch self {
        case .classic(let group): group.state.name
        case .consumer(let group): group.state.name
        }
    }

    /// The generation of a classic group, or the epoch of a consumer group.
    var generation: Int32 {
        switch self {
        case .classic(let group): group.generation
        case .consumer(let group): group.epoch
        }
    }

    var isEmpty: Bool {
        switch self {
        case .classic(let group): group.state == .empty
        case .consumer(let group): group.members.isEmpty
        }
    }

    /// Whether a member may still read this topic, so that its offsets must stay.
    func isSubscribed(to topic: Name) -> Bool {
        switch self {
        case .classic(let group): group.isSubscribed(to: topic)
        case .consumer(let group): group.isSubscribed(to: topic)
        }
    }

    /// Checks whether the sender of a request may commit offsets.
    func checkCommit(_ request: OffsetCommitRequest, by committer: Committer) -> ErrorCode {
        // Producers from before KIP-447 cannot name a member.
        if committer == .producer, !request.namesMember { return .none }
        return switch self {
        case .classic(let group): group.checkCommit(request, by: committer)
        case .consumer(let group): group.checkCommit(request, by: committer)
        }
    }

    /// The member that commits, if it does so with an epoch older than its newest; else nil.
    func lateMember(of request: OffsetCommitRequest) -> ConsumerMember? {
        guard case .consumer(let group) = self, let member = group.members[request.member] else { return nil }
        return request.generationIdOrMemberEpoch < member.current.epoch ? member : nil
    }

    /// Checks whether this member may fetch offsets.
    func checkFetch(member: Name?, epoch: Int32) -> ErrorCode {
        switch self {
        case .classic: .none
        case .consumer(let group): group.checkFetch(member: member, epoch: epoch)
        }
    }
}
