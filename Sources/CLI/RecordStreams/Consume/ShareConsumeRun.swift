import MartletArgumentParsing
import MartletBytes
import MartletCommandSession
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletKafkaProtocol

/// Prints the records that a member of a share group gets, and acknowledges them after they are printed.
package final class ShareConsumeRun: ShareConsumerDelegate {
    private let session: ClusterSession
    private let consumer: ShareConsumer
    private let type: AcknowledgeType
    private let reason: String?
    private let limit: Int
    private var output: RecordOutput
    private var unwritten: [ShareReceipt] = []
    private var hasEnded = false
    private var completion: ((ExitCode) -> Void)?
    private var notes: ShareWaitNotes?

    package init(
        session: ClusterSession, group: String, topics: [String], type: AcknowledgeType, reason: String?, limit: Int?,
        output: RecordOutput
    ) {
        self.session = session
        self.type = type
        self.limit = limit ?? .max
        self.output = output
        self.reason = reason
        consumer = ShareConsumer(client: session.client, group: group, topics: topics)
        notes = ShareWaitNotes(session: session, group: group, topics: Set(topics))
    }

    package func run() throws { try session.wait(start).throwUnlessSuccess() }

    private func start(completion: @escaping (ExitCode) -> Void) {
        self.completion = completion
        consumer.delegate = self
        session.onInterrupt = { self.end(.interrupted) }
        askForMore()
    }

    package func shareConsumer(_ consumer: ShareConsumer, received record: ConsumedRecord, _ receipt: ShareReceipt) {
        guard !hasEnded, output.count < limit else { return consumer.withdraw(receipt) }
        guard output.append(record, receipt.partition) else {
            consumer.withdraw(receipt)
            // The records before one that cannot be decoded may be printed already.
            _ = write()
            return end(.success)
        }
        unwritten.append(receipt)
    }

    package func shareConsumer(_ consumer: ShareConsumer, finished partition: TopicPartition) {
        guard !hasEnded, write() else { return end(.success) }
        if output.count < limit { askForMore() } else { end(.success) }
    }

    package func shareConsumer(_ consumer: ShareConsumer, warned error: ClientError) {
        session.terminal.warn("\(error)")
    }

    package func shareConsumer(_ consumer: ShareConsumer, failed error: ClientError) {
        if !hasEnded { session.report(error) }
        end(.failure)
    }

    /// Writes the collected output, and then acknowledges its records.
    ///
    /// - Returns: false if nothing more can be written.
    private func write() -> Bool {
        guard output.flush() else { return false }
        for receipt in exchange(&unwritten, with: []) { consumer.acknowledge(receipt, as: type, reason: reason) }
        return true
    }

    /// With Kafka, a record that is taken and not printed would use up one of its deliveries.
    private func askForMore() { consumer.demand = Int32(min(limit - output.count, 500)) }

    private func end(_ code: ExitCode) {
        guard !hasEnded else { return }
        hasEnded = true
        notes = nil
        for receipt in unwritten { consumer.withdraw(receipt) }
        consumer.leave { self.completion?(code) }
    }
}
