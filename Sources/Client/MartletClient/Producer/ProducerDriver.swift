import KafkaClientCore
import KafkaConnections
import Runtime

/// Moves records from a `SendBuffer` to the core's producer, and their results back.
final class ProducerDriver: Driver {
    private static let pollInterval = Interval.milliseconds(1)

    let producer: Producer
    private let client: Client
    private let buffer: Shared<SendBuffer>
    private var spare = StagedRecords()
    private var isTimerSet = false

    init(_ context: LoopContext, _ configuration: ProducerConfiguration, _ buffer: Shared<SendBuffer>) {
        self.buffer = buffer
        client = context.makeClient(createsTopics: true)
        producer = Producer(client: client, configuration: configuration)
        producer.onReport = { [weak self] in self?.reported(bytes: $0, unhandled: $1) }
    }

    private var isTransactional: Bool { producer.configuration.transactionalId != nil }

    func collect() {
        var records = exchange(&spare, with: StagedRecords())
        let mayPoll = producer.configuration.linger >= Self.pollInterval
        let polls = buffer.withLock { $0.collect(into: &records, mayPoll: mayPoll) }
        let isUrgent = records.isUrgent
        records.drain(into: producer, at: client.loop.wallClockMs, handler)
        spare = records
        if isUrgent { producer.flush {} }
        guard polls, !isTimerSet else { return }
        isTimerSet = true
        _ = client.loop.schedule(after: Self.pollInterval) { [weak self] in
            self?.isTimerSet = false
            self?.collect()
        }
    }

    func flush(_ reply: Reply<Void>) {
        collect()
        producer.flush { [buffer] in reply.resolve(buffer.withLock { $0.loss }.map(Result.failure) ?? .success(())) }
    }

    /// Succeeds only if another transaction can follow.
    func abortTransaction(_ reply: Reply<Void>) {
        collect()
        producer.abortTransaction { [producer] in
            reply($0.flatMap { producer.transactionRefusal.map(Result.failure) ?? .success(()) })
        }
    }

    func close() {
        buffer.withLock {
            $0.isDriverClosed = true
            $0.close()
        }
        collect()
        producer.close()
        client.close()
    }

    private func handler(_ delivery: @escaping StagedRecords.Delivery) -> DeliveryHandler {
        { [buffer, isTransactional] result in
            switch result.mapError(KafkaError.init) {
            case .success(let metadata): delivery(.success(RecordMetadata(metadata)))
            case .failure(let error) where isTransactional:
                // The first loss is the cause of the others.
                buffer.withLock { $0.noteLoss(error) }
                delivery(.failure(buffer.withLock { $0.loss } ?? error))
            case .failure(let error): delivery(.failure(error))
            }
        }
    }

    private func reported(bytes: Int, unhandled: ClientError?) {
        if var loss = unhandled.map(KafkaError.init) {
            loss.message = "an enqueued record was not written: \(loss.message)"
            loss.isRetriable = loss.isRetriable && isTransactional
            buffer.withLock { $0.noteLoss(loss) }
        }
        if buffer.withLock({ $0.release(bytes) }) { client.loop.atEndOfTick { [weak self] in self?.collect() } }
        if producer.outstandingRecords == 0 { spare.shrink() }
    }
}
