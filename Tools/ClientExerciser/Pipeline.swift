import Foundation
import MartletClient

/// Writes numbers to a topic until the input ends. Two workers of each group protocol copy them to `TOPIC-PROTOCOL` exactly once, and a
/// reader prints the copies, at least once.
struct Pipeline {
    private struct Restart: Error {}

    let client: KafkaClient
    let topic: String

    func run() async throws {
        try await withThrowingDiscardingTaskGroup { group in
            for groupProtocol in KafkaConsumer.GroupProtocol.allCases {
                var configuration = client.configuration.consumer
                (configuration.groupProtocol, configuration.start) = (groupProtocol, .earliest)
                let target = "\(topic)-\(groupProtocol)"
                group.addTask { [configuration] in try await read(target, configuration) }
                for worker in 0..<2 {
                    group.addTask { [configuration] in
                        try await copy(to: target, id: "\(target)-\(worker)", configuration)
                    }
                }
            }
            group.addTask { try await write() }
        }
    }

    private func write() async throws {
        var (count, input) = (0, pollfd(fd: 0, events: Int16(POLLIN), revents: 0))
        try await client.withProducer { producer in
            while poll(&input, 1, 0) == 0 {
                try await producer.enqueue(ProducerRecord(topic: topic, key: "\(count % 50)", value: "\(count)"))
                count += 1
                if count % 10 == 0 { try await Task.sleep(for: .milliseconds(50)) }
            }
        }
        say("wrote \(count)")
    }

    /// Starts anew after some hundred transactions, so that there are rebalances.
    private func copy(to target: String, id: String, _ configuration: KafkaConsumer.Configuration) async throws {
        while true {
            do {
                try await client.withTransactionalProducer(id: id) { producer in
                    try await client.withConsumer(
                        .group("\(target)-copiers", topics: [topic]), configuration: configuration
                    ) { consumer in
                        var remaining = Int.random(in: 20...200)
                        try await producer.processRecords(from: consumer) { transaction, records in
                            try await transaction.send(
                                contentsOf: records.map { ProducerRecord(topic: target, key: $0.key, value: $0.value) })
                            remaining -= 1
                            if remaining == 0 { throw Restart() }
                            if Int.random(in: 0..<30) == 0 { throw KafkaError(.transactionAborted, "it was planned") }
                        }
                    }
                }
            } catch is Restart {}
        }
    }

    private func read(_ target: String, _ configuration: KafkaConsumer.Configuration) async throws {
        var (seen, complete) = (Set<[UInt8]?>(), 0)
        try await client.withConsumer(.group(target, topics: [target]), configuration: configuration) { consumer in
            try await consumer.forEachBatch { batch in
                seen.formUnion(batch.map(\.value))
                while seen.contains(Array("\(complete)".utf8)) { complete += 1 }
                say("\(target) has all before \(complete)")
            }
        }
    }
}
