import MartletAdmin
import MartletClient
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletKafkaProtocol

/// The records of some topics that an application's group has yet to process.
///
/// It asks the brokers, and not the tasks. A task that has called itself idle cannot take that back while it is down.
struct GroupBacklog: Sendable {
    private static let warningInterval = Duration.seconds(60)

    let client: KafkaClient
    let group: String
    /// Each comes after the topics that feed it.
    let topics: [(name: String, partitionCount: Int)]
    let pollInterval: Duration

    /// Returns when each record that the topics have now is processed, also in the later topics to which it is sent.
    ///
    /// A task writes its outputs before it commits its offsets. So the ends of a topic include the outputs of all records
    /// that were awaited in the topics before it. It throws only if it is cancelled.
    func waitUntilProcessed() async throws {
        for topic in topics { try await waitUntilProcessed(topic: topic.name, partitionCount: topic.partitionCount) }
    }

    private func waitUntilProcessed(topic: String, partitionCount: Int) async throws {
        var awaitedEnds = Dictionary(uniqueKeysWithValues: (0..<partitionCount).map { ($0, Int64.max) })
        var nextWarning = ContinuousClock.now + Self.warningInterval
        while true {
            var metadata = ["application": group, "topic": topic]
            do {
                // An end can fall, as in an unclean election. The group might never reach the former one.
                let ends = try await endOffsets(of: topic, partitions: Array(awaitedEnds.keys))
                awaitedEnds.merge(ends) { min($0, $1) }
                let committed = try await committedOffsets(of: topic, partitions: Array(awaitedEnds.keys))
                awaitedEnds = awaitedEnds.filter { partition, end in committed[partition, default: 0] < end }
            } catch let error as KafkaError {
                metadata["error"] = "\(error)"
            }
            guard let partition = awaitedEnds.keys.min() else { return }
            if .now >= nextWarning {
                metadata["partition"] = "\(partition)"
                client.reporter.log(.warning, "records wait until a backlog is processed", metadata)
                nextWarning = .now + Self.warningInterval
            }
            try await Task.sleep(for: pollInterval)
        }
    }

    /// Looks up the ends of some partitions, as often as that takes. It throws only if it is cancelled.
    func waitForEnds(of partitions: [TopicPartition]) async throws -> [TopicPartition: Int64] {
        while true {
            do {
                return try await client.admin.positions(of: partitions, at: .latest).mapValues(\.offset)
            } catch let error as KafkaError {
                let metadata = ["application": group, "error": "\(error)"]
                client.reporter.log(.warning, "records wait until the ends of the inputs are known", metadata)
            }
            try await Task.sleep(for: .seconds(1))
        }
    }

    /// They include open transactions, since a commit can reach the offsets before it reaches the outputs.
    private func endOffsets(of topic: String, partitions: [Int]) async throws -> [Int: Int64] {
        let ends = try await client.admin.positions(of: partitions.map { TopicPartition(topic, $0) }, at: .latest)
        return Dictionary(uniqueKeysWithValues: ends.map { ($0.key.partition, $0.value.offset) })
    }

    /// Unlike a consumer, it does not require stable offsets. Among many busy instances, one is always in a transaction.
    private func committedOffsets(of topic: String, partitions: [Int]) async throws -> [Int: Int64] {
        let response: OffsetFetchResponse = try await client.driver.call { client, reply in
            var request = OffsetFetchRequest()
            request.groupId = group
            request.topics = [.init(name: topic, partitionIndexes: partitions.map { Int32($0) })]
            client.sendToCoordinator(
                of: .group(group), request, versions: 2...7, refusal: { $0.errorCode }, completion: { reply($0) })
        }
        var offsets: [Int: Int64] = [:]
        for row in response.topics.flatMap(\.partitions) where row.errorCode == .none && row.committedOffset >= 0 {
            offsets[Int(row.partitionIndex)] = row.committedOffset
        }
        return offsets
    }
}
