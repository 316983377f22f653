import MartletAdminCore
import MartletBytes
import MartletConfiguration
import MartletKafkaClientCore
import MartletPlainText

extension ClusterFacts {
    /// What retention has done to the unfinished jobs of a share group, and what it is about to do.
    struct QueueRetention: Sendable {
        let group: String
        /// The unfinished jobs that were deleted since the group's last reset.
        var deletedCount: Int64 = 0
        /// The partitions whose unfinished jobs have used half of a limit, sorted.
        var warnings: [(partition: TopicPartition, text: String)] = []
    }
}

extension ClusterFacts.QueueRetention {
    init(group: String, _ shares: [TopicPartition: ShareProgress]) {
        self.group = group
        for (partition, progress) in shares.sorted(by: { $0.key < $1.key }) {
            deletedCount &+= progress.details?.deleted ?? 0
            if let text = progress.retentionWarning { warnings.append((partition, text)) }
        }
    }
}

extension Diagnosis {
    mutating func examineRetention(of queue: ClusterFacts.QueueRetention) {
        let group = queue.group.printable
        if let first = queue.warnings.first {
            let partitions = named(queue.warnings.map(\.partition.description))
            find(
                .warning, "queue.retention", "share group \(group) may lose jobs of \(partitions): \(first.text)",
                why:
                    "Only a topic from martlet queue create waits for its group, and a deleted job gets no dead letter.",
                fix: "add workers, or raise the limit with martlet config set --topic \(first.partition.topic)")
        }
        if queue.deletedCount > 0 {
            find(
                .warning, "queue.deleted",
                "share group \(group) has lost \(countedByOffsets(queue.deletedCount, "job")) that it had not finished",
                why: "Retention or a trim has deleted them. They have no dead letters, and cannot be retried.",
                fix: """
                    write them again, and raise the topic's retention. To clear this report, stop the workers and run \
                    martlet group reset-offsets \(group) --all-topics --to-current --execute
                    """)
        }
    }

    mutating func examineRetentionDefaults(of nodes: [ClusterFacts.Node]) {
        let described = nodes.filter { !$0.settings.isEmpty }
        let defaults = described.map { TopicSettings(settings: BrokerSettings(), broker: $0.settings) }
        for key in TopicKey.retentionKeys {
            let texts = defaults.map { $0.effective(key).text }
            guard Set(texts).count > 1, let name = key.brokerKeys.first?.name else { continue }
            let values = zip(described, texts).map { "\($1.printable) on broker \($0.id)" }
            find(
                .warning, "broker.retention", "the brokers differ in \(name): \(named(values))",
                why: "A topic without its own \(key.name) may lose records when it moves, or gets another leader.",
                fix: "martlet config set --broker default \(name)=VALUE, and unset it for single brokers")
        }
    }
}
