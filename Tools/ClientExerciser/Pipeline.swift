import Foundation
import MartletClient

/// Writes numbers to a topic until the input ends. Two workers of each group protocol copy them to `TOPIC-PROTOCOL` exactly once, and a
/// reader prints the copies, at least once.
struct Pipeline {
    let client: KafkaClient
    let topic: String

    func run() async throws {
        try await withThrowingDiscardingTaskGroup { group in
            for groupProtocol in KafkaConsumer.GroupProtocol.allCases {
                var configuration = client.configuration.consumer
                (configuration.groupProtocol, configuration.start) = (groupProtocol, .earliest)
                let target = "\(topic)-\(groupProtocol)"
                group.addTask { [configuration] in try await read(target, configuration) }
                configuration.commitsAutomatically = false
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

    /// Starts anew after some hundred batches, so that there are rebalances.
    private func copy(to target: String, id: String, _ configuration: KafkaConsumer.Configuration) async throws {
        while true {
            try await client.withTransactionalProducer(id: id) { producer in
                try await client.withConsumer(
                    .group("\(target)-copiers", topics: [topic]), configuration: configuration
                ) { consumer in
                    for try await batch in consumer.batches.prefix(.random(in: 20...200)) {
                        do {
                            try await producer.withTransaction(consuming: consumer) { transaction in
                                try await transaction.send(
                                    contentsOf: batch.map {
                                        ProducerRecord(topic: target, key: $0.key, value: $0.value)
                                    })
                                if Int.random(in: 0..<30) == 0 { throw CancellationError() }
                            }
                        } catch  where (error as? KafkaError)?.isRetriable ?? true {
                            say("aborted: \(error)")
                        }
                    }
                }
            }
        }
    }

    private func read(_ target: String, _ configuration: KafkaConsumer.Configuration) async throws {
        var (seen, complete) = (Set<[UInt8]?>(), 0)
        try await client.withConsumer(.group(target, topics: [target]), configuration: configuration) { consumer in
            for try await batch in consumer.batches {
                seen.formUnion(batch.map(\.value))
                while seen.contains(Array("\(complete)".utf8)) { complete += 1 }
                say("\(target) has all before \(complete)")
            }
        }
    }
}
