import MartletArgumentParsing
import MartletBytes
import MartletCommandSession
import MartletKafkaClientCore

/// Prints the records that a member of a group reads, and commits their offsets after they are printed.
package final class GroupConsumeRun: GroupConsumerDelegate {
    private let session: ClusterSession
    private let untilEnd: Bool
    private let limit: Int?
    private var output: RecordOutput
    private let member: GroupConsumer
    /// The offset after the last record that was added to the output but not printed yet, by partition.
    private var unwritten: [TopicPartition: Int64] = [:]
    /// How far each partition was printed.
    private var positions: [TopicPartition: Int64] = [:]
    /// The partitions whose end was not reached yet.
    private var open: Set<TopicPartition> = []
    private var count = 0
    private var hasEnded = false
    private let progress: ProgressLine

    package init(
        session: ClusterSession, configuration: GroupConsumerConfiguration, untilEnd: Bool, limit: Int?,
        output: RecordOutput
    ) {
        self.session = session
        self.untilEnd = untilEnd
        self.limit = limit
        self.output = output
        member = GroupConsumer(client: session.client, configuration: configuration)
        progress = ProgressLine(
            session: session, verb: "read", isEnabled: !session.terminal.isOutputInteractive)
    }

    package func start() {
        member.delegate = self
        session.onInterrupt = { self.end(.interrupted) }
        session.warnOfDeletion(of: Set(member.configuration.topics), clearing: progress)
        member.start()
    }

    package func groupConsumer(_ consumer: GroupConsumer, assigned partitions: [TopicPartition]) {
        guard !hasEnded else { return }
        progress.clear()
        let shown = partitions.isEmpty ? "nothing" : partitions.map(\.description).joined(separator: ", ")
        session.terminal.writeError("group \(consumer.configuration.group): reading \(shown)\n")
        open = Set(partitions)
        positions = [:]
        endIfAllIsRead()
    }

    package func consumer(
        _ consumer: Consumer, received record: ConsumedRecord, from partition: TopicPartition
    ) {
        guard !hasEnded else { return }
        guard output.append(record, partition) else {
            unwritten = [:]
            return end(.success)
        }
        unwritten[partition] = record.offset + 1
        count += 1
        progress.count(count)
        if output.count == limit { end(.success) }
    }

    package func consumer(
        _ consumer: Consumer, reached position: Int64, end: Int64, of partition: TopicPartition
    ) {
        guard !hasEnded else { return }
        // Markers and aborted records count as read, or the group would keep a lag with nothing to read.
        unwritten[partition] = position
        guard write() else { return self.end(.success) }
        if position >= end {
            open.remove(partition)
            endIfAllIsRead()
        }
    }

    package func consumer(_ consumer: Consumer, lost position: LostPosition) {
        guard !hasEnded else { return }
        // These offsets would be committed for records that nobody has printed.
        unwritten[position.partition] = nil
        positions[position.partition] = nil
        progress.clear()
        session.terminal.writeError(
            "group \(member.configuration.group): \(session.describe(position, of: consumer))\n")
    }

    package func groupConsumer(
        _ consumer: GroupConsumer, revoking partitions: [TopicPartition], areLost: Bool, done: @escaping () -> Void
    ) {
        _ = write()
        done()
    }

    package func processedOffsets(of consumer: GroupConsumer) -> [TopicPartition: Int64] { positions }

    package func groupConsumer(_ consumer: GroupConsumer, couldNotCommit error: ClientError) {
        progress.clear()
        session.terminal.warn("records may be read again: \(error)")
    }

    package func consumer(_ consumer: Consumer, failed partition: TopicPartition, with error: ClientError) {
        member.leave { self.groupConsumer(self.member, failed: error) }
    }

    package func groupConsumer(_ consumer: GroupConsumer, failed error: ClientError) {
        guard !hasEnded else { return }
        hasEnded = true
        _ = write()
        progress.clear()
        session.report(error, goingOn: "'martlet group reset-offsets' moves the group past them")
        session.finish(.failure)
    }

    /// Writes the collected output, and then marks its records as processed.
    ///
    /// - Returns: false if nothing more can be written.
    private func write() -> Bool {
        defer { unwritten = [:] }
        guard output.flush() else { return false }
        positions.merge(unwritten) { $1 }
        return true
    }

    private func endIfAllIsRead() {
        if untilEnd, open.isEmpty { end(.success) }
    }

    private func end(_ code: ExitCode) {
        guard !hasEnded else { return }
        hasEnded = true
        _ = write()
        progress.clear()
        let mayBeHeldBack =
            untilEnd && code == .success && member.configuration.fetching.isolationLevel == .readCommitted
        member.leave { [session, positions] in
            guard mayBeHeldBack else { return session.finish(code) }
            session.noteHeldRecords(at: positions) { session.finish(code) }
        }
    }
}
