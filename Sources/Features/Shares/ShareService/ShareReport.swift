import Bytes
import GroupCoordinator
import KafkaMessages
import MartletMetrics
import Partitions

/// What the leaders of one shard have done since the start, in records.
struct ShareCounts {
    var delivered: Int64 = 0
    var redelivered: Int64 = 0
    var expiredLocks: Int64 = 0
    /// By retention or DeleteRecords, before they were finished.
    var deleted: Int64 = 0
}

/// One shard's metrics of share groups.
struct ShareReport: Sendable {
    /// So many groups have series, first those with the most records that wait for dead letters.
    static let seriesLimit = 1_000

    fileprivate let counts: ShareCounts
    fileprivate let sessions: Int
    fileprivate let groups: [(name: Name, retry: Int64, archiving: Int64, dead: Int64, rewound: Int64)]

    init(_ states: [(key: Name, value: ShareStates)], sessions: Int, _ environment: ShareEnvironment) {
        (counts, self.sessions) = (environment.counts, sessions)
        groups = states.map { name, states in
            func sum(_ part: (SharePartitionValue) -> Int64) -> Int64 { states.values.reduce(0) { $0 &+ part($1) } }
            return (name, sum(\.retryCount), sum(\.archivingCount), sum(\.deadCount), sum(\.rewoundCount))
        }
    }
}

extension [ShareReport] {
    func write(to writer: inout ExpositionWriter) {
        writer.begin("martlet_share_sessions", .gauge, "Open share sessions.")
        writer.sample(reduce(0) { $0 + $1.sessions })
        let totals: [(String, KeyPath<ShareCounts, Int64>, String)] = [
            ("martlet_share_deliveries_total", \.delivered, "Records that members of share groups have acquired."),
            ("martlet_share_redeliveries_total", \.redelivered, "Those of them that were delivered before."),
            ("martlet_share_expired_locks_total", \.expiredLocks, "Records that were not acknowledged in time."),
            (
                "martlet_share_deleted_records_total", \.deleted,
                "Offsets that were deleted from a log before a share group had finished them."
            ),
        ]
        for (name, count, help) in totals {
            writer.begin(name, .counter, help)
            writer.sample(reduce(0) { $0 + $1.counts[keyPath: count] })
        }
        let groups = flatMap(\.groups).sorted { ($0.archiving, $0.dead, $1.name) > ($1.archiving, $1.dead, $0.name) }
            .prefix(ShareReport.seriesLimit)
        writer.begin("martlet_sharegroup_retrying_records", .gauge, "Records that wait for another delivery.")
        for group in groups { writer.sample(group.retry, [Dimension("consumergroup", group.name.text)]) }
        writer.begin(
            "martlet_sharegroup_pending_dead_letters", .gauge, "Records whose dead letters are not written yet.")
        for group in groups { writer.sample(group.archiving, [Dimension("consumergroup", group.name.text)]) }
        writer.begin(
            "martlet_sharegroup_dead_records_total", .counter, "Records that were rejected or delivered too often.")
        for group in groups { writer.sample(group.dead, [Dimension("consumergroup", group.name.text)]) }
        writer.begin(
            "martlet_sharegroup_rewound_records_total", .counter,
            "Offsets by which a share group went back because a log had lost records.")
        for group in groups { writer.sample(group.rewound, [Dimension("consumergroup", group.name.text)]) }
    }
}
