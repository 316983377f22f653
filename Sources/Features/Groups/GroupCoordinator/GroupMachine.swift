import BugInjection
public import Bytes
public import Coordination
import KafkaMessages
public import Metadata

/// The groups of one partition of `__consumer_offsets`, and their offsets.
public struct GroupMachine: CoordinatorMachine {
    public typealias Command = GroupOperation
    public typealias Reply = GroupReply
    public typealias Record = GroupRecord
    public typealias Timer = GroupTimer
    public typealias Note = GroupNote

    var groups = GroupTable()
    var offsets = OffsetsTable()
    /// Classic groups that a revert has removed, until `reverted` answers the requests that wait in them.
    private var displaced: [ClassicGroup] = []
    /// Groups that a revert has changed back, until `reverted` sets their missing deadlines.
    private var restored: Set<Name> = []
    var histories = GroupHistories()
    var image: ClusterImage
    var rules: GroupRules
    let patterns: any TopicPatternCompiler
    private let observer: ((GroupNotice) -> Void)?

    // Soft state of consumer groups:

    /// The hashes of topics, kept until the metadata changes.
    var topicHashes: [Name: Int64] = [:]
    /// The last comparison of each group's topics with the metadata.
    var refreshes: [Name: MetadataRefresh] = [:]
    /// The offset of the metadata at which a topic was last created or deleted.
    var topicsVersion: Int64
    /// The deadlines by which members of the classic protocol in consumer groups have to join or to sync.
    var awaited: Set<GroupTimer> = []

    /// - Parameter observer: called with each event of a group as soon as it is decided, before it is stored.
    public init(
        image: ClusterImage, rules: GroupRules, patterns: any TopicPatternCompiler,
        observer: ((GroupNotice) -> Void)? = nil
    ) {
        self.observer = observer
        self.image = image
        self.rules = rules
        self.patterns = patterns
        topicsVersion = image.position.offset
    }

    // MARK: Deciding

    public mutating func handle(
        _ command: GroupOperation, from token: ReplyToken, _ effects: inout Effects<GroupMachine>
    ) {
        // The shard that received the request has checked it already, but perhaps by older rules.
        switch command.refusal(by: rules).map(GroupOperation.refused) ?? command {
        case .joinGroup(let request, let client): join(request, client, token, &effects)
        case .syncGroup(let request, let client): sync(request, client, token, &effects)
        case .heartbeat(let request, let client): heartbeat(request, client, token, &effects)
        case .leaveGroup(let request, let client): leave(request, client, token, &effects)
        case .consumerGroupHeartbeat(let request, let client): consumerHeartbeat(request, client, token, &effects)
        case .commitOffsets(let request, let client):
            commit(request, by: .consumer(version: client.version), token, &effects)
        case .commitPendingOffsets(let request, let producer):
            effects.transaction = .records(of: producer)
            commit(request, by: .producer, token, &effects)
        case .endTransaction(let marker):
            effects.transaction = .marker(marker)
            apply(marker, in: effects.version)
            effects.reply(token, .endTransaction)
        case .fetchOffsets(let request, let requiresStable):
            effects.reply(token, .fetchOffsets(fetch(request, requiresStable: requiresStable)))
        case .deleteOffsets(let request): deleteOffsets(request, token, &effects)
        case .describeGroup(let group, let client): effects.reply(token, .describeGroup(describe(Name(group), client)))
        case .describeConsumerGroup(let group):
            effects.reply(token, .describeConsumerGroup(describeConsumer(Name(group))))
        case .listGroups(let request): effects.reply(token, .listGroups(list(request)))
        case .deleteGroup(let group): delete(Name(group), token, &effects)
        case .explainGroup(let group): effects.reply(token, .explainGroup(explain(Name(group), effects)))
        case .refused(let refusal):
            remember(refusal, effects.now)
            effects.reply(token, refusal.reply)
        case .metadataChanged(let image, let removedTopics):
            metadataChanged(to: image, removedTopics)
            forgetOffsets(of: removedTopics, &effects)
        case .rulesChanged(let rules): self.rules = rules
        }
    }

    public mutating func expired(_ timer: GroupTimer, _ effects: inout Effects<GroupMachine>) {
        switch timer {
        case .classicJoin(let group): joinPhaseEnded(group, &effects)
        case .classicSync(let group): syncPhaseEnded(group, &effects)
        case .classicMember(let group, let member): classicMemberExpired(group, member, &effects)
        case .consumerSession(let group, let member): consumerSessionEnded(group, member, &effects)
        case .consumerRebalance(let group, let member): consumerRebalanceEnded(group, member, &effects)
        case .consumerAssignment(let group): assignmentDue(group, &effects)
        case .offsetExpiry: expireOffsets(&effects)
        }
    }

    public mutating func ended(
        _ note: GroupNote, failure: CoordinatorFailure?, _ effects: inout Effects<GroupMachine>
    ) {
        switch note {
        case .classicGroup(let group, let written): classicWriteEnded(group, written, failure, &effects)
        }
    }

    public mutating func loaded(_ effects: inout Effects<GroupMachine>) {
        histories.since = effects.now.wall
        effects.schedule(.offsetExpiry, after: rules.offsetExpiryInterval)
        // When an empty group changes its protocol, its old records are deleted and no new ones are written. Its
        // offsets still belong to a group.
        for name in offsets.groups.keys where groups[name] == nil { groups.found(name, in: .loaded) }
        for (name, group) in groups.current {
            switch group {
            case .classic(let group): classicLoaded(name, group, &effects)
            case .consumer(let group): consumerLoaded(name, group, &effects)
            }
        }
    }

    // MARK: History

    /// Adds an event to the history of a group, and passes it to the observer.
    mutating func note(_ event: GroupEvent, of name: Name) {
        histories.note(event, of: name)
        tell(event, of: name)
    }

    func tell(_ event: GroupEvent, of name: Name) {
        guard let observer else { return }
        let cause = event.kind == .rebalanceEnded ? histories.lastReason(for: .rebalanceStarted, of: name) : nil
        observer(GroupNotice(group: name, event: event, members: groups[name]?.memberCount ?? 0, cause: cause))
    }

    // MARK: Hard state

    /// Writes a record and applies it.
    mutating func write(_ record: GroupRecord, _ effects: inout Effects<GroupMachine>) {
        effects.write(record)
        guard case .records(let producer) = effects.transaction else { return apply(record, in: effects.version) }
        apply(record, pendingFor: producer.id, in: effects.version)
    }

    public mutating func apply(_ record: GroupRecord, in version: StateVersion) {
        switch record {
        case .offset(let key, let value):
            let group = Name(key.group)
            // The first offset creates the group, if there is none.
            if value != nil, groups[group] == nil { groups.found(group, in: version) }
            offsets.apply(key, value, in: version)
        case .classicGroup(let group, let value): applyClassic(group, value, in: version)
        case .consumerGroup, .consumerPartitions, .consumerMember, .consumerTarget, .consumerTargetMember,
            .consumerCurrent, .consumerPattern:
            applyConsumer(record, in: version)
        }
    }

    public mutating func apply(_ record: GroupRecord, pendingFor producerID: Int64, in version: StateVersion) {
        if PlantedBug.offsetsAppliedBeforeMarker.isOn { return apply(record, in: version) }
        guard case .offset(let key, let value?) = record else { return }
        if groups[Name(key.group)] == nil { groups.found(Name(key.group), in: version) }
        offsets.pending.add(value, for: .init(key), of: producerID, in: version)
    }

    public mutating func apply(_ marker: TransactionMarker, in version: StateVersion) {
        for group in offsets.apply(marker, in: version) where groups[group] == nil { groups.found(group, in: version) }
    }

    public mutating func commit(upTo version: StateVersion) {
        groups.commit(upTo: version)
        offsets.commit(upTo: version)
    }

    public mutating func revert(to version: StateVersion) {
        let (restored, displaced) = groups.revert(to: version)
        self.restored.formUnion(restored)
        self.displaced += displaced
        offsets.revert(to: version)
    }

    /// Answers the requests that wait in removed groups, and sets the missing deadlines of groups that were changed
    /// back: deadlines may have passed, or been cancelled, since the change that was reverted.
    public mutating func reverted(because failure: CoordinatorFailure, _ effects: inout Effects<GroupMachine>) {
        for group in displaced { group.release(failure.errorCode, &effects) }
        displaced.removeAll()
        for name in restored.sorted() { startDeadlines(of: name, &effects) }
        restored.removeAll()
    }

    /// Sets the deadlines of a group that are missing.
    mutating func startDeadlines(of name: Name, _ effects: inout Effects<GroupMachine>) {
        switch groups[name] {
        case nil: break
        case .classic(let group)?: startDeadlines(of: name, group, &effects)
        case .consumer(let group)?: startDeadlines(of: name, group, &effects)
        }
    }
}

/// A group, by the protocol that it uses now.
enum Group {
    case classic(ClassicGroup)
    case consumer(ConsumerGroup)
}

public enum GroupTimer: Hashable, Sendable {
    /// A rebalance of a classic group waits for its members to join.
    case classicJoin(Name)
    /// A classic group waits for its members to send SyncGroup.
    case classicSync(Name)
    /// The session of a classic member, or the time in which a handed-out member id has to be used.
    case classicMember(Name, member: Name)
    case consumerSession(Name, member: Name)
    /// A member has to give up partitions by this deadline. A member of the classic protocol has to join or to sync by
    /// it.
    case consumerRebalance(Name, member: Name)
    /// The next target of a group may be computed: the last one was too recent.
    case consumerAssignment(Name)
    case offsetExpiry
}

public enum GroupNote {
    case classicGroup(Name, ClassicWrite)
}

/// A regular expression in RE2's syntax, which KIP-848 has the broker evaluate.
public protocol TopicPattern: Sendable {
    /// Whether it matches the whole name.
    func matches(_ topic: String) -> Bool
}

public protocol TopicPatternCompiler: Sendable {
    func compile(_ expression: String) throws(TopicPatternError) -> any TopicPattern
}

/// The expression is not valid, or would need too much memory.
public struct TopicPatternError: Error, Equatable {
    /// In Kafka's words: "missing closing ]".
    public var reason: String

    public init(_ reason: String) { self.reason = reason }
}
