import MartletAdmin
import MartletClient
import MartletTesting
import Testing

/// `finish()` while the broker is away. Every other timeout is longer than the tests' time limit.
@Suite(.serialized, .timeLimit(.minutes(3)))
struct FinishingTests {
    private func run(_ body: (Fixture, TestBroker) async throws -> Void) async throws {
        let broker = try TestBroker(settings: Fixture.brokerSettings)
        defer { broker.stop() }
        var configuration = broker.clientConfiguration
        configuration.logHandler = Recorder()
        configuration.closeTimeout = .milliseconds(100)
        configuration.callTimeout = .seconds(600)
        configuration.producer.deliveryTimeout = .seconds(600)
        configuration.producer.transactionTimeout = .seconds(600)
        try await Fixture.run(configuration) { try await body($0, broker) }
    }

    @Test func aConsumersCommitEnds() async throws {
        try await run { test, broker in
            try await test.write("a")
            try await test.member { consumer in
                _ = try await consumer.take(1)
                broker.kill()
                let committing = Task { try await consumer.commit() }
                consumer.finish()
                let error = await expectError(.unavailable) { try await committing.value }
                #expect(error?.isRetriable == false)
                await expectError(.unavailable) { try await consumer.committedPositions() }
            }
        }
    }

    @Test func processingInTransactionsEnds() async throws {
        try await run { test, broker in
            try await test.write("a")
            try await test.client.withTransactionalProducer(id: test.name) { producer in
                try await test.member { consumer in
                    await expectError(.unavailable) {
                        try await producer.processRecords(from: consumer) { transaction, _ in
                            broker.kill()
                            consumer.finish()
                            try await transaction.send(test.record("copy"))
                        }
                    }
                }
            }
        }
    }

    @Test func aShareConsumersCommitEnds() async throws {
        try await FaultyProxy.run(configure: { configuration in
            configuration.closeTimeout = .milliseconds(100)
            configuration.callTimeout = .seconds(600)
            configuration.requestTimeout = .seconds(300)
            configuration.producer.deliveryTimeout = .seconds(600)
        }) { test, proxy in
            try await test.client.admin.alterSettings(of: .group(test.name), ["share.auto.offset.reset": "earliest"])
            try await test.write("a")
            try await test.client.withShareConsumer(group: test.name, topics: [test.name]) { consumer in
                let delivery = try await consumer.take(1)[0]
                proxy.interfere { _, _ in .hang }
                delivery.accept()
                consumer.finish()
                let error = await expectError(.unavailable) { try await consumer.commit() }
                #expect(error?.isInDoubt == true)
            }
        }
    }

    @Test func aClientEndsTheCallsOfItsAdmin() async throws {
        let nobody = try ReservedPort()
        var configuration = KafkaClient.Configuration(bootstrapServers: nobody.address)
        let recorder = Recorder()
        configuration.logHandler = recorder
        configuration.callTimeout = .seconds(600)
        let client = try KafkaClient(configuration)
        let listing = Task { try await client.admin.topics() }
        try await eventually { !recorder.events.value.isEmpty }
        client.finish()
        try await client.run()
        await expectError(.closed) { try await listing.value }
        extendLifetime(nobody)
    }
}
