public import Bytes
import KafkaMessages
public import MartletConfiguration
import TextFormats

/// The settings of the broker and of single groups that concern groups. Times are in milliseconds.
public struct GroupRules: Sendable {
    public var minimumSessionTimeout: Int64 = 6_000
    public var maximumSessionTimeout: Int64 = 1_800_000
    public var initialRebalanceDelay: Int64 = 3_000
    public var maximumSize = 2_000

    public var maximumMetadataBytes = 4_096
    public var offsetRetention: Int64 = 10_080 * 60_000
    public var offsetExpiryInterval: Int64 = 600_000

    public var kinds = Set(GroupKind.allCases)
    public var assignors: [Name] = ["uniform", "range"]
    public var maximumSizes: [GroupKind: Int] = [.share: 200]
    public var migration = Migration.bidirectional
    public var patternRefreshInterval: Int64 = 600_000
    public var defaults: [GroupKind: Overridable] = [:]
    private var overrides: [Name: [GroupKind: Overridable]] = [:]

    /// In which directions a group with members may change its protocol.
    public enum Migration: String, Sendable {
        case disabled
        case upgrade
        case downgrade
        case bidirectional

        var upgrades: Bool { self == .upgrade || self == .bidirectional }
        var downgrades: Bool { self == .downgrade || self == .bidirectional }
    }

    /// What a modern group can set for itself.
    public struct Overridable: Sendable, Equatable {
        public var heartbeatInterval: Int64 = 5_000
        public var sessionTimeout: Int64 = 45_000
        public var assignmentInterval: Int64 = 1_000
        /// Only streams groups have these two.
        public var initialDelay: Int64 = 0
        public var standbyCount: Int64 = 0

        fileprivate func overridden(for kind: GroupKind, by text: (String) -> String?) -> Self {
            func read(_ name: String) -> Int64? { text("\(kind.rawValue).\(name)").flatMap { Int64($0.trimmed) } }
            return Self(
                heartbeatInterval: read("heartbeat.interval.ms") ?? heartbeatInterval,
                sessionTimeout: read("session.timeout.ms") ?? sessionTimeout,
                assignmentInterval: read("assignment.interval.ms") ?? assignmentInterval,
                initialDelay: read("initial.rebalance.delay.ms") ?? initialDelay,
                standbyCount: read("num.standby.replicas") ?? standbyCount)
        }
    }

    /// The groups in which redrives keep their progress. If their offsets expired, old dead letters would be sent back again.
    private(set) var redriveGroups: Set<Name> = []

    /// Kafka's defaults.
    public init() {}

    public init(_ live: LiveSettings, groups: [Name: [String: String]]) {
        func number(_ name: String, _ standard: Int64) -> Int64 {
            live.text(of: name).flatMap { Int64($0) } ?? standard
        }
        minimumSessionTimeout = number("group.min.session.timeout.ms", minimumSessionTimeout)
        maximumSessionTimeout = number("group.max.session.timeout.ms", maximumSessionTimeout)
        initialRebalanceDelay = number("group.initial.rebalance.delay.ms", initialRebalanceDelay)
        maximumSize = Int(number("group.max.size", Int64(maximumSize)))
        maximumMetadataBytes = Int(number("offset.metadata.max.bytes", Int64(maximumMetadataBytes)))
        offsetRetention =
            number("offsets.retention.minutes", 10_080).multipliedReportingOverflow(by: 60_000).partialValue
        offsetExpiryInterval = number("offsets.retention.check.interval.ms", offsetExpiryInterval)
        if let text = live.text(of: "group.consumer.assignors") { assignors = GroupRules.list(text).map { Name($0) } }
        if let text = live.text(of: "group.coordinator.rebalance.protocols") {
            // As in Kafka, share groups do not depend on this list.
            kinds = Set(GroupRules.list(text).compactMap(GroupKind.init) + [.share])
        }
        if let text = live.text(of: "group.consumer.migration.policy") {
            migration = Migration(rawValue: text.lowercased()) ?? migration
        }
        for (group, own) in groups where own["errors.deadletterqueue.topic.name"]?.isEmpty == false {
            redriveGroups.insert(Name(redriveProgressGroup(of: group.text)))
        }
        for kind in GroupKind.allCases {
            maximumSizes[kind] = Int(number("group.\(kind.rawValue).max.size", .max))
            let standard = Overridable().overridden(for: kind) { live.text(of: "group.\($0)") }
            defaults[kind] = standard
            for (group, own) in groups where own.keys.contains(where: { $0.hasPrefix(kind.rawValue) }) {
                overrides[group, default: [:]][kind] = standard.overridden(for: kind) { own[$0] }
            }
        }
    }

    func settings(of group: Name, _ kind: GroupKind) -> Overridable {
        overrides[group]?[kind] ?? defaults[kind] ?? Overridable()
    }

    /// The longest metadata of an offset. A redrive lists the sent letters there, and gets all that the protocol allows.
    func maximumMetadataBytes(of group: Name) -> Int {
        redriveGroups.contains(group) ? Int(Int16.max) : maximumMetadataBytes
    }

    /// In milliseconds. A redrive joins its group for each step, as a lock, so there is no other member to wait for.
    func initialRebalanceDelay(of group: Name) -> Int64 { redriveGroups.contains(group) ? 0 : initialRebalanceDelay }

    func maximumSize(of kind: GroupKind) -> Int { maximumSizes[kind] ?? .max }

    private static func list(_ text: String) -> [String] { text.split(separator: ",").map { String($0).trimmed } }
}

extension GroupRules {
    /// The shortest pause before another attempt at something that may stay impossible (a static member is away, the
    /// log accepts no records), in milliseconds. Rebalance timeouts of members may be 0.
    static let minimumRetryDelay: Int64 = 1_000
}
