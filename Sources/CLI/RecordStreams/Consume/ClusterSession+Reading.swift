import MartletAdminCore
import MartletArgumentParsing
import MartletBytes
import MartletCommandSession
import MartletKafkaClientCore
import MartletKafkaProtocol
import MartletPlainText
import MartletRuntime
import MartletTopicRecords

extension ClusterSession {
    /// Finds the partitions of topics, sorted. Only its name selects an internal topic.
    ///
    /// - Parameters:
    ///   - patterns: names, and prefixes with `*` at their end.
    ///   - numbers: the partitions of each topic; empty for all.
    package func findPartitions(of patterns: [String], numbers: [Int32]) throws -> [TopicPartition] {
        let names = patterns.contains { $0.hasSuffix("*") } ? nil : Array(Set(patterns))
        let cluster = try call { client.describeCluster(topics: names, completion: $0) }
        var found: Set<TopicPartition> = []
        for pattern in patterns {
            let topics = cluster.topics.values.filter {
                pattern.hasSuffix("*") ? !$0.isInternal && $0.name.starts(with: pattern.dropLast()) : $0.name == pattern
            }
            guard !topics.isEmpty else {
                let code = cluster.topicErrors[pattern] ?? .unknownTopicOrPartition
                throw ClientError(code, doing: "finding topic \(pattern)")
            }
            for topic in topics {
                let existing = topic.partitions.map(\.index)
                if let missing = numbers.first(where: { !existing.contains($0) }) {
                    throw CommandFailure(
                        "topic \(topic.name) has no partition \(missing)",
                        advice: "It has \(existing.count): 0 to \(existing.count - 1).")
                }
                found.formUnion(
                    (numbers.isEmpty ? existing : numbers).map { TopicPartition(topic: topic.name, partition: $0) })
            }
        }
        return found.sorted()
    }

    /// Prints the newest records that match the output's filter, oldest first.
    package func writeNewest(
        _ count: Int, in bounds: ReadingBounds, isolationLevel: IsolationLevel, to output: RecordOutput
    ) throws {
        var output = output
        let newest = NewestRecords(count: count, client: client, isolationLevel: isolationLevel, filter: output.filter)
        {
            output.text(of: $0, $1)
        }
        let texts = try call { newest.read(bounds.ranges, completion: $0) }
        write(Array(texts.joined()))
    }

    /// Says why a position was lost, and where the consumer continues.
    func describe(_ position: LostPosition, of consumer: Consumer) -> String {
        guard client.metadata.partition(position.partition) != nil else { return "\(position): the partition is gone" }
        let start =
            switch consumer.configuration.start(after: position.reason) {
            case .earliest: "the beginning"
            case .latest: "the end"
            case .offset(let offset): "offset \(offset)"
            case .timestamp, .notOlderThan, nil: "what --from says"
            }
        return "\(position): continuing at \(start)"
    }

    /// Warns whenever one of the topics disappears, because a consumer waits for it in silence.
    func warnOfDeletion(of topics: Set<String>, clearing progress: ProgressLine) {
        var reported: Set<String> = []
        client.observeMetadata(for: self) { [weak self] in
            guard let self else { return }
            let missing = topics.filter(client.isMissing)
            for topic in missing.subtracting(reported).sorted() {
                progress.clear()
                terminal.warn("topic \(topic) was deleted; waiting for it")
            }
            reported = missing
        }
    }

    /// Prints why a partition cannot be read and, if it is damaged, what to do.
    ///
    /// - Parameter goingOn: how to continue after the damage, as the second half of a sentence.
    func report(_ error: ClientError, goingOn: String) {
        report(error)
        guard error.code == .broker(.corruptMessage) else { return }
        terminal.writeError(
            "On the broker's machine, 'martlet log verify DIR' shows the damaged offsets; \(goingOn).\n"
                + "For a tiered topic, 'martlet remote verify URL --read' checks the bucket.\n")
    }
}
