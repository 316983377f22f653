public import MartletBytes
import MartletCollections
import MartletKafkaProtocol

/// The recent events of a group, the newest last, and the members that it waits for. Events are kept in memory only,
/// and only a limited number of them.
public struct GroupExplanation: Sendable {
    public var group: String
    /// When the coordinator started, in milliseconds since 1970. Earlier events are not known.
    public var since: Int64
    public var type: String
    public var state: String
    public var generation: Int32
    public var events: [GroupEvent]
    /// The members that the present rebalance waits for.
    public var awaited: [AwaitedMember] = []
    /// When the rebalance goes on without them, in milliseconds since 1970; nil if there is no common deadline.
    public var awaitedUntil: Int64?
}

/// A member as the history shows it to people.
public struct NotedMember: Sendable, Equatable {
    /// Empty if the member has no id yet.
    public var id: Name
    /// Set for a static member.
    public var instanceID: Name?
    public var clientID: Name
    /// As Kafka shows it: a slash, then the address. Empty if it is not known.
    public var host: String

    public init(id: Name, instanceID: Name? = nil, clientID: Name = "", host: String = "") {
        self.id = id
        self.instanceID = instanceID
        self.clientID = clientID
        self.host = host
    }

    fileprivate var clipped: NotedMember {
        NotedMember(
            id: id.clipped(to: GroupEvent.textLimit), instanceID: instanceID?.clipped(to: GroupEvent.textLimit),
            clientID: clientID.clipped(to: GroupEvent.textLimit), host: host.clipped(to: GroupEvent.textLimit))
    }

    fileprivate var size: Int {
        id.text.utf8.count + (instanceID?.text.utf8.count ?? 0) + clientID.text.utf8.count + host.utf8.count
    }
}

/// A member that a rebalance waits for. Times are milliseconds since 1970.
public struct AwaitedMember: Sendable, Equatable {
    public var member: NotedMember
    /// What the member has to do, in words: `to join again`.
    public var task: String
    /// Since when the group waits for the member; nil if that is not known.
    public var since: Int64?
    /// When the member is removed if it has not done its task; nil if sending heartbeats is enough to stay.
    public var deadline: Int64?
    /// When the member last showed that it is alive; nil if it has not joined yet.
    public var lastHeard: Int64?
    /// When the member is removed if it sends no heartbeat until then.
    public var sessionEnd: Int64?
}

/// An event that has just happened to a group.
public struct GroupNotice: Sendable {
    public var group: Name
    public var event: GroupEvent
    /// How many members the group has after the event.
    public var members: Int
    /// For the end of a rebalance, the reason why it began; nil if that is not known.
    public var cause: String?
}

/// An event of a group. If a client is refused several times for the same reason, that is one event with a count.
public struct GroupEvent: Sendable, Equatable {
    /// When the event happened, the last time if it happened several times. Milliseconds since 1970.
    public var time: Int64
    /// When the event happened first, in milliseconds since 1970.
    public private(set) var firstTime: Int64
    /// How often the event happened.
    public private(set) var count: Int32 = 1
    /// The generation of a classic group, or the epoch of a consumer group, at that time.
    public var generation: Int32
    public var kind: Kind
    /// The member that the event is about, or that caused it; nil if it concerns the whole group.
    public var member: NotedMember?
    /// The cause of the event, in words.
    public var reason: String

    public enum Kind: String, Sendable {
        case joined, refused, left, evicted, fenced
        case rebalanceStarted = "rebalance started"
        case rebalanceEnded = "rebalance ended"
        case assigned
        case converted
        case deleted
    }

    public init(time: Int64, generation: Int32, kind: Kind, member: NotedMember? = nil, reason: String) {
        self.time = time
        firstTime = time
        self.generation = generation
        self.kind = kind
        self.member = member?.clipped
        self.reason = reason.clipped(to: GroupEvent.textLimit)
    }

    /// The largest number of bytes that is kept of a text. Clients may send texts as long as a frame.
    static let textLimit = 512

    /// The approximate size of the event in memory, in bytes.
    var cost: Int { 192 + (member?.size ?? 0) + reason.utf8.count }

    /// This event with the first time and the count of an earlier one, which it replaces.
    fileprivate func repeated(after earlier: GroupEvent) -> GroupEvent {
        var event = self
        event.firstTime = earlier.firstTime
        event.count = earlier.count == .max ? .max : earlier.count + 1
        return event
    }
}

extension String {
    /// The first `limit` bytes, with an ellipsis if there are more.
    fileprivate func clipped(to limit: Int) -> String {
        guard utf8.count > limit else { return self }
        return String(decoding: utf8.prefix(limit), as: UTF8.self) + "…"
    }
}

extension Name {
    fileprivate func clipped(to limit: Int) -> Name { Name(text.clipped(to: limit)) }
}

/// The events of one group.
private struct GroupEvents {
    /// A request that was refused. Clients repeat such requests, perhaps for hours, so equal refusals of one client are
    /// one event.
    struct Refusal {
        let error: ErrorCode
        var event: GroupEvent

        func isLike(_ other: Refusal) -> Bool {
            guard let client = event.member, let otherClient = other.event.member else { return false }
            return error == other.error && client.clientID == otherClient.clientID && client.host == otherClient.host
                && client.instanceID == otherClient.instanceID
        }
    }

    private var events: Deque<GroupEvent> = []
    /// Kept apart from the other events, so that many refusals do not push those out.
    private var refusals: [Refusal] = []
    private(set) var cost = 0

    mutating func note(_ event: GroupEvent) {
        events.append(event)
        cost += event.cost
        if events.count > GroupHistories.eventsPerGroup, let oldest = events.popFirst() { cost -= oldest.cost }
    }

    mutating func note(_ refusal: Refusal) {
        var refusal = refusal
        if let index = refusals.firstIndex(where: refusal.isLike) {
            let earlier = refusals.remove(at: index).event
            cost -= earlier.cost
            refusal.event = refusal.event.repeated(after: earlier)
        } else if refusals.count == GroupHistories.refusalsPerGroup {
            cost -= refusals.removeFirst().event.cost
        }
        refusals.append(refusal)
        cost += refusal.event.cost
    }

    func lastReason(for kind: GroupEvent.Kind) -> String? { events.last { $0.kind == kind }?.reason }

    /// When the newest event happened, in milliseconds since 1970.
    var lastTime: Int64 { max(events.last?.time ?? 0, refusals.last?.event.time ?? 0) }

    /// All events, ordered by the time at which they happened last.
    var ordered: [GroupEvent] {
        var ordered: [GroupEvent] = []
        var rest = refusals[...]
        for event in events {
            while let refusal = rest.first, refusal.event.time < event.time {
                ordered.append(refusal.event)
                rest.removeFirst()
            }
            ordered.append(event)
        }
        return ordered + rest.map(\.event)
    }
}

/// The histories of all groups of a machine. If they become too large, the history that began first is dropped first.
struct GroupHistories {
    static let eventsPerGroup = 64
    static let refusalsPerGroup = 16
    /// The approximate size that all histories together may have, in bytes.
    static let limit = 2 << 20

    /// When the coordinator started, in milliseconds since 1970.
    var since: Int64 = 0
    private var histories: [Name: GroupEvents] = [:]
    private var order: Deque<Name> = []
    private(set) var cost = 0

    func has(_ group: Name) -> Bool { histories[group] != nil }

    mutating func note(_ event: GroupEvent, of group: Name) { change(group) { $0.note(event) } }

    /// Remembers that a request was refused, why and how often.
    mutating func note(_ refusal: GroupEvent, error: ErrorCode, of group: Name) {
        change(group) { $0.note(GroupEvents.Refusal(error: error, event: refusal)) }
    }

    func events(of group: Name) -> [GroupEvent] { histories[group]?.ordered ?? [] }

    /// The reason of the group's last event of a kind.
    func lastReason(for kind: GroupEvent.Kind, of group: Name) -> String? {
        histories[group]?.lastReason(for: kind)
    }

    /// - Parameter isExpired: gets a group, and the time of its newest event in milliseconds since 1970.
    mutating func removeAll(where isExpired: (_ group: Name, _ lastTime: Int64) -> Bool) {
        var kept: Deque<Name> = []
        for group in order {
            if let lastTime = histories[group]?.lastTime, isExpired(group, lastTime) {
                forget(group)
            } else {
                kept.append(group)
            }
        }
        order = kept
    }

    private mutating func change(_ group: Name, _ change: (inout GroupEvents) -> Void) {
        if histories[group] == nil {
            order.append(group)
            cost += group.text.utf8.count
        }
        let before = histories[group]?.cost ?? 0
        change(&histories[group, default: GroupEvents()])
        cost += (histories[group]?.cost ?? 0) - before
        while cost > GroupHistories.limit, order.count > 1, let oldest = order.popFirst() { forget(oldest) }
    }

    private mutating func forget(_ group: Name) {
        guard let forgotten = histories.removeValue(forKey: group) else { return }
        cost -= group.text.utf8.count + forgotten.cost
    }
}

/// A number with its noun: `1 member`, `2 members`.
func counted(_ count: Int, _ thing: String) -> String { "\(count) \(thing)\(count == 1 ? "" : "s")" }
