import MartletBytes
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletKafkaMessages
import MartletModelSupport
import MartletRecords
import MartletRuntime

/// Writes jobs, of which most have a key and some have a time. With transactions, it aborts a third of them.
final class QueueProducer {
    private let client: Client
    private let traffic: Shared<QueueTraffic>
    private let isTransactional: Bool
    private var generator: SeededGenerator
    /// nil before the first write, and after an error.
    private var producer: Producer?

    init(client: Client, traffic: Shared<QueueTraffic>, isTransactional: Bool, seed: UInt64) {
        self.client = client
        self.traffic = traffic
        self.isTransactional = isTransactional
        generator = SeededGenerator(seed: seed)
    }

    private var pace: QueueTraffic.Pace {
        traffic.change { isTransactional && !$0.usesTransactions ? .paused : $0.producers }
    }

    /// Writes for as long as the process lives.
    func run() {
        _ = client.loop.schedule(after: pace.pause(using: &generator)) { [self] in
            guard pace.acts(using: &generator), generator.chance(isTransactional ? 0.1 : 0.3) else { return run() }
            traffic.change { $0.busyProducers += 1 }
            if let producer { write(by: producer) } else { startProducer() }
        }
    }

    private func startProducer() {
        var configuration = ProducerConfiguration()
        configuration.transactionalId = isTransactional ? "producer" : nil
        configuration.transactionTimeout = .seconds(15)
        configuration.deliveryTimeout = .seconds(10)
        configuration.metadataTimeout = .seconds(10)
        let fresh = Producer(client: client, configuration: configuration)
        producer = fresh
        guard isTransactional else { return write(by: fresh) }
        fresh.initTransactions { [self] result in
            if case .success = result { write(by: fresh) } else { finish(values: [], result: result) }
        }
    }

    private func write(by producer: Producer) {
        let values = (0..<Int.random(in: 1...4, using: &generator)).map { _ in "\(generator.next())" }
        producer.send(all: values.map(makeJob)) { [self] outcomes in
            for case .failure(let error) in outcomes { return finish(values: values, result: .failure(error)) }
            if !isTransactional {
                finish(values: values, result: .success(()))
            } else if generator.chance(1 / 3) {
                producer.abortTransaction { self.finish(values: [], result: $0) }
            } else {
                producer.commitTransaction { self.finish(values: values, result: $0) }
            }
        }
    }

    private func makeJob(value: String) -> ProducerRecord {
        let keyCount = generator.chance(0.5) ? 3 : 30
        let key = generator.chance(0.25) ? nil : Array("k\(Int.random(in: 0..<keyCount, using: &generator))".utf8)
        var job = ProducerRecord(topic: QueueModel.name, key: key, value: Array(value.utf8))
        if generator.chance(0.25) {
            let delayMs = Int64.random(in: pace == .busy ? 0...15_000 : 0...300_000, using: &generator)
            let time = DeliverAtHeader.value(for: client.loop.wallTime.timestamp + delayMs)
            job.headers = [RecordHeader(key: DeliverAtHeader.name, value: time)]
        }
        return job
    }

    private func finish(values: [String], result: Result<Void, ClientError>) {
        switch result {
        case .success: traffic.change { $0.events += values.map(QueueTraffic.Event.written) }
        case .failure: producer.take()?.close()
        }
        traffic.change { $0.busyProducers -= 1 }
        run()
    }
}
