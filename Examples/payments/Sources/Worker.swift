import MartletClient

/// Applies the payments of its partitions to the balances, exactly once.
struct Worker {
    let client: KafkaClient
    let producer: TransactionalProducer
    let consumer: KafkaConsumer
    /// What is committed, by partition and name.
    var accounts: [Int: [String: Account]] = [:]

    /// Runs until an error that it cannot retry. A new process goes on from what was committed.
    static func run(named name: String, _ client: KafkaClient) async throws {
        var (reading, writing) = (client.configuration.consumer, client.configuration.producer)
        (reading.commitsAutomatically, reading.start) = (false, .earliest)
        // A killed worker holds up the other one for as long as these.
        (reading.sessionTimeout, reading.heartbeatInterval, writing.transactionTimeout) = (
            .seconds(6), .seconds(1), .seconds(10)
        )
        try await client.withTransactionalProducer(id: "payments-\(name)", configuration: writing) { producer in
            try await client.withConsumer(.group("payments", topics: [payments.name]), configuration: reading) {
                consumer in
                var worker = Worker(client: client, producer: producer, consumer: consumer)
                for try await event in consumer.events { try await worker.handle(event) }
            }
        }
    }

    private mutating func handle(_ event: ConsumerEvent) async throws {
        switch event {
        case .assigned(let partitions):
            for number in partitions.map(\.partition) {
                accounts[number] = try await client.accounts(
                    in: .partitions([TopicPartition(balances.name, number)], untilEnd: true))
            }
            say("has partitions \(accounts.keys.sorted()), with \(accounts.values.map(\.count).reduce(0, +)) accounts")
        case .revoked(let partitions), .lost(let partitions):
            for partition in partitions { accounts[partition.partition] = nil }
        case .records(let batch):
            do {
                let changed = try await producer.withTransaction(consuming: consumer) { [self] in
                    try await apply(batch, $0)
                }
                accounts[batch.topicPartition.partition]?.merge(changed) { $1 }
            } catch let error as KafkaError where error.isRetriable {
                say("aborted, and read again: \(error)")
            }
        case .offsetReset(let partition, let offset):
            say("payments of \(partition) from offset \(offset) on have expired")
        }
    }

    /// Writes the new balances, and returns them.
    private func apply(_ batch: ConsumerBatch, _ transaction: KafkaProducer) async throws -> [String: Account] {
        let partition = batch.topicPartition.partition
        var changed: [String: Account] = [:]
        for record in batch {
            do {
                let (name, payment) = try await payments.decode(record)
                changed[name, default: accounts[partition]?[name] ?? Account()].apply(payment)
            } catch let error as KafkaError where error.code == .serialization {
                try await transaction.enqueue(
                    ProducerRecord(
                        topic: "payments.invalid", key: record.key, value: record.value,
                        headers: [Header("error", error.message)]))
            }
        }
        for (name, account) in changed {
            try await transaction.enqueue(balances.record(key: name, value: account, partition: partition))
        }
        return changed
    }
}
