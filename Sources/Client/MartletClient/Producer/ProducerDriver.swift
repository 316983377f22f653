import MartletKafkaClientCore
import MartletKafkaConnections
import MartletNetworking

/// Moves records from a `SendBuffer` to the core's producer, and their results back.
final class ProducerDriver: Driver {
    private static let pollInterval = Interval.milliseconds(1)

    let producer: Producer
    private let client: Client
    private let reporter: Reporter
    private let buffer: Shared<SendBuffer>
    /// Empty records, which are swapped with the staged ones so that both keep their memory.
    private var spare = StagedRecords()
    private var isTimerSet = false
    /// A copy of the buffer's last answer, so that the producer need not take the lock for each open batch.
    private var isFull = false

    init(_ context: LoopContext, configuration: ProducerConfiguration, buffer: Shared<SendBuffer>) {
        self.buffer = buffer
        reporter = context.settings.reporter
        client = context.makeClient(createsTopics: true)
        producer = Producer(client: client, configuration: configuration)
        producer.externalBuffer = Producer.ExternalBuffer(
            isFull: { [weak self] in self?.isFull ?? false },
            release: { [weak self] bytes, error in self?.release(bytes: bytes, unhandledError: error) })
        producer.onReport = { [reporter] topic, count, error in
            let label = error == nil ? "kafka_producer_records_total" : "kafka_producer_failed_records_total"
            reporter.count(label, ["topic": topic], by: count)
        }
    }

    private var isTransactional: Bool { producer.configuration.transactionalId != nil }

    /// Hands the staged records to the producer.
    func collect() {
        var records = exchange(&spare, with: StagedRecords())
        let mayPoll = producer.configuration.linger >= Self.pollInterval
        let update = buffer.withLock { $0.collect(into: &records, mayPoll: mayPoll) }
        isFull = update.isFull
        let isUrgent = records.isUrgent
        send(records)
        records.removeAll()
        spare = records
        if isUrgent { producer.flush {} }
        guard update.mustCollect, !isTimerSet else { return }
        isTimerSet = true
        _ = client.loop.schedule(after: Self.pollInterval) { [weak self] in
            self?.isTimerSet = false
            self?.collect()
        }
    }

    private func send(_ records: StagedRecords) {
        let now = client.loop.wallTime
        records.forEach { envelope, timestamp, key, value in
            let record = BorrowedRecord(
                partition: envelope.partition, timestamp: timestamp ?? now.timestamp, key: key, value: value,
                headers: envelope.headers)
            producer.sendAdmitted(record, to: envelope.topic, delivery: envelope.delivery.map(makeHandler))
        }
    }

    /// Replies when all records that were accepted so far are reported.
    func flush(_ reply: Reply<Void>) {
        collect()
        producer.flush { reply.resolve(.success(())) }
    }

    /// Aborts the transaction. It succeeds only if another transaction can follow.
    func abortTransaction(_ reply: Reply<Void>) {
        collect()
        producer.abortTransaction { [producer] result in
            if case .success = result, let refusal = producer.transactionRefusal {
                reply(.failure(refusal))
            } else {
                reply(result)
            }
        }
    }

    /// Fails all records that have no result yet. The buffer is closed before it is emptied, so that no record stays
    /// staged with a task waiting for it.
    func close() {
        buffer.withLock { $0.close() }
        collect()
        producer.close()
        client.close()
    }

    private func makeHandler(for delivery: @escaping StagedRecords.Delivery) -> DeliveryHandler {
        { [buffer, isTransactional] result in
            switch result.mapError(KafkaError.init) {
            case .success(let metadata): delivery(.success(RecordMetadata(metadata)))
            case .failure(let error) where isTransactional:
                let firstLoss = buffer.withLock { $0.recordLoss(error) }
                delivery(.failure(firstLoss))
            case .failure(let error): delivery(.failure(error))
            }
        }
    }

    /// Frees the memory of reported records. A loss is recorded first, so that no waiting record gets that memory.
    private func release(bytes: Int, unhandledError: ClientError?) {
        if let unhandledError {
            var loss = KafkaError(unhandledError)
            loss.message = "an enqueued record was not written: \(loss.message)"
            // Repeating a flush does not send the record again. Repeating a transaction does.
            loss.isRetriable = loss.isRetriable && isTransactional
            // The error also reaches tasks whose own records are written.
            loss.isInDoubt = loss.isInDoubt || !isTransactional
            buffer.withLock { _ = $0.recordLoss(loss) }
            if !isTransactional {
                reporter.log(.error, "enqueued records were not written", ["error": "\(unhandledError)"])
            }
        }
        let update = buffer.withLock { $0.release(bytes: bytes) }
        isFull = update.isFull
        if update.mustCollect { client.loop.atEndOfTick { [weak self] in self?.collect() } }
        if producer.outstandingRecords == 0 { spare.shrink() }
    }
}
