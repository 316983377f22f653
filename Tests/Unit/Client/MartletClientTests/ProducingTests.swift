import Foundation
import MartletAdmin
import MartletClient
import Testing

@Suite(.serialized, .timeLimit(.minutes(3)))
struct ProducingTests {
    @Test(arguments: KafkaProducer.Compression.allCases) func recordsComeBackAsTheyWere(
        compression: KafkaProducer.Compression
    ) async throws {
        try await Fixture.run(partitions: 5) { test in
            var configuration = KafkaProducer.Configuration()
            configuration.compression = compression
            let time = Date(timeIntervalSince1970: Date().timeIntervalSince1970.rounded(.down) - 0.25)
            let headers = [Header("a", "1"), Header("a", nil), Header("", [])]
            let written = [
                ProducerRecord(
                    topic: test.name, key: "abc", value: String(repeating: "v", count: 200_000), headers: headers,
                    timestamp: time),
                ProducerRecord(topic: test.name, key: [], value: nil, headers: headers, partition: 2),
                ProducerRecord(topic: test.name, value: [], partition: 2),
            ]
            let places = try await test.client.withProducer(configuration: configuration) {
                try await $0.send(contentsOf: written)
            }
            #expect(places.map(\.partition) == [2, 2, 2] && places.map(\.offset) == [0, 1, 2])
            let read = try await test.read()
            #expect(read.map(\.key) == written.map(\.key) && read.map(\.value) == written.map(\.value))
            #expect(read.map(\.headers) == written.map(\.headers))
            #expect(read.map(\.timestamp) == places.map(\.timestamp) && read[0].timestamp == time)
        }
    }

    @Test func anAddedPartitionTakesRecordsAtOnce() async throws {
        try await Fixture.run { test in
            try await test.client.withProducer { producer in
                try await producer.send(test.record("a"))
                try await test.client.admin.increasePartitions(of: test.name, to: 2)
                try await producer.send(test.record("b", in: 1))
            }
        }
    }

    @Test func tasksKeepTheirOrderThroughASmallBuffer() async throws {
        try await Fixture.run(partitions: 3) { test in
            var configuration = KafkaProducer.Configuration()
            configuration.bufferBytes = 2_000
            try await test.client.withProducer(configuration: configuration) { producer in
                try await withThrowingDiscardingTaskGroup { group in
                    for key in 0..<8 {
                        group.addTask {
                            for number in 0..<300 {
                                let record = ProducerRecord(topic: test.name, key: "\(key)", value: "\(number)")
                                if number % 50 == key {
                                    try await producer.send(record)
                                } else {
                                    try await producer.enqueue(record)
                                }
                            }
                        }
                    }
                }
            }
            let byKey = Dictionary(grouping: try await test.read(), by: \.key)
            #expect(byKey.count == 8 && byKey.values.allSatisfy { $0.map(\.text) == (0..<300).map(String.init) })
        }
    }

    @Test func aLoneSendAndAFlushDoNotLinger() async throws {
        try await Fixture.run { test in
            var configuration = KafkaProducer.Configuration()
            (configuration.linger, configuration.deliveryTimeout) = (.seconds(3_600), .seconds(7_200))
            try await test.client.withProducer(configuration: configuration) { producer in
                try await producer.send(test.record("a"))
                try await producer.enqueue(test.record("b"))
                #expect(try await test.values() == ["a"])
                try await producer.flush()
                #expect(try await test.values() == ["a", "b"])
            }
        }
    }

    @Test func aBadRecordFailsAlone() async throws {
        try await Fixture.run { test in
            let small = test.name + "-small"
            try await test.client.admin.createTopic(small, settings: ["max.message.bytes": "1000"])
            try await test.client.withProducer { producer in
                let large = await expectError(.recordTooLarge) {
                    try await producer.send(test.record(String(repeating: "x", count: 2 << 20)))
                }
                #expect(large?.isRetriable == false && large?.isInDoubt == false)
                await expectError(.notFound) { try await producer.send(test.record("x", in: -1)) }
                for topic in ["", "a b", String(repeating: "x", count: 40_000)] {
                    await expectError(.invalidArgument) {
                        try await producer.send(ProducerRecord(topic: topic, value: "x"))
                    }
                }
                await expectError(.invalidArgument) {
                    try await producer.send(
                        ProducerRecord(topic: small, value: "x", timestamp: Date(timeIntervalSince1970: .nan)))
                }
                let records = ["a", String(repeating: "x", count: 2_000), "b"].map {
                    ProducerRecord(topic: small, value: $0)
                }
                let refused = await expectError(.recordTooLarge) { try await producer.send(contentsOf: records) }
                #expect(refused?.brokerError == "MESSAGE_TOO_LARGE" && refused?.isInDoubt == true)
            }
            #expect(try await test.values(small) == ["a", "b"])
        }
    }

    @Test func theLossOfAnEnqueuedRecordIsReportedAndStopsNothingElse() async throws {
        try await Fixture.run { test in
            let small = test.name + "-small"
            try await test.client.admin.createTopic(small, settings: ["max.message.bytes": "1000"])
            let large = ProducerRecord(topic: small, value: String(repeating: "x", count: 2_000))
            // This loss has no flush, so the end of the scope throws it.
            await expectError(.recordTooLarge) {
                try await test.client.withProducer { producer in
                    try await producer.enqueue(test.record("a"))
                    try await producer.flush()
                    try await producer.enqueue(large)
                    try await producer.send(ProducerRecord(topic: small, value: "b"))
                }
            }
            try await test.client.withTransactionalProducer(id: test.name) { producer in
                await expectError(.recordTooLarge) {
                    try await producer.withTransaction { transaction in
                        try await transaction.enqueue(test.record("aborted"))
                        try await transaction.enqueue(large)
                        try? await transaction.flush()
                    }
                }
            }
            #expect(try await test.values() + test.values(small) == ["a", "b"])
        }
    }

    @Test func theFlushOfAnotherTaskDoesNotHideALoss() async throws {
        try await Fixture.run { test in
            await expectError(.notFound) {
                try await test.client.withProducer { producer in
                    try await producer.enqueue(test.record("lost", in: 9))
                    let other = Task {
                        try await producer.enqueue(test.record("a"))
                        try await producer.flush()
                    }
                    let error = await expectError(.notFound) { try await other.value }
                    #expect(error?.isInDoubt == true && error?.isRetriable == false)
                    await expectError(.notFound) { try await producer.flush() }
                    try await producer.enqueue(test.record("b"))
                    try await producer.send(contentsOf: [test.record("c")])
                    try await producer.send(test.record("d"))
                }
            }
            let values = try await test.values()
            #expect(values == ["a", "b", "c", "d"])
        }
    }

    @Test func theNextTransactionDoesNotHideALoss() async throws {
        try await Fixture.run { test in
            try await test.client.withTransactionalProducer(id: test.name) { producer in
                var aborted: KafkaProducer?
                await expectError(.notFound) {
                    try await producer.withTransaction { transaction in
                        aborted = transaction
                        try await transaction.enqueue(test.record("lost", in: 9))
                    }
                }
                try await producer.withTransaction { try await $0.enqueue(test.record("a")) }
                await expectError(.closed) { try await aborted?.flush() }
            }
            #expect(try await test.values() == ["a"])
        }
    }

    @Test func aPartitionerAndInjectedHeadersApplyToEachRecord() async throws {
        try await Fixture.run(partitions: 3) { test in
            var configuration = KafkaProducer.Configuration()
            configuration.partitioner = .custom { key, _ in key.count }
            configuration.injectHeaders = { $0[text: "traceparent"] = Self.trace }
            try await test.client.withProducer(configuration: configuration) { producer in
                let record = ProducerRecord(
                    topic: test.name, key: "ab", value: "a", headers: [Header("traceparent", "old")])
                try await Self.$trace.withValue("new") { _ = try await producer.send(record) }
                await expectError(.notFound) {
                    try await producer.send(ProducerRecord(topic: test.name, key: "abc", value: ""))
                }
            }
            let read = try await test.read()
            #expect(read.map(\.partition) == [2] && read.map(\.headers) == [[Header("traceparent", "new")]])
        }
    }

    @TaskLocal private static var trace: String?

    @Test func whatOutlivesItsScopeIsClosed() async throws {
        try await Fixture.run { test in
            let (client, producer, consumer) = try await KafkaClient.withClient(test.client.configuration) {
                ($0, try await $0.withProducer { $0 }, try await $0.withConsumer(.topics([test.name])) { $0 })
            }
            await expectError(.closed) { try await producer.send(test.record("x")) }
            await expectError(.closed) { try await producer.flush() }
            await expectError(.closed) { try await consumer.take(1) }
            await expectError(.closed) { try await client.admin.topics() }
            await expectError(.closed) { try await client.withProducer { _ in } }
        }
    }
}
