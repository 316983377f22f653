import MartletBytes
import MartletClocks
import MartletGroupCoordinator
import MartletMetrics

/// The metrics of the groups of all shards.
struct GroupMetrics: Sendable {
    let shards: [GroupsReport]
    let lags: [GroupLag]
    let recordTimes: RecordTimes
    let now: WallTime

    /// Writes the numbers of groups under Kafka's names, and their offsets and lag under the names of kafka_exporter.
    func write(to writer: inout ExpositionWriter) {
        var counts = GroupCounts()
        for shard in shards { counts.add(shard.counts) }
        writeCounts(counts, to: &writer)
        let groups = shards.flatMap(\.groups).sorted { $0.name < $1.name }
        guard !groups.isEmpty else { return }
        writer.begin("kafka_consumergroup_members", .gauge, "Members of a group.")
        for group in groups { writer.sample(group.members, [Dimension("consumergroup", group.name.text)]) }
        writeOffsets(to: &writer)
    }

    private func writeCounts(_ counts: GroupCounts, to writer: inout ExpositionWriter) {
        let family = "kafka_coordinator_group_groupmetadatamanager"
        writer.begin("\(family)_numoffsets", .gauge, "Committed offsets of all groups.")
        writer.sample(counts.offsets)
        writer.begin("\(family)_numgroups", .gauge, "Groups of the classic protocol.")
        writer.sample(counts.classic.values.reduce(0, +))
        for state in ["PreparingRebalance", "CompletingRebalance", "Stable", "Dead", "Empty"] {
            writer.begin(
                "\(family)_numgroups\(state.lowercased())", .gauge, "Groups of the classic protocol in this state.")
            writer.sample(counts.classic[state] ?? 0)
        }
        let newer = "kafka_server_group_coordinator_metrics"
        writer.begin("\(newer)_group_count", .gauge, "Groups by protocol.")
        for (name, groups) in [("classic", counts.classic)]
            + GroupKind.allCases.map({ ($0.rawValue, counts.modern[$0] ?? [:]) })
        {
            writer.sample(groups.values.reduce(0, +), [Dimension("protocol", name)])
        }
        writer.begin("\(newer)_consumer_group_count", .gauge, "Groups of the consumer protocol by state.")
        for state in ["Empty", "Assigning", "Reconciling", "Stable", "Dead"] {
            writer.sample(counts.modern[.consumer]?[state] ?? 0, [Dimension("state", state.lowercased())])
        }
        writer.begin(
            "martlet_groups_without_series", .gauge, "Groups whose members and offsets have no series of their own.")
        writer.sample(shards.reduce(0) { $0 + $1.withoutSeries })
    }

    // MARK: Offsets

    private func writeOffsets(to writer: inout ExpositionWriter) {
        writer.begin("kafka_consumergroup_current_offset", .gauge, "The offset that a group reads next in a partition.")
        // -1 if no offset was committed, as in kafka_exporter.
        for lag in lags { writer.sample(lag.offset ?? -1, lag.dimensions) }
        writer.begin(
            "kafka_consumergroup_lag", .gauge,
            "Offsets of a partition that a group has not read, up to its last record.")
        for lag in lags {
            if let records = lag.lag { writer.sample(lag.offset == nil ? -1 : records, lag.dimensions) }
        }
        writer.begin(
            "kafka_consumergroup_lag_seconds", .gauge,
            "Age of the oldest record that a group has not read, by its timestamp.")
        for lag in lags {
            if let seconds = seconds(lag) { writer.sample(seconds, lag.dimensions) }
        }
        writer.begin(
            "martlet_consumergroup_uncommitted_records", .gauge,
            "Offsets of a partition that a member reads but for which the group has committed no offset.")
        for lag in lags where lag.offset == nil {
            if let records = lag.lag { writer.sample(records, lag.dimensions) }
        }
        writeSums(to: &writer)
    }

    /// The age in seconds of the oldest unread record; nil if unknown.
    private func seconds(_ lag: GroupLag) -> Double? {
        if lag.lag == 0, lag.offset != nil { return 0 }
        guard let time = lag.unread.flatMap({ recordTimes[$0.place] }) else { return nil }
        return Double(now.ageMs(of: time)) / 1_000
    }

    private func writeSums(to writer: inout ExpositionWriter) {
        var topics: [(dimensions: [Dimension], offset: Int64, lag: Int64?)] = []
        var last: (group: Name, topic: Name)?
        for lag in lags {
            guard let offset = lag.offset else { continue }
            if last.map({ $0 != (lag.group, lag.topic) }) ?? true { topics.append((lag.topicDimensions, 0, 0)) }
            last = (lag.group, lag.topic)
            topics[topics.count - 1].offset &+= offset
            // A sum that lacks a partition would look like progress.
            let sum: Int64? =
                if let known = topics[topics.count - 1].lag, let part = lag.lag { known &+ part } else { nil }
            topics[topics.count - 1].lag = sum
        }
        writer.begin(
            "kafka_consumergroup_current_offset_sum", .gauge,
            "Sum of a group's committed offsets in all partitions of a topic.")
        for topic in topics { writer.sample(topic.offset, topic.dimensions) }
        writer.begin("kafka_consumergroup_lag_sum", .gauge, "Sum of a group's lags in all partitions of a topic.")
        for topic in topics {
            if let lag = topic.lag { writer.sample(lag, topic.dimensions) }
        }
    }
}

extension GroupLag {
    fileprivate var dimensions: [Dimension] { topicDimensions + [Dimension("partition", String(partition))] }
    fileprivate var topicDimensions: [Dimension] {
        [Dimension("consumergroup", group.text), Dimension("topic", topic.text)]
    }
}
