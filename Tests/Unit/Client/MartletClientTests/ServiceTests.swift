import MartletClient
import Testing

@Suite(.serialized, .timeLimit(.minutes(3)))
struct ServiceTests {
    @Test(arguments: [false, true]) func runEndsAfterTheLastRecordsAreWritten(isCancelled: Bool) async throws {
        try await Fixture.run { test in
            var configuration = test.client.configuration
            configuration.producer.linger = .seconds(60)
            let client = try KafkaClient(configuration)
            try await client.producer.enqueue(test.record("a"))
            let running = Task { try await client.run() }
            if isCancelled {
                running.cancel()
                await #expect(throws: CancellationError.self) { try await running.value }
            } else {
                client.finish()
                try await running.value
            }
            #expect(try await test.values() == ["a"])
            await expectError(.closed) { try await client.producer.send(test.record("b")) }
            await expectError(.invalidState) { try await client.run() }
        }
    }

    @Test func eventsAndMeasurementsReachTheirHandlers() async throws {
        let recorder = Recorder()
        let configure = { (configuration: inout KafkaClient.Configuration) in
            configuration.logHandler = recorder
            configuration.metricsHandler = recorder
        }
        try await FaultyProxy.run(configure: configure) { test, _ in
            try await test.write("a", "b")
            await expectError(.notFound) {
                try await test.client.withProducer { try await $0.enqueue(test.record("lost", in: 9)) }
            }
            try await test.client.withTransactionalProducer(id: test.name) { try await $0.withTransaction { _ in } }
            try await test.member { consumer in
                _ = try await consumer.take(2)
                try await eventually { recorder.values.value["kafka_consumer_lag \(test.name) 0"] == 0 }
            }
            let expected: [String: Double] = [
                "kafka_producer_records_total \(test.name)": 2, "kafka_producer_failed_records_total \(test.name)": 1,
                "kafka_producer_transaction_duration committed": 1, "kafka_consumer_records_total \(test.name)": 2,
                "kafka_consumer_rebalances_total \(test.name) assigned": 1, "kafka_consumer_lag \(test.name) 0": 0,
            ]
            #expect(recorder.values.value == expected)
            let events = recorder.events.value
            try #require(events.map(\.level) == [.error, .info], "the events were \(events)")
            #expect(events[1].metadata["partitions"] == "\(test[0])")
        }
    }
}
