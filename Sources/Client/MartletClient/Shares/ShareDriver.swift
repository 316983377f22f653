import MartletBytes
import MartletCollections
import MartletKafkaClientCore

/// Fetches with the core's share consumer while a task waits.
final class ShareDriver: MemberDriver, ShareConsumerDelegate {
    typealias Queue = Shared<Deque<(ConsumerRecord, ShareReceipt)>>

    let consumer: ShareConsumer
    private let client: Client
    private let queue: Queue
    private let limit: Int32
    private let reporter: Reporter
    private var isFinished = false
    private var waiters: [Reply<Void>] = []
    private var failure: KafkaError?
    private var builder: FetchedChunk.Builder?
    private var receipts: [ShareReceipt] = []

    init(_ context: LoopContext, group: String, topics: [String], limit: Int, _ queue: Queue) {
        client = context.makeClient()
        self.queue = queue
        self.limit = Int32(clamping: limit)
        reporter = context.settings.reporter
        consumer = ShareConsumer(client: client, group: group, topics: topics)
        consumer.delegate = self
    }

    func awaitRecords(_ reply: Reply<Void>) {
        waiters = waiters.filter(\.isAwaited) + [reply]
        if isFinished || failure != nil || !queue.withLock({ $0.isEmpty }) { wake() } else { consumer.demand = limit }
    }

    func finish() {
        isFinished = true
        wake()
    }

    /// Withdraws the records that no task has taken, and leaves the group.
    func leave(completion: @escaping () -> Void) {
        while let (_, receipt) = queue.withLock({ $0.popFirst() }) { consumer.withdraw(receipt) }
        consumer.leave(completion: completion)
    }

    func close() {
        queue.withLock { $0.removeAll() }
        client.close()
    }

    func shareConsumer(_ consumer: ShareConsumer, received record: ConsumedRecord, _ receipt: ShareReceipt) {
        if builder == nil { builder = FetchedChunk.Builder(capacity: 4 << 10) }
        builder?.append(record)
        receipts.append(receipt)
    }

    func shareConsumer(_ consumer: ShareConsumer, finished partition: CorePartition) {
        guard let builder = builder.take() else { return }
        let chunk = builder.finish(partition, at: .unverified(offset: .max))
        let receipts = exchange(&self.receipts, with: [])
        queue.withLock {
            for (index, receipt) in receipts.enumerated() {
                $0.append((ConsumerRecord(chunk: chunk, index: index), receipt))
            }
        }
        reporter.count("kafka_consumer_records_total", ["topic": partition.topic], by: receipts.count)
        wake()
    }

    func shareConsumer(_ consumer: ShareConsumer, warned error: ClientError) {
        reporter.log(.warning, "a share consumer has a problem", ["error": "\(error)"])
    }

    func shareConsumer(_ consumer: ShareConsumer, failed error: ClientError) {
        failure = failure ?? KafkaError(error)
        wake()
    }

    private func wake() {
        consumer.demand = 0
        for waiter in exchange(&waiters, with: []) { waiter.resolve(failure.map(Result.failure) ?? .success(())) }
    }
}
