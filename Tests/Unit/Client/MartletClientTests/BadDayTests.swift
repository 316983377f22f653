import Foundation
import MartletAdmin
import MartletBytes
import MartletClient
import MartletKafkaProtocol
import MartletTestSupport
import MartletTesting
import Testing

@Suite(.serialized, .timeLimit(.minutes(5)))
struct BadDayTests {
    /// For tests that cancel calls which get no response. Each scope would wait for the default of 5 s before it ends.
    /// Other tests keep the default, because this limit can end the last commit of a healthy consumer.
    private static let shortCloseTimeout = Duration.milliseconds(100)

    @Test(arguments: [
        ApiKey.produce, .initProducerId, .fetch, .joinGroup, .syncGroup, .consumerGroupHeartbeat, .offsetFetch,
        .txnOffsetCommit, .endTxn,
    ])
    func aLostResponseChangesNothing(key: ApiKey) async throws {
        try await FaultyProxy.run(configure: { $0.consumer.sessionTimeout = .seconds(key == .joinGroup ? 3 : 45) }) {
            test, proxy in
            let wasLost = Locked(false)
            proxy.once(key, .disconnect) { wasLost.change { $0 = true } }
            try await Self.copyOneRecord(test, key == .consumerGroupHeartbeat ? .consumer : .classic)
            #expect(try await test.values() == ["a", "copy of a"] && wasLost.value)
            #expect(try await test.committed() == 1)
        }
    }

    @Test func anAcknowledgementAfterAKillFailsAndItsRecordComesAgain() async throws {
        try await FaultyProxy.run { test, proxy in
            try await test.client.admin.alterSettings(of: .group(test.name), ["share.auto.offset.reset": "earliest"])
            try await test.write("a", "b")
            try await test.client.withShareConsumer(group: test.name, topics: [test.name]) { consumer in
                let deliveries = try await consumer.take(2)
                deliveries[0].accept()
                try await consumer.commit()
                proxy.broker.kill()
                try proxy.broker.start()
                deliveries[1].accept()
                await expectError(.lockLost) { try await consumer.commit() }
                let again = try await consumer.take(1)[0].record
                #expect(again.withUnsafeValue { $0.map(Array.init) } == Array("b".utf8))
            }
        }
    }

    @Test func aConsumerGoesBackToWhereTheLogWasTruncated() async throws {
        let broker = try TestBroker()
        defer { broker.stop() }
        let backup = broker.directory + "-backup"
        try await Fixture.run(broker.clientConfiguration) { test in
            try await test.write("kept")
            broker.stop(keepingData: true)
            try FileManager.default.copyItem(atPath: broker.directory, toPath: backup)
            try broker.start()
            try await test.write("lost", "lost")
            try await test.client.withConsumer(.topics([test.name])) { consumer in
                _ = try await consumer.take(3)
                try await consumer.pause([test[0]])
                broker.stop(keepingData: true)
                try FileManager.default.removeItem(atPath: broker.directory)
                try FileManager.default.moveItem(atPath: backup, toPath: broker.directory)
                // The second start begins an epoch after that of the lost records, as an unclean election does.
                try broker.start()
                broker.stop(keepingData: true)
                try broker.start()
                try await test.write("x", "y", "z")
                try await consumer.resume([test[0]])
                #expect(try await consumer.nextChange() == "reset 3")
                #expect(try await consumer.take(3) == ["x", "y", "z"])
            }
        }
    }

    @Test func recordsThatWereReadAheadOfARestoredLogAreNeitherHandedOutNorCommitted() async throws {
        let broker = try TestBroker(settings: Fixture.brokerSettings)
        defer { broker.stop() }
        let backup = broker.directory + "-backup"
        try await Fixture.run(broker.clientConfiguration) { test in
            broker.stop(keepingData: true)
            try FileManager.default.copyItem(atPath: broker.directory, toPath: backup)
            try broker.start()
            try await test.write("old", "old", "old")
            try await test.client.withConsumer(.topics([test.name])) { consumer in
                _ = try await consumer.take(1)
                broker.stop(keepingData: true)
                try FileManager.default.removeItem(atPath: broker.directory)
                try FileManager.default.moveItem(atPath: backup, toPath: broker.directory)
                try broker.start()
                try await eventually { consumer.position(of: test[0])?.offset == 0 }
                try await test.write("new")
                #expect(try await consumer.take(1) == ["new"])
            }
        }
    }

    @Test func aReaderWithItsOwnBufferCommitsNoOffsetBeyondItsPosition() async throws {
        try await FaultyProxy.run { test, _ in
            try await test.write("a", "b")
            try await test.member(isManual: true) { consumer in
                let positions = try await consumer.read(2).map(\.nextPosition)
                try await consumer.seek(test[0], to: .offset(1))
                await expectError(.transactionAborted) { try await consumer.commit([test[0]: positions[1]]) }
                try await test.client.withTransactionalProducer(id: test.name) { producer in
                    await expectError(.transactionAborted) {
                        try await producer.withTransaction(committing: [test[0]: positions[1]], for: consumer) { _ in }
                    }
                    try await producer.withTransaction(committing: [test[0]: positions[0]], for: consumer) { _ in }
                }
            }
            #expect(try await test.committed() == 1)
        }
    }

    @Test func readingUntilTheEndFailsIfTheLogHasLostThatEnd() async throws {
        let broker = try TestBroker(settings: Fixture.brokerSettings)
        defer { broker.stop() }
        let backup = broker.directory + "-backup"
        var configuration = broker.clientConfiguration
        configuration.consumer.fetchBytes = 1
        configuration.consumer.partitionFetchBytes = 1
        try await Fixture.run(configuration) { test in
            for _ in 0..<10 { try await test.write("kept") }
            broker.stop(keepingData: true)
            try FileManager.default.copyItem(atPath: broker.directory, toPath: backup)
            try broker.start()
            try await test.write("lost")
            try await test.client.withConsumer(.topics([test.name], untilEnd: true)) { consumer in
                broker.stop(keepingData: true)
                try FileManager.default.removeItem(atPath: broker.directory)
                try FileManager.default.moveItem(atPath: backup, toPath: broker.directory)
                try broker.start()
                await expectError(.offsetOutOfRange) { for try await _ in consumer.records {} }
            }
        }
    }

    @Test func anIdlePartitionIsReportedAgainAfterItsResponseWasDropped() async throws {
        try await FaultyProxy.run(partitions: 12) { test, proxy in
            let all = (0..<12).map { test[$0] }
            let (fetches, reporter) = AsyncStream<Void>.makeStream()
            let gate = DispatchSemaphore(value: 0)
            proxy.interfere { key, frame in
                guard key == .fetch else { return .send(frame) }
                reporter.finish()
                gate.wait()
                gate.signal()
                return .send(frame)
            }
            try await test.member { consumer in
                for await _ in fetches {}
                try await consumer.pause(all)
                gate.signal()
                // Nothing shows that the response was dropped. If it comes later than this, the test proves less.
                try await Task.sleep(for: .milliseconds(200))
                try await consumer.resume(all)
                try await eventually { all.allSatisfy { consumer.lag(of: $0) == 0 } }
            }
        }
    }

    @Test func readingUntilTheEndDoesNotStartThere() async throws {
        try await FaultyProxy.run(configure: { $0.consumer.start = .latest }) { test, _ in
            try await test.client.withProducer {
                try await $0.send(ProducerRecord(topic: test.name, key: "gone", value: nil))
            }
            try await test.client.withConsumer(.topics([test.name], untilEnd: true)) { consumer in
                let values = try await consumer.records.reduce(into: []) { $0.append($1.value) }
                #expect(values == [nil])
            }
        }
    }

    @Test func aBrokerThatHangsIsAskedAgain() async throws {
        try await FaultyProxy.run(configure: { $0.requestTimeout = .seconds(2) }) { test, proxy in
            proxy.once(.produce, .hang)
            try await test.write("a")
            #expect(try await test.values() == ["a"])
        }
    }

    @Test(arguments: KafkaConsumer.GroupProtocol.allCases) func everythingGoesOnAfterAKill(
        groupProtocol: KafkaConsumer.GroupProtocol
    ) async throws {
        try await FaultyProxy.run { test, proxy in
            try await test.member(groupProtocol) { consumer in
                try await test.client.withProducer { producer in
                    try await producer.send(test.record("a"))
                    _ = try await consumer.take(1)
                    proxy.broker.kill()
                    try await producer.enqueue(test.record("b"))
                    for _ in 0..<2 { try proxy.broker.start() }
                    #expect(try await consumer.take(1) == ["b"])
                    try await consumer.commit()
                }
            }
        }
    }

    @Test func withoutABrokerCallsEnd() async throws {
        try await FaultyProxy.run(configure: { $0.producer.deliveryTimeout = .milliseconds(300) }) { test, proxy in
            proxy.broker.kill()
            let error = await expectError(.unavailable) {
                try await test.client.withProducer { try await $0.send(test.record("a")) }
            }
            #expect(error?.isRetriable == true && error?.isInDoubt == false)
            var configuration = proxy.broker.clientConfiguration
            configuration.callTimeout = .milliseconds(300)
            await expectError(.unavailable) { try await KafkaClient.withClient(configuration) { _ in } }
        }
    }

    @Test func aCancelledSendIsWrittenOnlyOnceItIsBuffered() async throws {
        let configure = { (configuration: inout KafkaClient.Configuration) in
            configuration.producer.bufferBytes = 1
            configuration.closeTimeout = Self.shortCloseTimeout
        }
        try await FaultyProxy.run(configure: configure) { test, proxy in
            let closing = await proxy.cancel(during: .produce) {
                try await test.client.withProducer { producer in
                    await withDiscardingTaskGroup { group in
                        for _ in 0..<3 {
                            group.addTask {
                                await #expect(throws: CancellationError.self) {
                                    try await producer.send(test.record("a"))
                                }
                            }
                        }
                    }
                }
            }
            #expect((closing as? KafkaError)?.isInDoubt == true)
            let values = try await test.values()
            #expect(values == ["a"])
        }
    }

    @Test func aFetchSessionShrinksRequestsAndOutlastsAKill() async throws {
        try await FaultyProxy.run(partitions: 40) { test, proxy in
            try await test.client.withConsumer(.topics([test.name])) { consumer in
                for value in ["a", "b"] {
                    try await test.write(value, in: 7)
                    #expect(try await consumer.take(1) == [value])
                    try await eventually { proxy.requests.value.last { $0.key == .fetch }?.size ?? .max < 100 }
                    proxy.broker.kill()
                    try proxy.broker.start()
                }
                try await consumer.pause([test[7]])
                try await test.write("c", in: 7)
                try await test.write("other", in: 8)
                #expect(try await consumer.take(1) == ["other"])
                try await consumer.resume([test[7]])
                #expect(try await consumer.take(1) == ["c"])
                try await consumer.seek(test[9], to: .earliest)
                try await eventually { consumer.lag(of: test[9]) == 0 }
            }
            #expect(proxy.requests.value.contains { $0.key == .fetch && $0.size > 1_000 })
        }
    }

    @Test(arguments: [
        ApiKey.initProducerId, .joinGroup, .fetch, .txnOffsetCommit, .endTxn, .offsetCommit,
    ])
    func cancellationEndsEveryCall(key: ApiKey) async throws {
        try await FaultyProxy.run(configure: { $0.closeTimeout = Self.shortCloseTimeout }) { test, proxy in
            let error = await proxy.cancel(during: key) { try await Self.copyOneRecord(test, .classic) }
            // Only a commit that cannot be finished is an error of its own.
            #expect(key == .endTxn ? (error as? KafkaError)?.isInDoubt == true : error is CancellationError)
            try await test.client.withTransactionalProducer(id: test.name) { _ in }
            #expect(try await test.values().contains("copy of a") == [.endTxn, .offsetCommit].contains(key))
        }
    }

    @Test func aCancelledTransactionIsAbortedAndTheNextOneWorks() async throws {
        try await Fixture.run { test in
            try await test.client.withTransactionalProducer(id: test.name) { producer in
                let task = Task {
                    try await producer.withTransaction { transaction in
                        try await transaction.send(test.record("aborted"))
                        withUnsafeCurrentTask { $0?.cancel() }
                    }
                }
                await #expect(throws: CancellationError.self) { try await task.value }
                try await producer.withTransaction { try await $0.send(test.record("a")) }
            }
            #expect(try await test.values() == ["a"])
        }
    }

    @Test func aResponseWithoutAHeaderDoesNotStrandItsRequest() async throws {
        try await FaultyProxy.run { test, proxy in
            proxy.once(.produce, .send([0]))
            try await test.write("a")
            #expect(try await test.values() == ["a"])
        }
    }

    /// Any outcome is right but a trap, an error of another type, or a call that cancellation does not end.
    @Test(arguments: TestSettings.cases(0..<UInt64(20), quick: 1)) func nonsenseIsSurvived(round: UInt64) async throws {
        try await FaultyProxy.run(configure: { $0.closeTimeout = Self.shortCloseTimeout }) { test, proxy in
            let generator = Locked(SeededGenerator(seed: TestSettings.seed &+ round))
            proxy.interfere { _, frame in .send(generator.change { Self.damaged(frame, &$0) }) }
            let tasks = (0..<16).map { number in
                Task {
                    while !Task.isCancelled {
                        let own = Fixture(client: test.client)
                        do {
                            try await Self.copyOneRecord(own, number % 2 == 0 ? .classic : .consumer)
                            _ = try await (own.committed(), own.values())
                        } catch { #expect(error is KafkaError || error is CancellationError) }
                    }
                }
            }
            try await Task.sleep(for: .seconds(3))
            for task in tasks { task.cancel() }
            for task in tasks { await task.value }
        }
    }

    private static func damaged(_ frame: [UInt8], _ generator: inout SeededGenerator) -> [UInt8] {
        guard generator.next() % 12 == 0 else { return frame }
        let place = Int.random(in: frame.indices, using: &generator)
        let extremes: [[UInt8]] = [
            [0], [1], [0x7F] + repeatElement(0xFF, count: 7), [0x80] + repeatElement(0, count: 7),
            [0xFF, 0xFF, 0xFF, 0xFF], [.random(in: 0...255, using: &generator)], [],
        ]
        guard let bytes = extremes.randomElement(using: &generator), !bytes.isEmpty else {
            return Array(frame[..<place])
        }
        // Another address could be that of another test.
        if frame.ranges(of: "127.0.0.1".utf8).contains(where: {
            ($0.lowerBound - 8..<$0.upperBound + 4).contains(place)
        }) {
            return frame
        }
        return Array((frame[..<place] + bytes + frame.dropFirst(place + bytes.count)).prefix(frame.count))
    }

    private static func copyOneRecord(_ test: Fixture, _ groupProtocol: KafkaConsumer.GroupProtocol) async throws {
        try await test.write("a")
        try await test.member(groupProtocol, isManual: true) { consumer in
            let records = try await consumer.read(1)
            try await test.client.withTransactionalProducer(id: test.name) { producer in
                try await producer.withTransaction(consuming: records, from: consumer) { transaction, records in
                    try await transaction.send(contentsOf: records.map { test.record("copy of \($0.text)") })
                }
            }
            try await consumer.commit()
        }
    }
}
