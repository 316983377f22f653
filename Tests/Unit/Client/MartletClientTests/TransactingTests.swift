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

    @Test func anAbortBringsBackWhatWasHandedOutBeforeASeek() async throws {
        try await Fixture.run { test in
            try await test.write("a", "b", "c")
            try await test.client.withTransactionalProducer(id: test.name) { producer in
                try await test.member(isManual: true) { consumer in
                    _ = try await consumer.take(1)
                    try await consumer.seek(test[0], to: .offset(2))
                    try? await producer.withTransaction(consuming: consumer) { _ in throw Planned() }
                    #expect(try await consumer.take(1) == ["a"])
                }
            }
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

    @Test(arguments: KafkaConsumer.GroupProtocol.allCases) func anAbortRewindsTheConsumer(
        groupProtocol: KafkaConsumer.GroupProtocol
    ) async throws {
        try await Fixture.run { test in
            try await test.write("a", "b", "c")
            try await test.client.withTransactionalProducer(id: test.name) { producer in
                try await test.member(groupProtocol, isManual: true) { consumer in
                    _ = try await consumer.take(1)
                    try await producer.withTransaction(consuming: consumer) { _ in }
                    #expect(try await consumer.take(2) == ["b", "c"])
                    await #expect(throws: Planned.self) {
                        try await producer.withTransaction(consuming: consumer) { _ in throw Planned() }
                    }
                    #expect(try await consumer.take(2) == ["b", "c"])
                }
                #expect(try await test.committed() == 1)
                try await test.member(groupProtocol) { automatic in
                    await expectError(.invalidState) {
                        try await producer.withTransaction(consuming: automatic) { _ in }
                    }
                }
            }
        }
    }

    /// A member takes too long, and another one gets its partitions. It may notice that before its transaction, or not.
    @Test(arguments: KafkaConsumer.GroupProtocol.allCases, [false, true])
    func aFormerMemberCommitsNothing(groupProtocol: KafkaConsumer.GroupProtocol, hasRejoined: Bool) async throws {
        try await Fixture.run(partitions: 2) { test in
            for partition in 0..<2 { try await test.write("a", in: partition) }
            try await test.member(groupProtocol, isManual: true, rebalanceTimeout: .seconds(1)) { slow in
                _ = try await slow.take(2)
                try await test.member(groupProtocol, isManual: true, rebalanceTimeout: .seconds(1)) {
                    _ = try await $0.take(2)
                }
                await expectError(.partitionsLost) { try await slow.commit() }
                if hasRejoined { while try await slow.nextChange() != "assigned 2" {} }
                try await test.client.withTransactionalProducer(id: test.name) { producer in
                    let error = await expectError(.partitionsLost) {
                        try await producer.withTransaction(consuming: slow) { try await $0.send(test.record("result")) }
                    }
                    #expect(error?.isRetriable == true)
                    #expect(try await slow.take(2) == ["a", "a"])
                    try await producer.withTransaction(consuming: slow) { _ in }
                }
            }
            #expect(try await test.values() == ["a", "a"])
        }
    }
}
