/// Says which of Martlet's own formats a cluster may write, as `metadata.version` does for Kafka's (KIP-778).
///
/// | Level | What it adds |
/// |---|---|
/// | 0 | These are the formats of commit 27d7e6c9. |
/// | 1 | The authors of a group's settings (`SettingAuthorRecord`). |
/// | | The brokers' defaults of retention, in version 1 of a restore point. |
/// | | Whether the age of an extent is verified, in version 2 of a manifest. |
/// | | Pauses of more than 2³¹ ms in the state of a share partition. |
/// | | A broker's protections and whether it has a bucket, in version 2 of its registration. |
/// | | Kinds of records for the origins of mirrored rules and schemas, and for a secret without users. |
/// | | A version byte in the cursors and event ids of the HTTP API. |
/// | 2 | A second copy of the entry in `metadata-entry-checkpoint`. |
/// | | Brokers compare their replicas, and verify one before a reassignment removes others without a full copy. |
/// | | The result of an election that has compared logs, in version 2 of a partition's record. |
/// | | The lowest leader epoch of a single broker's start, in version 1 of `LeaderEpochRiseRecord`. |
/// | | A duplicate of each object of the bucket that has no records. |
/// | | That `remote.log.delete.on.disable` has been applied, in version 3 of a manifest. |
/// | | The requests JointFreeze and ResolveTransactions. |
/// | | That a recovery in a running cluster skips damage, in a flag of its pointer. |
/// | 3 | The demotion of a broker (`DemotionRecord`). |
/// | | The topic's id in each line of a log directory's checkpoints. |
/// | 4 | In the state of a share partition: the earlier delays, the redeliveries and the scheduled keys of an ordered group. |
/// | | The time of the first request and a digest of its parameters, in the cursors of the HTTP API. |
/// | | The settings and start offsets of mirrored share groups. |
/// | | The headers by which a dead letter names the original of its copy, and the last reset of its group. |
/// | 5 | The restore of one topic: `TopicRestore`, its pin in the bucket, and the request RestorePositions. |
/// | 6 | Where the partitions of deleted topics have ended (`DeletedPartition`). |
/// | 7 | How long a mirror's source keeps tombstones, and the `TombstoneGuarantee` of a mirrored partition. |
/// | 8 | A topic's `ReplicationChoice`, and the throttle of a reassignment in version 3 of a partition's record. |
/// | | Deleted topics and moved replicas (`RemovalRecord`). |
/// | | A user's previous password, and the console's `Logouts` and `SessionKey`s. |
/// | | Which mirrors may have outdated settings. |
/// | | The offsets that restores have skipped or reserved, and the former ids of restored topics. |
/// | | The skipped offsets in a `MirrorEnd`, and the leader epoch of a `TombstoneGuarantee` for one replica. |
/// | | The receipts of transactional ids that a coordinator has forgotten. |
/// | | `martlet.queue.group` on the topics of older queues. |
/// | | The leader's change, in the response to a forwarded request of the registry. |
/// | | The files of declarations that have set an ACL or a quota (`RuleOwnerRecord`). |
/// | | Earlier gaps in the cursors of the HTTP API, and a time in its event ids. |
///
/// A new cluster begins at the newest level. An older one rises to it once all its brokers support it, unless one of them
/// holds it back. Nobody lowers it.
/// To change a format, add a level, a property that says from which level on it is written, and a row in docs/operate/UPGRADES.md.
public enum FormatLevel: Int16, Comparable, Sendable {
    case zero = 0
    case one = 1
    case two = 2
    case three = 3
    case four = 4
    case five = 5
    case six = 6
    case seven = 7
    case eight = 8

    public static let newest = FormatLevel.eight

    /// The name and the levels of the feature, for registrations, ApiVersions and UpdateFeatures.
    public static let feature = SupportedFeature(name: "martlet.format.version", minimum: 0, maximum: newest.rawValue)

    /// Marks the registration of a broker with `martlet.format.hold`. It has the form of a feature, which brokers of every version
    /// carry along.
    public static let hold = SupportedFeature(name: "martlet.format.hold", minimum: 0, maximum: 1)

    /// Whether the cluster stores who changes the settings of a group.
    public var hasSettingAuthors: Bool { self >= .one }

    /// Whether a broker's `metadata-entry-checkpoint` has its entry twice.
    public var repeatsNewestEntry: Bool { self >= .two }

    /// Whether the lines of a log directory's checkpoints have their topic's id.
    public var hasTopicIDsInCheckpoints: Bool { self >= .three }

    /// Whether every broker has a scrubber, so that others may wait for it.
    public var hasScrubbers: Bool { self >= .two }

    /// Whether a manifest says of each extent whether its age is verified.
    public var hasVerifiedExtentAges: Bool { self >= .one }

    /// Whether the bucket has each identity, restore point, pin, manifest and page twice.
    public var hasDuplicateObjects: Bool { self >= .two }

    /// Whether every broker knows `PendingRecovery.skipsDamage`.
    public var canSkipDamage: Bool { self >= .two }

    /// Whether a manifest says that `remote.log.delete.on.disable` has been applied.
    public var hasDeletionOnDisable: Bool { self >= .two }

    /// Whether the state of a share partition may have a pause of more than `Int32.max` milliseconds.
    public var hasLongSharePauses: Bool { self >= .one }

    /// Whether the state of a share partition has the earlier delays, the redeliveries and the scheduled keys of an ordered group.
    public var hasShareKeyDetails: Bool { self >= .four }

    /// Whether every broker knows the headers `DeadLetterHeader.copyOf` and `originTimestamp`.
    public var hasDeadLetterOrigins: Bool { self >= .four }

    /// Whether the cursors and event ids of the HTTP API begin with a version.
    public var hasVersionedCursors: Bool { self >= .one }

    /// Whether the cursors of the HTTP API have the time of their first request, and a digest of its parameters.
    public var hasQuestionsInCursors: Bool { self >= .four }

    /// Whether an election compares the replicas' logs if no in-sync replica is left.
    public var comparesLogs: Bool { self >= .two }

    /// Whether a start of a single broker takes its leader epochs from the clock.
    public var hasClockLeaderEpochs: Bool { self >= .two }

    /// Whether brokers ask each other to freeze together, and for the outcomes of open transactions.
    public var hasBackupPeerRequests: Bool { self >= .two }

    /// Whether brokers can be demoted.
    public var hasDemotions: Bool { self >= .three }

    /// Whether every broker knows the setting `martlet.share.mirror`, and the start offsets in ManageMirrors.
    public var hasMirroredShareGroups: Bool { self >= .four }

    /// Whether every broker knows `TopicRestore` and `DeletedPartition`, and keeps the objects that a topic's pin refers to.
    public var hasTopicRestores: Bool { self >= .six }

    /// Whether mirrors store how long their sources keep tombstones, and a `TombstoneGuarantee` for each compacted partition.
    public var hasTombstoneGuarantees: Bool { self >= .seven }

    public static func < (left: FormatLevel, right: FormatLevel) -> Bool { left.rawValue < right.rawValue }
}

extension BrokerImage {
    /// Whether the program that the broker has last started with knows the level.
    public func supports(_ level: FormatLevel) -> Bool {
        let supported = registration.features.first { $0.name == FormatLevel.feature.name }
        return level.rawValue <= supported?.maximum ?? 0
    }

    /// Whether the broker keeps the format level from rising by itself.
    public var holdsFormatLevel: Bool { registration.features.contains(FormatLevel.hold) }
}

extension [MetadataRecord] {
    /// The same changes, as records that every broker of the cluster can read.
    ///
    /// - Parameter initialLevel: the level before the first record. A record that raises it counts for those after it.
    public func storable(startingAt initialLevel: FormatLevel) -> [MetadataRecord] {
        var level = initialLevel
        return map { record in
            if case .formatLevel(let raised) = record { level = raised }
            return level == .zero ? LevelZeroEncoding.encode(record) : record
        }
    }
}
