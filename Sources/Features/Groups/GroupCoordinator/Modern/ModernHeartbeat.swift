import MartletBytes
import MartletKafkaProtocol

/// The heartbeat of one kind of modern group: what `ModernHeartbeatHandler` needs to know of the kind.
protocol ModernHeartbeat {
    associatedtype Reply

    static var kind: GroupKind { get }
    var groupId: String { get }
    var memberId: String { get }
    /// 0 joins, and a negative one leaves.
    var memberEpoch: Int32 { get }
    // In these four, nil or -1 stands for no change.
    var instanceId: String? { get }
    var rackId: String? { get }
    var rebalanceTimeoutMs: Int32 { get }
    var subscribedTopicNames: [String]? { get }
    /// The group that a first member creates.
    var newGroup: ModernGroup { get }

    /// Checks the fields of the request, without reading the group.
    func check(version: Int16, rules: GroupRules) throws(MemberRefusal)
    /// What the member says that it holds; nil if it does not say. Throws if the request does not fit the group.
    func owned(in group: ModernGroup) throws(MemberRefusal) -> PartitionSet?
    /// Applies the fields that only this kind has.
    func update(_ metadata: inout ModernMember.Metadata)
    func reply(_ outcome: HeartbeatOutcome, store: GroupStore) -> Reply
    static func reply(refusing refusal: MemberRefusal) -> Reply
}

/// What an accepted heartbeat tells its member.
struct HeartbeatOutcome {
    let memberID: String
    let epoch: Int32
    let intervalMs: Int32
    /// nil for a member that has left.
    var assigned: PartitionSet?
    /// Whether the member may not know `assigned` yet.
    var isNewAssignment = false
}

extension ModernHeartbeat {
    var group: Name { Name(groupId) }
    var member: Name { Name(memberId) }
    var isJoining: Bool { memberEpoch == MemberEpoch.join }
    var isLeaving: Bool { memberEpoch <= MemberEpoch.leave }
    var instance: Name? { instanceId.map { Name($0) } }
    var newGroup: ModernGroup { ModernGroup(Self.kind) }

    func checkText(_ text: String?, field: String) throws(MemberRefusal) {
        if let text, text.utf8.allSatisfy({ $0 <= UInt8(ascii: " ") }) { throw invalid("\(field) can't be empty.") }
    }

    func invalid(_ message: String) -> MemberRefusal { MemberRefusal(code: .invalidRequest, message: message) }
}
