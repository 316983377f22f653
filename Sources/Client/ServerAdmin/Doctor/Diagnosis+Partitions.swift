import MartletAdminCore
import MartletKafkaMessages
import MartletPlainText

/// Checks that partitions have leaders, and enough replicas in sync.
extension Diagnosis {
    mutating func examine(_ partitions: ClusterFacts.Partitions, lacksBrokers: Bool) {
        let remedy =
            lacksBrokers
            ? "start the missing brokers" : "all brokers run, so check their disks and the network between them"
        if !partitions.withoutLeader.isEmpty { examineOffline(partitions) }
        if !partitions.belowMinimum.isEmpty {
            find(
                .error, "partitions.minimum",
                "partitions with fewer replicas in sync than min.insync.replicas: \(named(partitions.belowMinimum))",
                why: "Producers with acks=all are refused.",
                fix: "\(remedy), or martlet config set --topic NAME min.insync.replicas=1")
        }
        if !partitions.behind.isEmpty {
            find(
                .warning, "partitions.behind",
                "partitions with replicas that are not in sync: \(named(partitions.behind))",
                why: "Their records have fewer replicas than configured.",
                fix: "\(remedy); martlet cluster brokers shows which are dead or lag behind")
        }
        if !partitions.single.isEmpty {
            find(
                .note, "topics.single", "topics with a single replica: \(named(partitions.single))",
                why: "If the broker of a partition is down, clients can neither write to it nor read it.",
                fix: "martlet cluster move TOPIC --to 1,2,3 gives a topic a replica on each of three brokers")
        }
        if !partitions.strict.isEmpty {
            find(
                .warning, "topics.strict",
                "topics whose min.insync.replicas is the number of their replicas: \(named(partitions.strict))",
                why: "As soon as one broker is down, also for an upgrade, producers with acks=all are refused.",
                fix: "give them three replicas, or martlet config set --topic NAME min.insync.replicas=N with a lower N"
            )
        }
    }

    mutating func examineUnsafeTopics(in check: CheckClusterResponse) {
        guard check.unsafeTopicCount > 0 else { return }
        let examples = check.unsafeTopics.isEmpty ? "" : ", such as \(named(check.unsafeTopics))"
        find(
            .warning, "topics.unsafe",
            "min.insync.replicas is 1 for \(counted(check.unsafeTopicCount, "topic")) with three or more replicas\(examples)",
            why: "A write with acks=all may be acknowledged by the leader alone, and is then lost with its disk.",
            fix: """
                martlet config set --broker default min.insync.replicas=2; for a topic with a value of its own: \
                martlet config set --topic NAME min.insync.replicas=2
                """)
    }

    private mutating func examineOffline(_ partitions: ClusterFacts.Partitions) {
        let states = partitions.awaited.sorted { $0.key < $1.key }.map {
            OfflinePartitions.state($0.key, awaited: $0.value)
        }
        find(
            .error, "partitions.offline", "partitions without a leader: \(named(partitions.withoutLeader))",
            why: "Clients can neither write to them nor read them\(states.isEmpty ? "" : ": \(named(states))").",
            fix: """
                start the brokers that they wait for. If no broker with all records comes back, another replica can lead, \
                which may lose records: \(OfflinePartitions.wayOut(topic: "TOPIC").joined(separator: "; "))
                """)
    }
}
