import MartletAdminCore
import MartletArgumentParsing
import MartletBytes
import MartletCommandSession
import MartletKafkaClientCore
import MartletPlainText
import MartletTopicRecords

/// Prints the records that a member of a group reads, and commits their offsets after they are printed.
package final class GroupConsumeRun: GroupConsumerDelegate {
    private let session: ClusterSession
    /// Where the partitions ended at the start; nil if reading continues as records arrive.
    private var ends: [TopicPartition: Int64]?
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
    private var completion: ((ExitCode) -> Void)?
    private let progress: ProgressLine

    package init(
        session: ClusterSession, configuration: GroupConsumerConfiguration, limit: Int?, output: RecordOutput
    ) {
        self.session = session
        self.limit = limit
        self.output = output
        member = GroupConsumer(client: session.client, configuration: configuration)
        progress = ProgressLine(
            session: session, verb: "read", isEnabled: !session.terminal.isOutputInteractive)
    }

    /// Reads only the records that exist now.
    ///
    /// - Parameter partitions: all those of the topics, since a rebalance may assign any of them.
    package func run(untilEndOf partitions: [TopicPartition]) throws {
        ends = try session.findEnds(of: partitions, isolationLevel: member.configuration.fetching.isolationLevel)
        try run()
    }

    package func run() throws { try session.wait(start).throwUnlessSuccess() }

    private func start(completion: @escaping (ExitCode) -> Void) {
        self.completion = completion
        member.delegate = self
        session.onInterrupt = { self.end(.interrupted) }
        session.warnOfDeletion(of: Set(member.configuration.topics), clearing: progress)
        member.start()
    }

    package func groupConsumer(_ consumer: GroupConsumer, assigned partitions: [TopicPartition]) {
        guard !hasEnded else { return }
        progress.clear()
        let shown = partitions.isEmpty ? "nothing" : partitions.map(\.description).joined(separator: ", ")
        session.terminal.writeError("group \(consumer.configuration.group.onOneLine): reading \(shown)\n")
        open.formUnion(partitions)
        for partition in partitions { positions[partition] = nil }
        endIfAllIsRead()
    }

    package func consumer(
        _ consumer: Consumer, received record: ConsumedRecord, from partition: TopicPartition
    ) {
        guard !hasEnded else { return }
        if let endOffset = endOffset(of: partition), record.offset >= endOffset {
            // Not `endOffset`: another member may have committed a later offset, which must not be taken back.
            return advance(partition, to: record.offset, isAtEnd: true)
        }
        guard output.append(record, partition) else { return end(.success) }
        if let filter = output.filter, filter.unjudged.count > 0 { return stop(at: record.offset, of: partition) }
        unwritten[partition] = record.offset + 1
        count += 1
        progress.count(count)
        if output.count == limit { end(.success) }
    }

    package func consumer(
        _ consumer: Consumer, reached position: Int64, end: Int64, of partition: TopicPartition
    ) {
        guard !hasEnded else { return }
        // A log that has become shorter may never reach its earlier end again.
        let isAtEnd = endOffset(of: partition).map { position >= min($0, end) } ?? false
        // Markers and aborted records count as read, or the group would keep a lag with nothing to read.
        advance(partition, to: position, isAtEnd: isAtEnd)
    }

    package func consumer(_ consumer: Consumer, lost position: LostPosition) {
        guard !hasEnded else { return }
        // These offsets would be committed for records that nobody has printed.
        unwritten[position.partition] = nil
        positions[position.partition] = nil
        progress.clear()
        session.terminal.writeError(
            "group \(member.configuration.group.onOneLine): \(session.describe(position, of: consumer))\n")
    }

    package func groupConsumer(
        _ consumer: GroupConsumer, revoking partitions: [TopicPartition], areLost: Bool, done: @escaping () -> Void
    ) {
        _ = write()
        open.subtract(partitions)
        done()
    }

    package func processedOffsets(of consumer: GroupConsumer) -> [TopicPartition: Int64] { positions }

    package func groupConsumer(_ consumer: GroupConsumer, couldNotCommit error: ClientError) {
        progress.clear()
        session.terminal.warn("records may be read again: \(error)")
    }

    package func consumer(_ consumer: Consumer, failed partition: TopicPartition, with error: ClientError) {
        // Leaving commits, so the records before the failure are printed first.
        _ = write()
        member.leave { self.groupConsumer(self.member, failed: error) }
    }

    package func groupConsumer(_ consumer: GroupConsumer, failed error: ClientError) {
        guard !hasEnded else { return }
        hasEnded = true
        _ = write()
        progress.clear()
        session.report(error, goingOn: "'martlet group reset-offsets' moves the group past them")
        completion?(.failure)
    }

    /// nil if reading has no end. A partition that was added after the start had no records then.
    private func endOffset(of partition: TopicPartition) -> Int64? { ends.map { $0[partition] ?? 0 } }

    private func advance(_ partition: TopicPartition, to position: Int64, isAtEnd: Bool) {
        unwritten[partition] = position
        guard write() else { return end(.success) }
        guard isAtEnd else { return }
        member.consumer.pause(partition)
        open.remove(partition)
        endIfAllIsRead()
    }

    /// Ends at a record that the filter cannot judge. It may match, so the group must not pass it.
    private func stop(at offset: Int64, of partition: TopicPartition) {
        unwritten[partition] = offset
        end(.failure)
        session.terminal.writeError(
            "group \(member.configuration.group.onOneLine): stays at offset \(offset) of \(partition). To go on, add a condition "
                + "that rules this record out, or use 'martlet group reset-offsets'\n")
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
        if ends != nil, open.isEmpty, !member.hasStartingPartitions { end(.success) }
    }

    private func end(_ code: ExitCode) {
        guard !hasEnded else { return }
        hasEnded = true
        _ = write()
        progress.clear()
        member.leave { self.completion?(code) }
    }
}
