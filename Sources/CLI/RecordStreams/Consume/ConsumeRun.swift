import MartletArgumentParsing
import MartletBytes
import MartletCommandSession
import MartletKafkaClientCore

/// Writes the records within some bounds to standard output.
package final class ConsumeRun: ConsumerDelegate {
    private let session: ClusterSession
    private let limit: Int?
    private var output: RecordOutput
    private let consumer: Consumer
    private let bounds: ReadingBounds
    /// The partitions that are still being read.
    private var open: Set<TopicPartition> = []
    private var readsAddedPartitions = false
    private var count = 0
    private var hasFailed = false
    private var hasEnded = false
    private var completion: ((ExitCode) -> Void)?
    private let progress: ProgressLine

    package init(
        session: ClusterSession, bounds: ReadingBounds, limit: Int?, output: RecordOutput,
        configuration: ConsumerConfiguration
    ) {
        self.session = session
        self.bounds = bounds
        self.limit = limit
        self.output = output
        consumer = Consumer(client: session.client, configuration: configuration)
        progress = ProgressLine(
            session: session, verb: "read", isEnabled: !session.terminal.isOutputInteractive)
    }

    /// - Parameter readsAddedPartitions: whether the partitions that the topics get later are read too.
    package func run(readsAddedPartitions: Bool) throws {
        self.readsAddedPartitions = readsAddedPartitions
        try session.wait(start).throwUnlessSuccess()
    }

    private func start(completion: @escaping (ExitCode) -> Void) {
        self.completion = completion
        consumer.delegate = self
        session.onInterrupt = { self.end(.interrupted) }
        open = Set(bounds.starts.keys)
        for (partition, start) in bounds.starts.sorted(by: { $0.key < $1.key }) {
            if let end = bounds.ends[partition], start >= end {
                open.remove(partition)
            } else {
                consumer.assign(partition, from: .offset(start))
            }
        }
        if readsAddedPartitions { consumer.assignAddedPartitions() }
        session.warnOfDeletion(of: Set(open.map(\.topic)), clearing: progress)
        if open.isEmpty { end(.success) }
    }

    package func consumer(_ consumer: Consumer, added partition: TopicPartition) {
        open.insert(partition)
        progress.clear()
        session.terminal.writeError("note: reading the new partition \(partition) too\n")
    }

    package func consumer(_ consumer: Consumer, lost position: LostPosition) {
        progress.clear()
        session.terminal.warn(session.describe(position, of: consumer))
        guard position.reason == .topicReplaced, session.client.metadata.partition(position.partition) == nil else {
            return
        }
        // The user has named this partition.
        if !readsAddedPartitions { hasFailed = true }
        close(position.partition)
    }

    package func consumer(_ consumer: Consumer, received record: ConsumedRecord, from partition: TopicPartition) {
        if let end = bounds.ends[partition], record.offset >= end { return close(partition) }
        guard output.append(record, partition) else { return end(.success) }
        count += 1
        progress.count(count)
        if output.count == limit { end(.success) }
    }

    package func consumer(_ consumer: Consumer, reached position: Int64, end: Int64, of partition: TopicPartition) {
        guard !hasEnded else { return }
        if let end = bounds.ends[partition], position >= end { close(partition) }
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
        completion?(hasFailed && code == .success ? .failure : code)
    }
}
