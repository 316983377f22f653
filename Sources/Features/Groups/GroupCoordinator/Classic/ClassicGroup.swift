import MartletBytes
import MartletClocks
import MartletCoordination
import MartletKafkaMessages
import MartletKafkaProtocol

/// A group of the classic protocol, in which a member assigns the partitions. The broker waits for the members to join,
/// one of them (the leader) computes the assignments, and the broker passes them on.
///
/// Most of the group is soft state, which the machine changes in place. The group's record is written when a generation
/// has its assignments, when a static member comes back, and when the last member has left.
final class ClassicGroup {
    /// *empty* → *preparing*: members join → *completing*: the leader assigns → *stable* → *preparing* …; a group
    /// without members is *empty* again.
    enum State {
        case empty
        case preparing
        case completing
        case stable

        var name: String {
            switch self {
            case .empty: "Empty"
            case .preparing: "PreparingRebalance"
            case .completing: "CompletingRebalance"
            case .stable: "Stable"
            }
        }
    }

    private(set) var state = State.empty
    /// When the group entered this state, in milliseconds since 1970.
    private(set) var stateTimestamp: Int64?
    /// nil for a group that only stores offsets.
    private(set) var protocolType: Name? {
        didSet { byteCount += (protocolType?.byteCount ?? 0) - (oldValue?.byteCount ?? 0) }
    }
    private(set) var generation: Int32 = 0
    private(set) var protocolName: Name?
    private(set) var leader: Name?
    private(set) var members: [Name: ClassicMember] = [:]
    /// How many members support each protocol.
    private var supporters: [Name: Int] = [:]
    /// How many members wait for the response to their JoinGroup request.
    private(set) var joiningCount = 0
    /// Member ids by the instance ids of static members.
    private(set) var instances: [Name: Name] = [:]
    /// Member ids that were handed out (KIP-394), and with which no member has joined yet.
    private(set) var pendingMembers: Set<Name> = []
    /// Members of this generation that have not sent SyncGroup yet.
    var pendingSync: Set<Name> = []
    /// Set while the first rebalance of an empty group waits for more members.
    var initialJoin: InitialJoin?
    /// The topics that at least one member subscribes to; nil if a subscription cannot be read.
    private(set) var subscribedTopics: Set<Name>?
    /// The result of `assignedPartitions`; nil until it is computed after a change of the assignments.
    private var assigned: [Name: Set<Int32>]?
    private var joinCount: UInt64 = 0
    /// Counts the group by its state; nil while the group is not in a machine's table.
    var tally: GroupTally?
    /// The name under which `tally` counts the group.
    var name: Name = ""
    /// The memory of the members, the pending ones included.
    private(set) var byteCount = 0 {
        didSet { tally?.resized(name, by: byteCount - oldValue) }
    }

    /// The first rebalance waits for `group.initial.rebalance.delay.ms`, and again as long as new members have joined
    /// meanwhile.
    struct InitialJoin {
        var hasNewMember = false
        /// The time that may still be added to the wait, in milliseconds.
        var remaining: Int64
    }

    init() {}

    /// Makes a stable group of members that have their assignments already, as when a consumer group becomes a classic
    /// one.
    init(generation: Int32, members: [ClassicMember], at now: WallTime) {
        self.generation = generation
        for member in members { add(member) }
        protocolName = selectProtocol()
        subscribedTopics = parseSubscriptions()
        enter(.stable, at: now)
    }

    // MARK: States

    func enter(_ state: State, at now: WallTime) {
        tally?.moved(from: self.state, to: state)
        self.state = state
        stateTimestamp = now.timestamp
        // During a rebalance the members still read what they were assigned before.
        if state == .stable || state == .empty { assigned = nil }
    }

    /// Begins the next generation with the present members.
    func beginGeneration(at now: WallTime) {
        generation = generation == .max ? 1 : generation + 1
        pendingSync.removeAll()
        protocolName = members.isEmpty ? nil : selectProtocol()
        subscribedTopics = parseSubscriptions()
        enter(members.isEmpty ? .empty : .completing, at: now)
    }

    // MARK: Members

    subscript(member: Name) -> ClassicMember? {
        get { members[member] }
        set {
            guard let newValue, let previous = put(newValue) else {
                preconditionFailure("only an existing member can be changed")
            }
            joiningCount += (newValue.isJoining ? 1 : 0) - (previous.isJoining ? 1 : 0)
        }
    }

    /// - Returns: the previous value of the member.
    @discardableResult
    private func put(_ member: ClassicMember) -> ClassicMember? {
        let previous = members.updateValue(member, forKey: member.id)
        byteCount += member.byteCount - (previous?.byteCount ?? 0)
        guard previous?.protocols != member.protocols else { return previous }
        if let previous { count(previous.protocols, change: -1) }
        count(member.protocols, change: 1)
        return previous
    }

    /// Removes the counts that reach zero.
    private func count(_ protocols: [ClassicProtocol], change: Int) {
        for name in Set(protocols.lazy.map(\.name)) {
            let count = supporters[name, default: 0] + change
            supporters[name] = count == 0 ? nil : count
        }
    }

    /// The members in the order in which they joined.
    var orderedMembers: [ClassicMember] { members.values.sorted { $0.order < $1.order } }

    func add(_ member: ClassicMember) {
        if members.isEmpty { protocolType = member.protocolType }
        var member = member
        joinCount += 1
        member.order = joinCount
        put(member)
        if member.isJoining { joiningCount += 1 }
        if let instance = member.instanceID { instances[instance] = member.id }
        if leader == nil { leader = member.id }
        removePendingMember(member.id)
    }

    func addPendingMember(_ id: Name) {
        let isNew = pendingMembers.insert(id).inserted
        if isNew { byteCount += GroupSizes.pendingMember + id.byteCount }
    }

    func removePendingMember(_ id: Name) {
        let removed = pendingMembers.remove(id)
        if removed != nil { byteCount -= GroupSizes.pendingMember + id.byteCount }
    }

    @discardableResult
    func remove(_ id: Name) -> ClassicMember? {
        removePendingMember(id)
        pendingSync.remove(id)
        guard let member = members.removeValue(forKey: id) else { return nil }
        byteCount -= member.byteCount
        count(member.protocols, change: -1)
        if member.isJoining { joiningCount -= 1 }
        if let instance = member.instanceID, instances[instance] == id { instances[instance] = nil }
        if leader == id { leader = members.values.min { $0.order < $1.order }?.id }
        return member
    }

    /// Gives a static member that has come back its new member id.
    func replace(_ old: Name, by new: Name) {
        guard var member = members.removeValue(forKey: old) else { return }
        member.id = new
        members[new] = member
        byteCount += new.byteCount - old.byteCount
        if let instance = member.instanceID { instances[instance] = new }
        if leader == old { leader = new }
        if pendingSync.contains(old) {
            pendingSync.remove(old)
            pendingSync.insert(new)
        }
    }

    /// The longest that a rebalance waits for its members, in milliseconds.
    var rebalanceTimeout: Int64 { members.values.map(\.rebalanceTimeout).max() ?? 0 }

    /// Whether the group only stores offsets, and has handed out no member ids.
    var isUnused: Bool { state == .empty && protocolType == nil && pendingMembers.isEmpty }

    var isAwaitingNobody: Bool { pendingMembers.isEmpty && joiningCount == members.count }

    /// Whether a member of this generation has not sent SyncGroup yet.
    var isAwaitingSync: Bool { (state == .completing || state == .stable) && !pendingSync.isEmpty }

    /// Whether the leader has joined the present rebalance.
    var hasJoinedLeader: Bool { leader.flatMap { members[$0] }?.isJoining == true }

    /// Makes sure that the leader is a member that has joined, if there is such a member.
    func electJoinedLeader() {
        guard !hasJoinedLeader, let first = orderedMembers.first(where: \.isJoining) else { return }
        leader = first.id
    }

    /// Checks that the group has the member, and that the instance id belongs to it.
    func check(memberID member: Name, instanceID instance: Name?) -> ErrorCode {
        if let instance {
            guard let current = instances[instance] else { return .unknownMemberId }
            if current != member { return .fencedInstanceId }
        }
        return members[member] == nil ? .unknownMemberId : .none
    }

    func checkCommit(_ request: OffsetCommitRequest, by committer: Committer) -> ErrorCode {
        if request.generationIdOrMemberEpoch < 0, state == .empty { return .none }
        guard request.namesMember else { return .unknownMemberId }
        let error = check(memberID: request.member, instanceID: request.instance)
        if error != .none { return error }
        if request.generationIdOrMemberEpoch != generation { return .illegalGeneration }
        return state == .completing && !committer.isProducer ? .rebalanceInProgress : .none
    }

    // MARK: Protocols

    /// Whether a member with these protocols can join the group.
    func accepts(protocolType type: Name, protocols: [ClassicProtocol]) -> Bool {
        if members.isEmpty { return !type.isEmpty && !protocols.isEmpty }
        guard type == protocolType else { return false }
        return protocols.contains { isKnownToAll($0.name) }
    }

    /// The protocol that all members support and most of them prefer. In a tie, the protocol whose first voter joined
    /// first.
    func selectProtocol() -> Name? {
        var votes: [(name: Name, count: Int)] = []
        for member in orderedMembers {
            guard let choice = member.protocols.first(where: { isKnownToAll($0.name) }) else { continue }
            if let index = votes.firstIndex(where: { $0.name == choice.name }) {
                votes[index].count += 1
            } else {
                votes.append((choice.name, 1))
            }
        }
        var best: (name: Name, count: Int)?
        for vote in votes where vote.count > best?.count ?? 0 { best = vote }
        return best?.name
    }

    private func isKnownToAll(_ name: Name) -> Bool { supporters[name] == members.count }

    private func parseSubscriptions() -> Set<Name>? {
        guard protocolType == "consumer", let protocolName else { return members.isEmpty ? [] : nil }
        var topics: Set<Name> = []
        for member in members.values {
            guard let subscribed = ClassicSubscription.topics(of: member.metadata(for: protocolName) ?? []) else {
                return nil
            }
            topics.formUnion(subscribed)
        }
        return topics
    }

    /// The partitions that the leader has assigned to the members, by topic. Empty if the members are not consumers.
    func assignedPartitions() -> [Name: Set<Int32>] {
        if let assigned { return assigned }
        var found: [Name: Set<Int32>] = [:]
        if protocolType == "consumer" {
            for member in members.values {
                for row in ClassicAssignment.parse(member.assignment)?.assignedPartitions ?? [] {
                    found[Name(row.topic), default: []].formUnion(row.partitions)
                }
            }
        }
        assigned = found
        return found
    }

    func isSubscribed(to topic: Name) -> Bool {
        subscribedTopics?.contains(topic) ?? (protocolType == "consumer")
    }

    // MARK: What is stored

    /// Restores the group from its record.
    init(_ value: GroupMetadataValue) {
        protocolType = value.protocolType.isEmpty ? nil : Name(value.protocolType)
        byteCount = value.protocolType.utf8.count
        generation = value.generation
        protocolName = value.protocol.map { Name($0) }
        leader = value.leader.map { Name($0) }
        stateTimestamp = value.currentStateTimestamp < 0 ? nil : value.currentStateTimestamp
        state = value.members.isEmpty ? .empty : .stable
        for stored in value.members {
            joinCount += 1
            let member = ClassicMember(
                stored, protocolType: protocolType ?? "", protocolName: protocolName ?? "", order: joinCount)
            put(member)
            if let instance = member.instanceID { instances[instance] = member.id }
        }
        subscribedTopics = parseSubscriptions()
    }

    /// - Parameter assignments: the new assignments by member id; nil for the present ones.
    func record(assignments: [Name: [UInt8]]? = nil, at now: WallTime) -> GroupMetadataValue {
        var value = GroupMetadataValue()
        value.protocolType = protocolType?.text ?? ""
        value.generation = generation
        value.protocol = protocolName?.text
        value.leader = leader?.text
        value.currentStateTimestamp = stateTimestamp ?? now.timestamp
        value.members = orderedMembers.map { member in
            member.record(
                protocolName: protocolName ?? "",
                assignment: assignments.map { $0[member.id] ?? [] } ?? member.assignment)
        }
        return value
    }

    func description(named name: Name) -> DescribeGroupsResponse.DescribedGroup {
        var row = DescribeGroupsResponse.DescribedGroup()
        row.groupId = name.text
        row.groupState = state.name
        row.protocolType = protocolType?.text ?? ""
        let isStable = state == .stable
        if isStable { row.protocolData = protocolName?.text ?? "" }
        row.members = orderedMembers.map { member in
            var described = DescribeGroupsResponse.DescribedGroupMember()
            described.memberId = member.id.text
            described.groupInstanceId = member.instanceID?.text
            described.clientId = member.clientID
            described.clientHost = member.host
            described.memberAssignment = member.assignment
            if isStable { described.memberMetadata = protocolName.flatMap(member.metadata(for:)) ?? [] }
            return described
        }
        return row
    }
}
