import MartletBytes
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletModelSupport
import MartletRecords
import MartletRuntime

/// Writes keyed records and tombstones with Martlet's own producer, in transactions or without, and notes them in the history.
final class RecordWriter {
    private let links: SiteClient.Links
    private let history: Shared<RecordHistory>
    private let partitions: [TopicPartition]
    private let transactionalID: String?
    private var generator: SeededGenerator
    /// nil before the first one is initialized, and after an error that a producer does not recover from.
    private var producer: Producer?
    /// Whether the current transaction is going to be aborted.
    private var willAbort = false

    init(
        _ links: SiteClient.Links, _ history: Shared<RecordHistory>, to partitions: [TopicPartition],
        transactionalID: String?, seed: UInt64
    ) {
        (self.links, self.history) = (links, history)
        (self.partitions, self.transactionalID) = (partitions, transactionalID)
        generator = SeededGenerator(seed: seed)
    }

    /// Writes for as long as the process lives.
    func run() {
        let isQuiet = history.change { $0.isQuiet }
        later(upTo: isQuiet ? 12 : 9) { [self] in
            guard history.change({ !$0.isPaused }), !isQuiet || generator.chance(0.02) else { return run() }
            history.change { $0.busyWriters += 1 }
            withProducer { [self] producer in
                let transaction = transactionalID.map { _ in history.change { $0.beginTransaction() } }
                willAbort = transaction != nil && generator.chance(0.4)
                write(Int.random(in: 1...4, using: &generator), in: transaction, producer)
            }
        }
    }

    /// Pauses for 1 to 2^`exponent` milliseconds.
    private func later(upTo exponent: Int64, _ action: @escaping () -> Void) {
        _ = links.loop.schedule(after: .milliseconds(1 << Int64.random(in: 0...exponent, using: &generator)), action)
    }

    private func finish(isProducerUsable: Bool) {
        if !isProducerUsable { producer.take()?.close() }
        history.change { $0.busyWriters -= 1 }
        run()
    }

    private func withProducer(_ body: @escaping (Producer) -> Void) {
        if let producer { return body(producer) }
        var configuration = ProducerConfiguration()
        (configuration.transactionalId, configuration.transactionTimeout) = (transactionalID, .seconds(15))
        (configuration.deliveryTimeout, configuration.metadataTimeout) = (.seconds(8), .seconds(8))
        configuration.linger = .zero
        let fresh = Producer(client: links.client, configuration: configuration)
        producer = fresh
        guard transactionalID != nil else { return body(fresh) }
        fresh.initTransactions { [self] result in
            if case .success = result { body(fresh) } else { finish(isProducerUsable: false) }
        }
    }

    private func write(_ rounds: Int, in transaction: Int?, _ producer: Producer) {
        guard rounds > 0 else { return producer.flush { [self] in end(transaction, producer) } }
        for _ in 0..<Int.random(in: 1...3, using: &generator) { send(in: transaction, producer) }
        later(upTo: generator.chance(0.05) ? 12 : 6) { [self] in write(rounds - 1, in: transaction, producer) }
    }

    private func send(in transaction: Int?, _ producer: Producer) {
        let partition = partitions[Int.random(in: partitions.indices, using: &generator)]
        let key = anyKey()
        let size = generator.chance(0.3) ? nil : 1 << Int.random(in: 0...10, using: &generator)
        let (number, outcome) = history.change { history in
            let outcome = transaction ?? history.beginTransaction()
            let record = RecordHistory.Record(
                partition: partition, key: key, isTombstone: size == nil, isTransactional: transaction != nil,
                transaction: outcome)
            return (history.add(record), outcome)
        }
        let record = ProducerRecord(
            topic: partition.topic, partition: partition.partition, key: Array(key.utf8),
            value: size.map { [UInt8](repeating: 0x61, count: $0) },
            headers: [RecordHeader(key: "number", value: Array("\(number)".utf8))])
        producer.send(record) { [history] result in
            guard case .success(let place) = result else { return }
            history.change { history in
                if place.offset >= 0 { history.place(number, at: place.offset) }
                if transaction == nil { history.outcomes[outcome] = .committed }
            }
        }
    }

    /// Some keys change all the time, and others stay as they are for long. Half of the aborted records have a key that is not
    /// written again, so that compaction does not hide one which a replica takes for committed.
    private func anyKey() -> String {
        if willAbort, generator.chance(0.5) { return "once\(generator.next())" }
        return "k\(Int.random(in: 0..<(generator.chance(0.7) ? 5 : 200), using: &generator))"
    }

    private func end(_ transaction: Int?, _ producer: Producer) {
        guard let transaction else { return finish(isProducerUsable: true) }
        if willAbort { return abort(transaction, producer) }
        producer.commitTransaction { [self] result in
            switch result {
            case .success:
                history.change { $0.outcomes[transaction] = .committed }
                finish(isProducerUsable: true)
            case .failure(let error) where error.isInDoubt: finish(isProducerUsable: false)
            case .failure: abort(transaction, producer)
            }
        }
    }

    private func abort(_ transaction: Int, _ producer: Producer) {
        history.change { $0.outcomes[transaction] = .aborted }
        producer.abortTransaction { [self] in finish(isProducerUsable: (try? $0.get()) != nil) }
    }
}
