import MartletAdmin
import MartletClient
import Testing

@Suite(.serialized, .timeLimit(.minutes(3)))
struct TransactingTests {
    @Test func aProducerThatOutlivesItsScopeTakesNoRecord() async throws {
        try await Fixture.run { test in
            let producer = try await test.client.withTransactionalProducer(id: test.name) { $0 }
            await expectError(.closed) {
                try await producer.withTransaction { transaction in
                    try await transaction.enqueue(test.record("x"))
                    Issue.record("a record was accepted that can never get a result")
                }
            }
        }
    }

    @Test func onlyWholeTransactionsAreSeen() async throws {
        try await Fixture.run { test in
            try await test.client.withTransactionalProducer(id: test.name) { producer in
                let ended = try await producer.withTransaction { transaction in
                    try await transaction.enqueue(test.record("a"))
                    await expectError(.invalidState) { try await producer.withTransaction { _ in } }
                    return transaction
                }
                await #expect(throws: Planned.self) {
                    try await producer.withTransaction { transaction in
                        try await transaction.send(test.record("aborted"))
                        try await transaction.enqueue(test.record("unsent"))
                        await expectError(.closed) { try await ended.send(test.record("late")) }
                        throw Planned()
                    }
                }
                for (bad, code) in [
                    (test.record(String(repeating: "x", count: 2 << 20)), KafkaError.Code.recordTooLarge),
                    (test.record("x", in: 9), .notFound),
                ] {
                    await expectError(code) {
                        try await producer.withTransaction { transaction in
                            try await transaction.send(test.record("half"))
                            _ = try? await transaction.send(bad)
                        }
                    }
                }
                try await producer.withTransaction { _ in }
                try await producer.withTransaction { try await $0.send(test.record("b")) }
            }
            #expect(try await test.values() == ["a", "b"])
        }
    }

    @Test func aFencedProducerStaysFenced() async throws {
        try await Fixture.run { test in
            try await test.client.withTransactionalProducer(id: test.name) { old in
                let error = await expectError(.fenced) {
                    try await old.withTransaction { transaction in
                        try await transaction.send(test.record("old"))
                        try await test.client.withTransactionalProducer(id: test.name) {
                            try await $0.withTransaction { try await $0.send(test.record("new")) }
                        }
                    }
                }
                #expect(error?.isRetriable == false && error?.isInDoubt == false)
                await expectError(.fenced) { try await old.withTransaction { _ in } }
            }
            #expect(try await test.values() == ["new"])
        }
    }

    @Test(arguments: KafkaConsumer.GroupProtocol.allCases)
    func aTransactionCommitsOnlyTheRecordsThatItNames(groupProtocol: KafkaConsumer.GroupProtocol) async throws {
        try await Fixture.run { test in
            try await test.write("a", "b", "c", "d")
            try await test.client.withTransactionalProducer(id: test.name) { producer in
                try await test.member(groupProtocol) { consumer in
                    let records = try await consumer.records.readAhead(4).reduce(into: []) { $0.append($1) }
                    func consume(_ range: Range<Int>) async throws -> [String] {
                        try await producer.withTransaction(consuming: records[range], from: consumer) { $1.map(\.text) }
                    }
                    #expect(try await consume(0..<1) == ["a"])
                    // The group shows the offset once the transaction's marker has arrived, which is after the commit.
                    try await eventually { try await test.committed() != nil }
                    #expect(try await test.committed() == 1)
                    await #expect(throws: Planned.self) {
                        try await producer.withTransaction(consuming: records[1..<2], from: consumer) { _, _ in
                            throw Planned()
                        }
                    }
                    // Going on after the abort would skip "b".
                    await expectError(.invalidState) { try await consume(2..<3) }
                    #expect(try await consume(0..<3) == ["b", "c"])
                    await expectError(.invalidArgument) {
                        let foreign = try await test.read()
                        try await producer.withTransaction(consuming: foreign, from: consumer) { _, _ in }
                    }
                }
            }
            try await eventually { try await test.committed() != 1 }
            #expect(try await test.committed() == 3)
        }
    }

    @Test func aTransactionCommitsExplicitOffsets() async throws {
        try await Fixture.run { test in
            try await test.write("a", "b")
            try await test.client.withTransactionalProducer(id: test.name) { producer in
                try await test.member { automatic in
                    await expectError(.invalidState) {
                        try await producer.withTransaction(committing: [:], for: automatic) { _ in }
                    }
                }
                try await test.member(isManual: true) { consumer in
                    _ = try await consumer.take(2)
                    try await producer.withTransaction(committing: [test[0]: .unverified(offset: 1)], for: consumer) {
                        _ in
                    }
                    #expect(try await consumer.committedPositions().mapValues(\.offset) == [test[0]: 1])
                    await expectError(.partitionsLost) {
                        try await producer.withTransaction(committing: [test[1]: .unverified(offset: 1)], for: consumer)
                        { _ in }
                    }
                }
            }
        }
    }

    @Test func oneTransactionHasTheRecordsOfManyPartitionsAndIsRepeated() async throws {
        try await Fixture.run(partitions: 64) { test in
            let target = test.name + "-copies"
            try await test.client.producer.send(contentsOf: (0..<256).map { test.record("\($0)", in: $0 % 64) })
            var sizes: [Int] = []
            try await test.client.withTransactionalProducer(id: test.name) { producer in
                try await test.member { consumer in
                    _ = try await consumer.nextChange()
                    try await eventually { (0..<64).allSatisfy { consumer.lag(of: test[$0]) == 4 } }
                    try await producer.processRecords(from: consumer) { transaction, records in
                        sizes.append(records.count)
                        try await transaction.send(
                            contentsOf: records.map { ProducerRecord(topic: target, value: $0.value) })
                        if sizes.count == 1 { throw KafkaError(.unavailable, "planned") }
                        consumer.finish()
                    }
                }
            }
            #expect(sizes == [256, 256])
            try await eventually { try await test.client.admin.describeGroup(test.name).lag == 0 }
            #expect(try await test.values(target).count == 256)
        }
    }

    /// A member takes too long, and another one gets its partitions. It may notice that before its transaction, or not.
    @Test(arguments: KafkaConsumer.GroupProtocol.allCases, [false, true])
    func aFormerMemberCommitsNothing(groupProtocol: KafkaConsumer.GroupProtocol, hasRejoined: Bool) async throws {
        try await Fixture.run(partitions: 2) { test in
            for partition in 0..<2 { try await test.write("a", in: partition) }
            try await test.member(groupProtocol, isManual: true, rebalanceTimeout: .seconds(1)) { slow in
                let old = try await slow.read(2)
                try await test.client.withTransactionalProducer(id: test.name) { producer in
                    let error = await expectError(.partitionsLost) {
                        try await producer.withTransaction(consuming: old, from: slow) { transaction, _ in
                            try await transaction.send(test.record("result"))
                            try await test.member(groupProtocol, isManual: true, rebalanceTimeout: .seconds(1)) {
                                _ = try await $0.take(2)
                            }
                            await expectError(.partitionsLost) { try await slow.commit() }
                            if hasRejoined { while try await slow.nextChange() != "assigned 2" {} }
                        }
                    }
                    #expect(error?.isRetriable == true)
                    #expect(try await producer.withTransaction(consuming: old, from: slow) { $1.count } == 0)
                    let again = try await slow.read(2)
                    #expect(try await producer.withTransaction(consuming: old + again, from: slow) { $1.count } == 2)
                }
            }
            #expect(try await test.values() == ["a", "a"])
        }
    }
}
