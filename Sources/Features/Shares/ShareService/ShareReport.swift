import MartletBrokerCore
import MartletBytes
import MartletConfiguration
import MartletGroupCoordinator
import MartletKafkaMessages
import MartletMetrics
import MartletPartitions
import MartletShareDelivery

/// What the leaders of one shard have done since the start, in records.
struct ShareCounts {
    var delivered: Int64 = 0
    var redelivered: Int64 = 0
    var expiredLocks: Int64 = 0
    /// Records that retention or DeleteRecords removed before they were finished.
    var deleted: Int64 = 0

    mutating func addDeliveries(of acquisition: Acquisition) {
        for range in acquisition.ranges {
            delivered += range.offsets.length
            if range.deliveries > 1 { redelivered += range.offsets.length }
        }
    }
}

/// One shard's metrics of share groups.
struct ShareReport: Sendable {
    /// So many groups have series, first those with the most records that wait for dead letters.
    static let seriesLimit = 1_000
    /// So many topics of each of these groups have series.
    static let topicsInGroupLimit = 20

    fileprivate let counts: ShareCounts
    fileprivate let sessions: Int
    fileprivate let groups: [GroupTotals]
    /// How many partitions of each queue's topic refuse records.
    fileprivate let fullCounts: [String: Int]

    init(
        _ states: [(key: Name, value: ShareStates)], sessions: Int, fullCounts: [String: Int],
        environment: ShareEnvironment
    ) {
        counts = environment.counts
        self.sessions = sessions
        self.fullCounts = fullCounts
        groups = states.map { GroupTotals(name: $0.key, states: $0.value, environment: environment) }
    }
}

extension RetentionLimits {
    /// Returns nil if the topic deletes no old records, or waits for the group without a limit.
    fileprivate init?(of topic: TopicEntry, for group: Name, settings: ShareSettings) {
        let configuration = topic.configuration
        guard configuration.cleanupPolicy.contains(.delete) else { return nil }
        self.init(
            retentionMs: configuration.retentionMilliseconds, retentionBytes: configuration.retentionBytes,
            waitsForGroup: Name(configuration.queueGroup) == group,
            longestWaitMs: settings.longestWaitMs(in: topic.name))
    }
}

/// The sums over the stored states of one group, in records.
private struct GroupTotals {
    let name: Name
    var retrying: Int64 = 0
    var archiving: Int64 = 0
    var dead: Int64 = 0
    var rewound: Int64 = 0
    var scheduled: Int64 = 0
    var blocking: Int64 = 0
    var deleted: Int64 = 0
    /// Of the group's topics that delete old records without waiting for it.
    var retentions: [(topic: String, limits: RetentionLimits)] = []

    init(name: Name, states: ShareStates, environment: ShareEnvironment) {
        self.name = name
        for state in states.values {
            retrying &+= state.retryCount
            archiving &+= state.archivingCount
            dead &+= state.deadCount
            rewound &+= state.rewoundCount
            scheduled &+= state.scheduledCount
            blocking &+= state.blockingCount
            deleted &+= state.deletedCount
        }
        let topics = Set(states.keys.map(\.topicID)).compactMap { environment.topics[$0] }
        for topic in topics {
            guard let limits = RetentionLimits(of: topic, for: name, settings: environment.settings) else { continue }
            retentions.append((topic.name, limits))
        }
        retentions.sort { $0.topic < $1.topic }
    }

    func isListed(before other: GroupTotals) -> Bool {
        if archiving != other.archiving { return archiving > other.archiving }
        if dead != other.dead { return dead > other.dead }
        return name < other.name
    }
}

extension [ShareReport] {
    func write(to writer: inout ExpositionWriter) {
        writer.begin("martlet_share_sessions", .gauge, "Open share sessions.")
        writer.sample(reduce(0) { $0 + $1.sessions })
        writer.begin("martlet_share_deliveries_total", .counter, "Records that members of share groups have acquired.")
        writer.sample(total(of: \.delivered))
        writer.begin("martlet_share_redeliveries_total", .counter, "Those of them that were delivered before.")
        writer.sample(total(of: \.redelivered))
        writer.begin("martlet_share_expired_locks_total", .counter, "Records that were not acknowledged in time.")
        writer.sample(total(of: \.expiredLocks))
        writer.begin(
            "martlet_share_deleted_records_total", .counter,
            "Offsets that were deleted from a log before a share group had finished them.")
        writer.sample(total(of: \.deleted))
        writeFullPartitions(to: &writer)

        let groups = flatMap(\.groups).sorted { $0.isListed(before: $1) }
        func writeSamples(of count: (GroupTotals) -> Int64) {
            for group in groups.prefix(ShareReport.seriesLimit) {
                writer.sample(count(group), [Dimension("consumergroup", group.name.text)])
            }
        }
        writer.begin("martlet_sharegroup_retrying_records", .gauge, "Records that wait for another delivery.")
        writeSamples(of: \.retrying)
        writer.begin(
            "martlet_sharegroup_pending_dead_letters", .gauge, "Records whose dead letters are not written yet.")
        writeSamples(of: \.archiving)
        writer.begin(
            "martlet_sharegroup_dead_records_total", .counter, "Records that were rejected or delivered too often.")
        writeSamples(of: \.dead)
        writer.begin(
            "martlet_sharegroup_rewound_records_total", .counter,
            "Offsets by which a share group went back because a log had lost records.")
        writeSamples(of: \.rewound)
        writer.begin("martlet_sharegroup_scheduled_records", .gauge, "Records that wait for their time.")
        writeSamples(of: \.scheduled)
        writer.begin("martlet_sharegroup_blocking_records", .gauge, "Dead records that block their keys.")
        writeSamples(of: \.blocking)
        writer.begin(
            "martlet_sharegroup_deleted_records_total", .counter,
            "Offsets that were deleted from a log before the group had finished them, since its last reset.")
        writeSamples(of: \.deleted)

        func writeLimits(_ limit: (RetentionLimits) -> Int64?) {
            for group in groups.prefix(ShareReport.seriesLimit) {
                for retention in group.retentions.prefix(ShareReport.topicsInGroupLimit) {
                    guard let value = limit(retention.limits) else { continue }
                    let dimensions = [Dimension("consumergroup", group.name.text), Dimension("topic", retention.topic)]
                    writer.sample(value, dimensions)
                }
            }
        }
        writer.begin("martlet_sharegroup_retention_seconds", .gauge, "The retention.ms of a share group's topic.")
        writeLimits { retention in retention.milliseconds.map { $0 / 1_000 } }
        writer.begin("martlet_sharegroup_retention_bytes", .gauge, "The retention.bytes of a share group's topic.")
        writeLimits(\.bytes)
    }

    private func writeFullPartitions(to writer: inout ExpositionWriter) {
        var counts: [String: Int] = [:]
        for report in self { counts.merge(report.fullCounts, uniquingKeysWith: +) }
        let fullFirst = counts.sorted { $0.value != $1.value ? $0.value > $1.value : $0.key < $1.key }
        writer.begin(
            "martlet_queue_full_partitions", .gauge,
            "Partitions of a queue or of a dead-letter topic that refuse records, because their backlog is at its limit."
        )
        for (topic, count) in fullFirst.prefix(ShareReport.seriesLimit) {
            writer.sample(count, [Dimension("topic", topic)])
        }
    }

    private func total(of count: (ShareCounts) -> Int64) -> Int64 { reduce(0) { $0 + count($1.counts) } }
}
