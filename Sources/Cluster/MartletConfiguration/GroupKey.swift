/// A key of a consumer, share or streams group.
public struct GroupKey: Sendable {
    /// The type, default, range and documentation of the key.
    public let definition: ConfigurationKey
    /// The broker's key for the default, if there is one.
    let brokerKey: String?
    /// The broker's keys for the smallest and the largest value that a group may set.
    let least: String?
    let most: String?

    public var name: String { definition.name }

    /// All keys, sorted by name.
    public static let all: [GroupKey] = (consumer + share + streams).sorted { $0.name < $1.name }

    public static func key(_ name: String) -> GroupKey? { byName[name] }

    private static let byName = Dictionary(uniqueKeysWithValues: all.map { ($0.name, $0) })

    private static let consumer = [
        interval(
            "consumer.assignment.interval.ms", .atLeast(0),
            about: "Shortest time in ms between two assignments of partitions to the group's members."),
        interval(
            "consumer.heartbeat.interval.ms", .atLeast(1),
            about: "Milliseconds between two heartbeats of a member of the group."),
        interval(
            "consumer.session.timeout.ms", .atLeast(1),
            about: "Milliseconds without a heartbeat after which the group removes a member."),
    ]

    private static let share = [
        interval(
            "share.assignment.interval.ms", .atLeast(0),
            about: "Shortest time in ms between two assignments of partitions to the group's members."),
        interval(
            "share.heartbeat.interval.ms", .atLeast(1),
            about: "Milliseconds between two heartbeats of a member of the group."),
        interval(
            "share.session.timeout.ms", .atLeast(1),
            about: "Milliseconds without a heartbeat after which the group removes a member."),
        interval(
            "share.record.lock.duration.ms", .between(1000, 3_600_000),
            about: "Milliseconds that a delivered record is locked for its consumer."),
        interval(
            "share.delivery.count.limit", .atLeast(2),
            about: "Largest number of times that the group delivers a record."),
        interval(
            "share.partition.max.record.locks", .between(100, 10_000),
            about: "Number of a partition's records that the group may lock for its consumers at a time."),
        GroupKey(
            string(
                "share.auto.offset.reset", "latest", .offsetReset, update: .clusterWide,
                about: "Where a new group begins to read: earliest, latest, or a time back such as by_duration:PT1H.")),
        GroupKey(
            string(
                "share.isolation.level", "read_uncommitted", .oneOf(["read_committed", "read_uncommitted"]),
                update: .clusterWide,
                about: "Whether records of open and aborted transactions are delivered (read_uncommitted) or not.")),
        GroupKey(
            boolean(
                "share.renew.acknowledge.enable", true, update: .clusterWide,
                about: "Whether consumers of the group may extend the time that a record is locked for them.")),
        GroupKey(
            string(
                "errors.deadletterqueue.topic.name", "", update: .clusterWide,
                about:
                    "Topic for the dead letters of records that are rejected or delivered too often. Empty: they are dropped."
            )),
        GroupKey(
            boolean(
                "errors.deadletterqueue.copy.record.enable", false, update: .clusterWide,
                about: "Whether a dead letter has the key, value and headers of its record.")),
        GroupKey(
            int(
                "martlet.share.retry.backoff.ms", 0, .atLeast(0), update: .clusterWide,
                about: "Pause in ms before the second delivery of a record. It doubles with each further one.")),
        GroupKey(
            int(
                "martlet.share.retry.backoff.max.ms", 300_000, .atLeast(0), update: .clusterWide,
                about: "The pause before another delivery does not grow beyond so many ms.")),
        GroupKey(
            boolean(
                "martlet.share.fair.locks.enable", true, update: .clusterWide,
                about: "Whether the members that fetch from a partition get equal parts of its locks and records.")),
    ]

    private static let streams = [
        interval(
            "streams.assignment.interval.ms", .atLeast(0),
            about: "Shortest time in ms between two assignments of tasks to the group's members."),
        interval(
            "streams.heartbeat.interval.ms", .atLeast(1),
            about: "Milliseconds between two heartbeats of a member of the group."),
        interval(
            "streams.session.timeout.ms", .atLeast(1),
            about: "Milliseconds without a heartbeat after which the group removes a member."),
        interval(
            "streams.initial.rebalance.delay.ms", .atLeast(0),
            about: "Milliseconds that a new group waits for more members before its first rebalance.",
            isBounded: false),
        GroupKey(
            number("streams.num.standby.replicas", .atLeast(0), about: "Number of standby replicas of each task."),
            brokerKey: "group.streams.num.standby.replicas", most: "group.streams.max.standby.replicas"),
    ]

    private init(_ definition: ConfigurationKey, brokerKey: String? = nil, least: String? = nil, most: String? = nil) {
        self.definition = definition
        self.brokerKey = brokerKey
        self.least = least
        self.most = most
    }

    /// An integer key. The broker has a key for its default and, if `isBounded`, keys for the smallest and largest
    /// value.
    private static func interval(
        _ name: String, _ allowed: AllowedValues, about summary: String, isBounded: Bool = true
    ) -> GroupKey {
        let kind = name.prefix { $0 != "." }
        let rest = name.dropFirst(kind.count + 1)
        return GroupKey(
            number(name, allowed, about: summary), brokerKey: "group.\(name)",
            least: isBounded ? "group.\(kind).min.\(rest)" : nil, most: isBounded ? "group.\(kind).max.\(rest)" : nil)
    }

    private static func number(_ name: String, _ allowed: AllowedValues, about summary: String) -> ConfigurationKey {
        let standard = BrokerKeys.key("group.\(name)")?.defaultValue?.integer
        return int(name, standard, allowed, update: .clusterWide, about: summary)
    }
}
