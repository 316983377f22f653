public import MartletBytes
public import MartletConfiguration
import MartletKafkaMessages

/// The settings of the broker and of single groups that concern groups. Times are in milliseconds.
public struct GroupRules: Sendable {
    public var minimumSessionTimeout: Int64
    public var maximumSessionTimeout: Int64
    public var initialRebalanceDelay: Int64
    public var maximumSize: Int

    public var maximumMetadataBytes: Int
    public var offsetRetention: Int64
    public var offsetExpiryInterval: Int64
    /// The topics whose offsets do not expire, because their mirror cannot renew them now.
    public var topicsOutOfTouch: Set<Name> = []

    public var kinds: Set<GroupKind>
    public var assignors: [Name]
    public var maximumSizes: [GroupKind: Int]
    public var migration: Migration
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
        public var heartbeatInterval: Int64
        public var sessionTimeout: Int64
        public var assignmentInterval: Int64
        /// Whether a share group gets the records of aborted transactions.
        var readsAborted = false
        // Only streams groups have the rest.
        public var initialDelay: Int64 = 0
        public var standbyCount: Int64 = 0
        var taskAssignor = ""
        var taskOffsetInterval: Int64 = 0
        /// In records.
        var acceptableRecoveryLag: Int64 = 0
        /// The client tags that each member should have.
        var rackAwareTags: [String] = []

        fileprivate init(_ settings: GroupSettings, kind: GroupKind) {
            switch kind {
            case .consumer:
                heartbeatInterval = settings[.consumerHeartbeatIntervalMs]
                sessionTimeout = settings[.consumerSessionTimeoutMs]
                assignmentInterval = settings[.consumerAssignmentIntervalMs]
            case .share:
                heartbeatInterval = settings[.shareHeartbeatIntervalMs]
                sessionTimeout = settings[.shareSessionTimeoutMs]
                assignmentInterval = settings[.shareAssignmentIntervalMs]
                readsAborted = settings[.shareIsolationLevel] == "read_uncommitted"
            case .streams:
                heartbeatInterval = settings[.streamsHeartbeatIntervalMs]
                sessionTimeout = settings[.streamsSessionTimeoutMs]
                assignmentInterval = settings[.streamsAssignmentIntervalMs]
                initialDelay = settings[.streamsInitialRebalanceDelayMs]
                standbyCount = settings[.streamsNumStandbyReplicas]
                taskAssignor = settings[.streamsAssignorName]
                taskOffsetInterval = settings[.streamsTaskOffsetIntervalMs]
                acceptableRecoveryLag = settings[.streamsAcceptableRecoveryLag]
                rackAwareTags = settings[.streamsRackAwareAssignmentTags].filter { !$0.isEmpty }
            }
        }
    }

    /// The groups in which redrives keep their progress. If their offsets expired, old dead letters would be sent back
    /// again.
    private(set) var redriveGroups: Set<Name> = []

    /// The names that have a setting of share groups. No group of another kind is created under such a name, because
    /// it would shut out the workers for which the name was configured.
    private(set) var reservedForShareGroups: Set<Name> = []

    /// The defaults.
    public init() { self.init(.defaults, groups: [:]) }

    /// Reads the settings of the broker, and of each group that has some of its own.
    public init(_ live: LiveSettings, groups: [Name: [String: String]]) {
        minimumSessionTimeout = live[.groupMinSessionTimeoutMs]
        maximumSessionTimeout = live[.groupMaxSessionTimeoutMs]
        initialRebalanceDelay = live[.groupInitialRebalanceDelayMs]
        maximumSize = Int(live[.groupMaxSize])
        maximumMetadataBytes = Int(live[.offsetMetadataMaxBytes])
        offsetRetention = live.offsetsRetentionMinutes * 60_000
        offsetExpiryInterval = live[.offsetsRetentionCheckIntervalMs]
        assignors = live[.groupConsumerAssignors].filter { !$0.isEmpty }.map { Name($0) }
        // As in Kafka, share groups do not depend on this list.
        kinds = Set(live[.groupCoordinatorRebalanceProtocols].compactMap(GroupKind.init) + [.share])
        maximumSizes = [
            .consumer: Int(live[.groupConsumerMaxSize]),
            .share: Int(live[.groupShareMaxSize]),
            .streams: Int(live[.groupStreamsMaxSize]),
        ]
        guard let migration = Migration(rawValue: live[.groupConsumerMigrationPolicy].lowercased()) else {
            preconditionFailure("the setting allows a migration policy that has no case")
        }
        self.migration = migration
        for kind in GroupKind.allCases { defaults[kind] = Overridable(GroupSettings(live), kind: kind) }
        for (group, own) in groups { setSettings(of: group, to: own, inheriting: live) }
    }

    /// Replaces the settings that one group has of its own.
    public mutating func setSettings(of group: Name, to own: [String: String], inheriting live: LiveSettings) {
        let progressGroup = Name(redriveProgressGroup(of: group.text))
        redriveGroups.remove(progressGroup)
        reservedForShareGroups.remove(group)
        overrides[group] = nil

        let settings = GroupSettings(live, own: own)
        if !settings[.errorsDeadletterqueueTopicName].isEmpty { redriveGroups.insert(progressGroup) }
        if own.keys.contains(where: isShareGroupSetting) { reservedForShareGroups.insert(group) }
        for kind in GroupKind.allCases where own.keys.contains(where: { $0.hasPrefix(kind.rawValue) }) {
            overrides[group, default: [:]][kind] = Overridable(settings, kind: kind)
        }
    }

    func settings(of group: Name, kind: GroupKind) -> Overridable {
        if let own = overrides[group]?[kind] { return own }
        guard let inherited = defaults[kind] else { preconditionFailure("every kind of group has defaults") }
        return inherited
    }

    /// The longest metadata of an offset. A redrive lists the sent letters there, and gets all that the protocol allows.
    func maximumMetadataBytes(of group: Name, in topic: Name) -> Int {
        isRedriveProgress(of: group, in: topic) ? Int(Int16.max) : maximumMetadataBytes
    }

    /// Whether a group's offsets in a topic are the progress of redrives. A share group without settings is known only to
    /// its own coordinator, so for it the names decide.
    func isRedriveProgress(of group: Name, in topic: Name) -> Bool {
        redriveGroups.contains(group) || builtInLetterTopic(trackedBy: group.text) == topic.text
    }

    private static func isNamedForRedrives(_ group: Name) -> Bool { group.text.hasSuffix(redriveProgressGroup(of: "")) }

    /// In milliseconds. A redrive joins its group for each step, as a lock, so there is no other member to wait for.
    func initialRebalanceDelay(of group: Name) -> Int64 { Self.isNamedForRedrives(group) ? 0 : initialRebalanceDelay }

    func maximumSize(of kind: GroupKind) -> Int { maximumSizes[kind] ?? .max }
}

extension GroupRules {
    /// The shortest pause before another attempt at something that may stay impossible (a static member is away, the
    /// log accepts no records), in milliseconds. Rebalance timeouts of members may be 0.
    static let minimumRetryDelay: Int64 = 1_000
}
