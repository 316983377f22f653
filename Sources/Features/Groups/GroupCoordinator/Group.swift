import MartletBytes
import MartletCollections
import MartletKafkaMessages
import MartletKafkaProtocol

/// A group, by the protocol that it uses now.
enum Group {
    case classic(ClassicGroup)
    case modern(ModernGroup)
}

extension Group {
    /// nil for a classic group.
    var kind: GroupKind? { if case .modern(let group) = self { group.kind } else { nil } }

    var typeName: String {
        switch self {
        case .classic: "classic"
        case .modern(let group): group.kind.rawValue
        }
    }

    var protocolType: Name {
        switch self {
        case .classic(let group): group.protocolType ?? ""
        case .modern(let group): Name(group.kind.rawValue)
        }
    }

    var stateName: String {
        switch self {
        case .classic(let group): group.state.name
        case .modern(let group): group.stateName
        }
    }

    /// The generation of a classic group, or the epoch of a consumer group.
    var generation: Int32 {
        switch self {
        case .classic(let group): group.generation
        case .modern(let group): group.epoch
        }
    }

    var isEmpty: Bool {
        switch self {
        case .classic(let group): group.state == .empty
        case .modern(let group): group.members.isEmpty
        }
    }

    /// Whether a member may still read this topic, so that its offsets must stay.
    func isSubscribed(to topic: Name) -> Bool {
        switch self {
        case .classic(let group): group.isSubscribed(to: topic)
        case .modern(let group): group.isSubscribed(to: topic)
        }
    }

    /// Checks whether the sender of a request may commit offsets.
    func checkCommit(_ request: OffsetCommitRequest, by committer: Committer) -> ErrorCode {
        // Producers from before KIP-447 cannot name a member.
        if committer.isProducer, !request.namesMember { return .none }
        return switch self {
        case .classic(let group): group.checkCommit(request, by: committer)
        case .modern(let group): group.checkCommit(request, by: committer)
        }
    }

    /// The member that commits, if it does so with an epoch older than its newest; else nil.
    func lateMember(of request: OffsetCommitRequest) -> ModernMember? {
        guard case .modern(let group) = self, let member = group.members[request.member] else { return nil }
        return request.generationIdOrMemberEpoch < member.current.epoch ? member : nil
    }

    /// Checks whether this member may fetch offsets.
    func checkFetch(member: Name?, epoch: Int32) -> ErrorCode {
        switch self {
        case .classic: .none
        case .modern(let group): group.checkFetch(member: member, epoch: epoch)
        }
    }
}

/// The protocols in which the broker assigns: KIP-848, KIP-932 and KIP-1071.
public enum GroupKind: String, CaseIterable, Sendable {
    case consumer
    case share
    case streams
}
