import MartletBugInjection

/// Fixes some of the choices that a general model leaves to its seed, so that a rare case becomes frequent.
///
/// A focus decides what happens in a run. It does not change the checks.
struct Focus<Operation: Sendable>: Sendable {
    /// The run draws from these, so one that is listed twice is twice as likely. nil leaves the mixture to the seed.
    var operations: [Operation]?
    /// The number of brokers in each cluster; nil leaves it to the seed. Only a `CombinedModelRun` can have a second cluster,
    /// which then does nothing but mirror the first.
    var clusterSizes: [Int]?
    /// `BrokerModelRun` and `ClusterModelRun` ignore these, because they have their own clients. A `DamageModelRun`
    /// always has writers, and with the default it leaves `backup` and `tiering` to the seed.
    var workloads: Set<Workload> = [.writers]
    /// These replace the brokers' settings of the same names.
    var settings: [String: String] = [:]
    /// These are small in addition to those that the seed chooses.
    var smallThresholds: Set<Threshold> = []
}

/// What runs beside the operations of a `CombinedModelRun`. A `BackupModelRun` always has writers and a backup, and may have
/// `queue` and `tiering`.
enum Workload: CaseIterable {
    case writers, queue, httpQueue, orderedQueue, sharePositions, redrives, lagAudit, topicRules, backup, tiering
}

extension Focus<CombinedModelRun.Operation> {
    /// A mirror is slow at the moment when its source removes a transaction's marker.
    static let slowMirrors = Self(operations: [.throttleMirror])
    /// The same between two single brokers, which is much cheaper.
    static let slowSingleMirror = Self(
        operations: [.keepMirrorThrottled], clusterSizes: [1, 1], settings: ["log.cleaner.backoff.ms": "100"])
    /// A mirror lowers `min.insync.replicas` while its partitions have eligible replicas.
    static let loweredMinimum = Self(operations: [.lowerMinimum], clusterSizes: [1, 3])
    /// A broker misses the tombstones of a partition, and gets the partition back.
    static let returningReplicas = Self(operations: [.moveCompactedAwayAndBack], clusterSizes: [3])
    /// The same in two clusters with mirrors between them, one of which grows and shrinks.
    static let mirroredReturningReplicas = Self(operations: [.moveCompactedAwayAndBack])
    /// A compaction begins while a slow disk delays the roll of a segment.
    static let slowRolls = Self(operations: [.slowDisk], clusterSizes: [3], settings: ["log.cleaner.backoff.ms": "20"])
    /// A follower's disk refuses a write in the middle of a fetch response.
    static let refusedCatchUps = Self(
        operations: [.catchUpOnNearlyFullDisk], clusterSizes: [3], smallThresholds: [.earlyWrite])
    /// The partitions of a share group get new leaders, and some dead letters cannot be written.
    static let plainQueues = Self(
        operations: [.slowDisk, .fullDisk, .kill, .losePower], clusterSizes: [3], workloads: [.writers, .queue])
    /// Brokers end while the state of a share group or a dead letter is being written.
    static let interruptedQueues = Self(
        operations: [.losePowerWhileSlow], clusterSizes: [3], workloads: [.writers, .queue])
    static let orderedQueues = Self(workloads: [.orderedQueue])
    /// A share group has more waiting keys than it keeps in memory.
    static let fullKeyCaches = Self(
        operations: [.kill, .restart], clusterSizes: [1], workloads: [.orderedQueue], smallThresholds: [.shareDeferral])
    static let sharePositions = Self(operations: [.restart], clusterSizes: [3], workloads: [.sharePositions])
}

extension Focus<BrokerModelRun.Ending> {
    /// A broker recovers logs that were not synced, and loses power before it has written to all of them.
    static let shortLives = Self(
        operations: [.kill, .earlyPowerLoss], settings: ["martlet.wal.max.bytes": "0"],
        smallThresholds: [.partitionsInJob])
}

extension Focus<Disturbance> {
    /// Replicas join a leader that is alone, and that ends soon afterwards.
    static let joiningReplicas = Self(operations: [.relay], clusterSizes: [3])
    /// A leader is replaced while its followers have logs of different lengths.
    static let divergingReplicas = Self(operations: [.slowLink, .slowLink, .killLeader, .comeBack], clusterSizes: [3])
    /// A leader's disk fills up while it has records that are not committed.
    static let fullLeaders = Self(operations: [.slowLink, .diskFull], clusterSizes: [3])
    /// The balancer has brokers to spare while all replicas of a partition are down.
    static let lostBrokers = Self(
        operations: [.killReplicas], clusterSizes: [5], settings: BalancerSettings.frequentPlans)
}

extension Focus<BackupModelRun.Operation> {
    /// The requests of a round reach the brokers at different times.
    static let delayedCuts = Self(operations: [.delayCuts], clusterSizes: [3], settings: BackupWorkload.shortRounds)
    /// Garbage collection overtakes an upload.
    static let stalledUploads = Self(
        operations: [.stallUpload], clusterSizes: [1], settings: BackupWorkload.shortRounds,
        smallThresholds: [.backupExtent, .backupManifest])
    /// Compaction removes tombstones that an outage has kept from the bucket.
    static let bucketOutages = Self(
        operations: [.restoreAfterOutage], clusterSizes: [1],
        settings: [
            "martlet.remote.interval.ms": "500", "martlet.remote.restore.window.ms": "600000",
            "log.cleaner.backoff.ms": "100",
        ])
    /// Single topics are restored while their points expire.
    static let topicRestores = Self(
        operations: [.restoreTopics], workloads: [.tiering], settings: BackupWorkload.shortRounds)
    /// A share group falls behind the records that are on the disks.
    static let tieredQueues = Self(
        operations: [.kill], clusterSizes: [1], workloads: [.queue, .tiering], settings: BackupWorkload.shortRounds)
}

extension Focus<DamageScenario> {
    /// Everything but the damage. A failure here is not caused by a bad copy.
    static let undamaged = Self(operations: [DamageScenario(endings: DamageScenario.Ending.allCases)])
    static let lostFirstSegments = Self(
        operations: [DamageScenario(target: .firstSegment, kinds: [.removed])], workloads: [])
    /// A replica whose leader epochs are out of date is the first candidate to lead.
    static let outdatedEpochs = Self(
        operations: [
            DamageScenario(
                target: .files(suffix: "leader-epoch-checkpoint"), kinds: [.setBack], endings: [.lastLeader],
                allowsCutFiles: false)
        ], workloads: [])
    /// A replica loses tombstones and markers that the others have already removed.
    static let unevenCompactions = Self(
        operations: [
            DamageScenario(
                target: .files(folder: ".state-", suffix: ".log"), kinds: [.removed, .truncated], endings: [.stop],
                delaysCompaction: true)
        ], workloads: [])
    /// A disk that is consistent, but out of date, is the first candidate to lead.
    static let setBackLeaders = Self(
        operations: [DamageScenario(target: .disk, kinds: [.setBack], endings: [.lastLeader])], workloads: [])
    /// Neither a recovery, a compaction nor a client reads the damaged batches.
    static let unreadDamage = Self(
        operations: [
            DamageScenario(
                target: .files(folder: ".events-", suffix: ".log"), kinds: [.flipped], endings: [.keepsRunning])
        ], workloads: [])
    static let lostObjects = Self(
        operations: [DamageScenario(target: .objects, kinds: [.removed])], workloads: [.backup])
    /// Local retention is about to remove the last good copy.
    static let lostTieredObjects = Self(
        operations: [DamageScenario(target: .objects, kinds: [.removed, .flipped])], workloads: [.backup, .tiering])
}
