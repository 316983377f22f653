extension BrokerSetting<Int64> {
    public static let groupShareAssignmentIntervalMs = Self(
        int(
            "group.share.assignment.interval.ms", 1000, .atLeast(0), update: .clusterWide,
            about: "Shortest time in ms between two assignments in a share group. Groups may override it."))

    public static let groupShareMinAssignmentIntervalMs = Self(
        int(
            "group.share.min.assignment.interval.ms", 0, .atLeast(0),
            about: "Smallest share.assignment.interval.ms that a group may set."))

    public static let groupShareMaxAssignmentIntervalMs = Self(
        int(
            "group.share.max.assignment.interval.ms", 15_000, .atLeast(0),
            about: "Largest share.assignment.interval.ms that a group may set."))

    public static let groupShareDeliveryCountLimit = Self(
        int(
            "group.share.delivery.count.limit", 5, .between(2, 10),
            about: "Largest number of times that a share group delivers a record. Groups may override it."))

    public static let groupShareMinDeliveryCountLimit = Self(
        int(
            "group.share.min.delivery.count.limit", 2, .between(2, 5),
            about: "Smallest share.delivery.count.limit that a group may set."))

    public static let groupShareMaxDeliveryCountLimit = Self(
        int(
            "group.share.max.delivery.count.limit", 10, .between(5, 25),
            about: "Largest share.delivery.count.limit that a group may set."))

    public static let groupShareHeartbeatIntervalMs = Self(
        int(
            "group.share.heartbeat.interval.ms", 5000, .atLeast(1),
            about: "Milliseconds between two heartbeats of a member of a share group. Groups may override it."))

    public static let groupShareMinHeartbeatIntervalMs = Self(
        int(
            "group.share.min.heartbeat.interval.ms", 5000, .atLeast(1),
            about: "Smallest share.heartbeat.interval.ms that a group may set."))

    public static let groupShareMaxHeartbeatIntervalMs = Self(
        int(
            "group.share.max.heartbeat.interval.ms", 15_000, .atLeast(1),
            about: "Largest share.heartbeat.interval.ms that a group may set."))

    public static let groupSharePartitionMaxRecordLocks = Self(
        int(
            "group.share.partition.max.record.locks", 2000, .between(100, 10_000),
            about: "Number of a partition's records that a share group may lock at a time. Groups may override it."))

    public static let groupShareMinPartitionMaxRecordLocks = Self(
        int(
            "group.share.min.partition.max.record.locks", 100, .between(100, 2000),
            about: "Smallest share.partition.max.record.locks that a group may set."))

    public static let groupShareMaxPartitionMaxRecordLocks = Self(
        int(
            "group.share.max.partition.max.record.locks", 4000, .between(2000, 10_000),
            about: "Largest share.partition.max.record.locks that a group may set."))

    public static let groupShareRecordLockDurationMs = Self(
        int(
            "group.share.record.lock.duration.ms", 30_000, .between(1000, 3_600_000),
            about: "Milliseconds that a share group locks a record for a consumer. Groups may override it."))

    public static let groupShareMinRecordLockDurationMs = Self(
        int(
            "group.share.min.record.lock.duration.ms", 15_000, .between(1000, 30_000),
            about: "Smallest share.record.lock.duration.ms that a group may set."))

    public static let groupShareMaxRecordLockDurationMs = Self(
        int(
            "group.share.max.record.lock.duration.ms", 60_000, .between(30_000, 3_600_000),
            about: "Largest share.record.lock.duration.ms that a group may set."))

    public static let groupShareSessionTimeoutMs = Self(
        int(
            "group.share.session.timeout.ms", 45_000, .atLeast(1),
            about: "Milliseconds without a heartbeat until a share group removes a member. Groups may override it."))

    public static let groupShareMinSessionTimeoutMs = Self(
        int(
            "group.share.min.session.timeout.ms", 45_000, .atLeast(1),
            about: "Smallest share.session.timeout.ms that a group may set."))

    public static let groupShareMaxSessionTimeoutMs = Self(
        int(
            "group.share.max.session.timeout.ms", 60_000, .atLeast(1),
            about: "Largest share.session.timeout.ms that a group may set."))

    public static let groupShareMaxShareSessions = Self(
        int(
            "group.share.max.share.sessions", 2000, .atLeast(1), about: "Largest number of share sessions on a broker.")
    )

    public static let groupShareMaxSize = Self(
        int("group.share.max.size", 200, .between(1, 1000), about: "Largest number of members in a share group."))

    public static let groupStreamsAssignmentIntervalMs = Self(
        int(
            "group.streams.assignment.interval.ms", 1000, .atLeast(0), update: .clusterWide,
            about: "Shortest time in ms between two assignments in a streams group. Groups may override it."))

    public static let groupStreamsMinAssignmentIntervalMs = Self(
        int(
            "group.streams.min.assignment.interval.ms", 0, .atLeast(0),
            about: "Smallest streams.assignment.interval.ms that a group may set."))

    public static let groupStreamsMaxAssignmentIntervalMs = Self(
        int(
            "group.streams.max.assignment.interval.ms", 15_000, .atLeast(0),
            about: "Largest streams.assignment.interval.ms that a group may set."))

    public static let groupStreamsHeartbeatIntervalMs = Self(
        int(
            "group.streams.heartbeat.interval.ms", 5000, .atLeast(1),
            about: "Milliseconds between two heartbeats of a member of a streams group. Groups may override it."))

    public static let groupStreamsMinHeartbeatIntervalMs = Self(
        int(
            "group.streams.min.heartbeat.interval.ms", 5000, .atLeast(1),
            about: "Smallest streams.heartbeat.interval.ms that a group may set."))

    public static let groupStreamsMaxHeartbeatIntervalMs = Self(
        int(
            "group.streams.max.heartbeat.interval.ms", 15_000, .atLeast(1),
            about: "Largest streams.heartbeat.interval.ms that a group may set."))

    public static let groupStreamsSessionTimeoutMs = Self(
        int(
            "group.streams.session.timeout.ms", 45_000, .atLeast(1),
            about: "Milliseconds without a heartbeat until a streams group removes a member. Groups may override it."))

    public static let groupStreamsMinSessionTimeoutMs = Self(
        int(
            "group.streams.min.session.timeout.ms", 45_000, .atLeast(1),
            about: "Smallest streams.session.timeout.ms that a group may set."))

    public static let groupStreamsMaxSessionTimeoutMs = Self(
        int(
            "group.streams.max.session.timeout.ms", 60_000, .atLeast(1),
            about: "Largest streams.session.timeout.ms that a group may set."))

    public static let groupStreamsInitialRebalanceDelayMs = Self(
        int(
            "group.streams.initial.rebalance.delay.ms", 3000, .atLeast(0),
            about: """
                Milliseconds that a new streams group waits for more members before its first rebalance. Groups may \
                override it.
                """))

    public static let groupStreamsMaxSize = Self(
        int(
            "group.streams.max.size", 2_147_483_647, .atLeast(1),
            about: "Largest number of members in a streams group."))

    public static let groupStreamsNumStandbyReplicas = Self(
        int(
            "group.streams.num.standby.replicas", 0, .atLeast(0),
            about: "Number of standby replicas of each task in a streams group. Groups may override it."))

    public static let groupStreamsMaxStandbyReplicas = Self(
        int(
            "group.streams.max.standby.replicas", 2, .atLeast(0),
            about: "Largest streams.num.standby.replicas that a group may set."))

    public static let groupStreamsTaskOffsetIntervalMs = Self(
        int(
            "group.streams.task.offset.interval.ms", 60_000, .atLeast(1),
            about: "Milliseconds between two reports of a member's task offsets. Groups may override it."))

    public static let groupStreamsMinTaskOffsetIntervalMs = Self(
        int(
            "group.streams.min.task.offset.interval.ms", 15_000, .atLeast(1),
            about: "Smallest streams.task.offset.interval.ms that a group may set."))

    public static let groupStreamsAcceptableRecoveryLag = Self(
        long(
            "group.streams.acceptable.recovery.lag", 10_000, .atLeast(0),
            about: "Lag in records up to which a member takes a task's state as caught up. Groups may override it."))

    public static let shareCoordinatorWriteTimeoutMs = Self(
        int(
            "share.coordinator.write.timeout.ms", 5000, .atLeast(1),
            about: "Milliseconds that an acknowledgement waits for the state of its share group to be stored."))
}

extension BrokerSetting<String> {
    public static let errorsDeadletterqueueTopicNamePrefix = Self(
        string(
            "errors.deadletterqueue.topic.name.prefix", "dlq.", update: .clusterWide,
            about: "What the names of the dead-letter topics of share groups have to begin with."))
}

extension BrokerSetting<[String]> {
    public static let groupStreamsRackAwareAssignmentTags = Self(
        list(
            "group.streams.rack.aware.assignment.tags", "",
            about: "Client tags whose absence is reported to the members of streams groups. Groups may override it."))
}

extension BrokerSetting<Bool> {
    public static let errorsDeadletterqueueAutoCreateTopicsEnable = Self(
        boolean(
            "errors.deadletterqueue.auto.create.topics.enable", false, update: .clusterWide,
            about: "Whether a missing dead-letter topic is created with its first dead letter."))
}

extension BrokerKeys {
    static let shareAndStreamsGroups = definitions(
        .groupShareAssignmentIntervalMs, .groupShareMinAssignmentIntervalMs, .groupShareMaxAssignmentIntervalMs,
        .groupShareDeliveryCountLimit, .groupShareMinDeliveryCountLimit, .groupShareMaxDeliveryCountLimit,
        .groupShareHeartbeatIntervalMs, .groupShareMinHeartbeatIntervalMs, .groupShareMaxHeartbeatIntervalMs,
        .groupSharePartitionMaxRecordLocks, .groupShareMinPartitionMaxRecordLocks,
        .groupShareMaxPartitionMaxRecordLocks, .groupShareRecordLockDurationMs, .groupShareMinRecordLockDurationMs,
        .groupShareMaxRecordLockDurationMs, .groupShareSessionTimeoutMs, .groupShareMinSessionTimeoutMs,
        .groupShareMaxSessionTimeoutMs, .groupShareMaxShareSessions, .groupShareMaxSize,
        .groupStreamsAssignmentIntervalMs, .groupStreamsMinAssignmentIntervalMs, .groupStreamsMaxAssignmentIntervalMs,
        .groupStreamsHeartbeatIntervalMs, .groupStreamsMinHeartbeatIntervalMs, .groupStreamsMaxHeartbeatIntervalMs,
        .groupStreamsSessionTimeoutMs, .groupStreamsMinSessionTimeoutMs, .groupStreamsMaxSessionTimeoutMs,
        .groupStreamsInitialRebalanceDelayMs, .groupStreamsMaxSize, .groupStreamsNumStandbyReplicas,
        .groupStreamsMaxStandbyReplicas, .groupStreamsTaskOffsetIntervalMs, .groupStreamsMinTaskOffsetIntervalMs,
        .groupStreamsAcceptableRecoveryLag, .groupStreamsRackAwareAssignmentTags, .errorsDeadletterqueueTopicNamePrefix,
        .errorsDeadletterqueueAutoCreateTopicsEnable, .shareCoordinatorWriteTimeoutMs)
}
