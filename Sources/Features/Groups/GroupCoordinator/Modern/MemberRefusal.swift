import MartletBytes
import MartletKafkaMessages
import MartletKafkaProtocol

/// The error that refuses a request about a modern group. It is thrown before anything is written.
public struct MemberRefusal: Error, Equatable {
    public let code: ErrorCode
    public let message: String

    public init(code: ErrorCode, message: String) {
        self.code = code
        self.message = message
    }

    /// The message as a response has it.
    var errorMessage: String? { message.isEmpty ? nil : message }

    static func unknownMember(_ member: Name, of group: Name) -> MemberRefusal {
        MemberRefusal(code: .unknownMemberId, message: "Member \(member) is not a member of group \(group).")
    }

    static func fencedInstance(_ instance: Name, of member: Name, by holder: Name) -> MemberRefusal {
        MemberRefusal(
            code: .fencedInstanceId,
            message: "Static member \(member) with instance id \(instance) was fenced by member \(holder).")
    }
}

extension StreamsGroupTopologyDescriptionUpdateResponse {
    init(refusing refusal: MemberRefusal) {
        self.init(errorCode: refusal.code, errorMessage: refusal.errorMessage)
    }
}

extension ModernMember {
    /// Checks the member epoch of a request.
    func checkEpoch(_ received: Int32, owned: PartitionSet?, kind: GroupKind) throws(MemberRefusal) {
        if current.accepts(epoch: received, owned: owned) { return }
        let relation = received > current.epoch ? "greater" : "smaller"
        throw MemberRefusal(
            code: .fencedMemberEpoch,
            message:
                "The \(kind.rawValue) group member has a \(relation) member epoch (\(received)) than the one known by the group "
                + "coordinator (\(current.epoch)). The member must abandon all its partitions and rejoin.")
    }

    /// Refuses a member whose stored state is unknown, until the member has given up all partitions.
    func checkState(owned: PartitionSet?) throws(MemberRefusal) {
        guard current.state == .unknown, owned?.isEmpty != true else { return }
        throw MemberRefusal(
            code: .fencedMemberEpoch,
            message:
                "The consumer group member is in a unknown state. The member must abandon all its partitions and rejoin."
        )
    }
}
