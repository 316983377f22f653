import MartletBytes
import MartletConfiguration
import MartletMetadata

/// The state of a mirror's source, as read in one round.
public struct SourceSnapshot: Sendable {
    public var sourceCluster: String
    public var targetCluster: String
    /// The selected topics.
    public var topics: [SourceTopic] = []
    /// The groups whose offsets are mirrored.
    public var groups: [String] = []
    /// The share groups that the mirror selects.
    public var shareGroups: [SourceShareGroup] = []
    /// nil if unknown; the mirrored ACLs are then kept.
    public var acls: [AclBinding]?
    /// nil if they are not known.
    public var quotas: [ClientQuotaEntity: [String: Double]]?
    /// For the ACLs and quotas that the source has itself mirrored.
    public var origins: [MirroredRule: Origins] = [:]

    public init(sourceCluster: String, targetCluster: String) {
        self.sourceCluster = sourceCluster
        self.targetCluster = targetCluster
    }
}

public struct SourceTopic: Sendable {
    /// Settings about how records are stored and replicated. They belong to a cluster's machines, and are not mirrored.
    private static let ofMachines: Set<TopicKey> = [
        .flushMessages, .flushMs, .preallocate, .fileDeleteDelayMs, .uncleanLeaderElectionEnable,
        .leaderReplicationThrottledReplicas, .followerReplicationThrottledReplicas, .localRetentionBytes,
        .localRetentionMs, .remoteStorageEnable, .remoteLogCopyDisable, .remoteLogDeleteOnDisable, .remoteBackupEnable,
        .remoteCopyLagBytes, .remoteCopyLagMs, .mirrorOrigins,
    ]

    /// The settings that decide which records are accepted, and how soon they are compacted. A mirrored topic has the
    /// source's values also where these are defaults.
    private static let ofRecords: Set<TopicKey> = [
        .minCleanableDirtyRatio, .messageTimestampType, .compressionType, .maxMessageBytes, .minInSyncReplicas,
    ]

    /// The keys that a mirror sets and unsets in its topics.
    public static let mirroredKeys = TopicKey.allCases.filter { !ofMachines.contains($0) }

    public let name: String
    /// Zero if the source has no ids of topics.
    public let id: UUID
    public let partitionCount: Int32
    public let replicationFactor: Int16
    /// The values that apply, defaults included.
    public var settings: [String: String] = [:]
    /// The keys that are set for this topic itself.
    public var ownKeys: Set<String> = []

    public init(name: String, id: UUID, partitionCount: Int32, replicationFactor: Int16) {
        self.name = name
        self.id = id
        self.partitionCount = partitionCount
        self.replicationFactor = replicationFactor
    }

    /// How long the source keeps tombstones; `max` if it does not compact the topic, and 0 if it does not say how long.
    public var tombstoneRetentionMs: Int64 {
        let policies = settings[TopicKey.cleanupPolicy.name]?.split { !$0.isLetter } ?? []
        guard policies.contains("compact") else { return .max }
        guard let retention = settings[TopicKey.deleteRetentionMs.name].flatMap({ Int64($0) }) else { return 0 }
        return retention < 0 ? .max : retention
    }

    /// The overrides that a mirrored topic needs in order to behave like this one.
    ///
    /// They include `TopicKey.retentionKeys` even where the target has the same default. That is the default of only one
    /// broker, and another one may have a shorter retention in its file.
    ///
    /// - Parameter defaults: gives the value that a topic of the target has without a setting of its own; nil if that is not known.
    public func mirroredSettings(replicationFactor: Int16, defaults: (TopicKey) -> String?) -> [String: String] {
        var mirrored: [String: String] = [:]
        for key in SourceTopic.mirroredKeys {
            guard let value = settings[key.name] else { continue }
            // With fewer replicas than the source has, its minimum could make the mirrored topic refuse every write.
            if key == .minInSyncReplicas, replicationFactor < self.replicationFactor { continue }
            let differs = SourceTopic.ofRecords.contains(key) && value != defaults(key)
            let isWeaker = key == .minInSyncReplicas && Int(value) ?? 0 < defaults(key).flatMap { Int($0) } ?? 0
            let isAlwaysSet = ownKeys.contains(key.name) || TopicKey.retentionKeys.contains(key)
            if isAlwaysSet || differs && !isWeaker { mirrored[key.name] = value }
        }
        return mirrored
    }

    /// The topic's own settings that mean nothing here, or belong to the source's machines.
    public var keysNotMirrored: [String] {
        ownKeys.subtracting(SourceTopic.mirroredKeys.map(\.name) + [TopicKey.mirrorOrigins.name]).sorted()
    }
}
