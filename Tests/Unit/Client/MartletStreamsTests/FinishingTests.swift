import Foundation
import MartletAdmin
import MartletClient
import MartletStreams
import MartletTesting
import Testing

/// `finish()` while the broker is away. Every other timeout is longer than the test's time limit.
@Suite(.serialized, .timeLimit(.minutes(3)))
struct FinishingTests {
    /// Ends a stream at the first failed connection.
    private struct OutageHandler: KafkaLogHandler {
        let onOutage: AsyncStream<Void>.Continuation

        func log(level: KafkaLogLevel, message: String, metadata: [String: String]) {
            if message == "a connection has failed" { onOutage.finish() }
        }
    }

    @Test(arguments: [StreamsApplication.Guarantee.exactlyOnce, .atLeastOnce], [false, true])
    func theApplicationEnds(guarantee: StreamsApplication.Guarantee, isAwayAtStart: Bool) async throws {
        let broker = try TestBroker(settings: [
            "offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1",
        ])
        defer {
            broker.stop()
            try? FileManager.default.removeItem(atPath: broker.directory + "-state")
        }
        let (outages, onOutage) = AsyncStream<Void>.makeStream()
        var settings = broker.clientConfiguration
        settings.logHandler = OutageHandler(onOutage: onOutage)
        settings.closeTimeout = .milliseconds(100)
        settings.callTimeout = .seconds(600)
        settings.producer.deliveryTimeout = .seconds(600)
        var configuration = StreamsApplication.Configuration(id: "app", stateDirectory: broker.directory + "-state")
        configuration.guarantee = guarantee
        configuration.transactionTimeout = .seconds(600)

        let input = Topic("input", key: .string, value: .string)
        let output = Topic("output", key: .string, value: .string)
        let topology = Topology {
            $0.stream(from: input).map { key, value in
                broker.kill()
                return (key, value)
            }.write(to: output)
        }
        try await KafkaClient.withClient(settings) { client in
            for topic in [input, output] { try await client.admin.createTopic(topic.name, partitions: 1) }
            try await client.producer.send(input.record(key: "k", value: "v"))
            if isAwayAtStart { broker.kill() }
            let application = try StreamsApplication(topology, client: client, configuration: configuration)
            let running = Task { try await application.run() }
            for await _ in outages {}
            application.finish()
            try await withTaskCancellationHandler(operation: { try await running.value }, onCancel: running.cancel)
        }
    }
}
