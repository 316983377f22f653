import Admin
import ArgumentParsing
import Bytes
import CommandSession
import KafkaClientCore
import KafkaProtocol
import Runtime

/// Looks up where to start and where to end, then writes the consumed records to standard output.
package final class ConsumeRun: ConsumerDelegate {
    private let session: ClusterSession
    private let topic: String
    private let wanted: [Int32]
    private let from: StartArgument
    private let untilEnd: Bool
    private let limit: Int?
    private var output: RecordOutput
    private let consumer: Consumer
    private let isolationLevel: IsolationLevel
    /// With `untilEnd`: the offset at which reading ends, by partition.
    private var ends: [TopicPartition: Int64] = [:]
    /// The partitions that are still being read.
    private var open: Set<TopicPartition> = []
    private var count = 0
    private var hasFailed = false
    private var hasEnded = false
    private let progress: ProgressLine

    package init(
        session: ClusterSession, topic: String, partitions: [Int32], from: StartArgument, untilEnd: Bool, limit: Int?,
        output: RecordOutput, configuration: ConsumerConfiguration
    ) {
        self.session = session
        self.topic = topic
        wanted = partitions
        self.from = from
        self.untilEnd = untilEnd
        self.limit = limit
        self.output = output
        isolationLevel = configuration.isolationLevel
        consumer = Consumer(client: session.client, configuration: configuration)
        progress = ProgressLine(
            session: session, verb: "read", isEnabled: !session.terminal.isOutputInteractive)
    }

    package func start() {
        consumer.delegate = self
        session.onInterrupt = { self.end(.interrupted) }
        session.client.describeCluster(topics: [topic]) { result in
            switch result {
            case .failure(let error): self.session.fail(error)
            case .success(let cluster): self.found(cluster)
            }
        }
    }

    private func found(_ cluster: ClusterMetadata) {
        guard let description = cluster.topics[topic] else {
            let code = cluster.topicErrors[topic]?.rawValue ?? -1
            return session.fail(ClientError(code, doing: "finding topic \(topic)"))
        }
        let existing = description.partitions.map(\.index)
        if let missing = wanted.first(where: { !existing.contains($0) }) {
            session.terminal.writeError("error: topic \(topic) has no partition \(missing)\n")
            session.terminal.writeError("It has \(existing.count): 0 to \(existing.count - 1).\n")
            return session.finish(.failure)
        }
        let partitions = (wanted.isEmpty ? existing : Array(Set(wanted)).sorted()).map {
            TopicPartition(topic: topic, partition: $0)
        }
        open = Set(partitions)
        lookUp(partitions)
    }

    /// Looks up the offset at which each partition starts and, with `untilEnd`, its present end.
    private func lookUp(_ partitions: [TopicPartition]) {
        let now = session.eventLoop.wallClockMs
        offsets(of: partitions, from.position(nowMs: now)) { starts in
            guard case .last(let count) = self.from else {
                return self.lookUpEnds(starts)
            }
            self.offsets(of: partitions, .earliest) { earliest in
                let clamped = starts.map { ($0.key, max(earliest[$0.key] ?? 0, $0.value - count)) }
                self.lookUpEnds(Dictionary(uniqueKeysWithValues: clamped))
            }
        }
    }

    private func lookUpEnds(_ starts: [TopicPartition: Int64]) {
        guard untilEnd else { return assign(starts) }
        offsets(of: Array(starts.keys), .latest) { ends in
            self.ends = ends
            self.noteHeldRecords { self.assign(starts) }
        }
    }

    /// Says so if the output will end at an open transaction.
    private func noteHeldRecords(then: @escaping () -> Void) {
        guard isolationLevel == .readCommitted else { return then() }
        session.admin.transactions.openTransactions(in: Set(ends.keys)) { [self] result in
            if let open = try? result.get().transactions.first(where: { $0.startOffset == ends[$0.partition] }) {
                session.terminal.writeError(
                    "an open transaction holds \(open.partition) back from offset \(open.startOffset) on: "
                        + "\(session.hint("martlet txn describe --topic \(topic)"))\n")
            }
            then()
        }
    }

    private func offsets(
        of partitions: [TopicPartition], _ position: StartPosition,
        _ completion: @escaping ([TopicPartition: Int64]) -> Void
    ) {
        session.admin.topics.offsets(
            of: partitions, at: position, isolationLevel: isolationLevel, completion: session.orFail(completion))
    }

    private func assign(_ starts: [TopicPartition: Int64]) {
        if case .offset(let start) = from, let end = ends.values.max(), start > end {
            session.terminal.writeError("offset \(start) is beyond the end of \(topic), which is \(end)\n")
        }
        for (partition, start) in starts.sorted(by: { $0.key < $1.key }) {
            if let end = ends[partition], start >= end {
                open.remove(partition)
            } else {
                consumer.assign(partition, from: .offset(start))
            }
        }
        if open.isEmpty { end(.success) }
    }

    package func consumer(_ consumer: Consumer, received record: ConsumedRecord, from partition: TopicPartition) {
        if let end = ends[partition], record.offset >= end { return close(partition) }
        guard output.append(record, partition) else { return end(.success) }
        count += 1
        progress.count(count)
        if count == limit { end(.success) }
    }

    package func consumer(_ consumer: Consumer, reached position: Int64, end: Int64, of partition: TopicPartition) {
        guard !hasEnded else { return }
        if let end = ends[partition], position >= end { close(partition) }
        if !hasEnded, !output.flush() { self.end(.success) }
    }

    package func consumer(_ consumer: Consumer, failed partition: TopicPartition, with error: ClientError) {
        guard !hasEnded else { return }
        hasFailed = true
        _ = output.flush()
        progress.clear()
        session.report(error, goingOn: "--partition \(partition.partition) --from OFFSET continues after them")
        close(partition)
    }

    private func close(_ partition: TopicPartition) {
        consumer.unassign(partition)
        open.remove(partition)
        if open.isEmpty { end(.success) }
    }

    private func end(_ code: ExitCode) {
        guard !hasEnded else { return }
        hasEnded = true
        consumer.close()
        _ = output.flush()
        progress.clear()
        session.finish(hasFailed && code == .success ? .failure : code)
    }
}
