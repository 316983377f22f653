import MartletBytes
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletRecords
import MartletRuntime
import MartletScriptedLinks
import Testing

@testable import MartletKafkaClientCore

/// Records that cannot be written, and what becomes of the others.
struct ProducerLossTests {
    private static let partitionCount: Int32 = 3

    /// Sends the numbers below `count`, and waits until all of them are reported.
    private func send(
        _ count: Int, to producer: Producer, _ test: TestClient, partition: (Int) -> Int32 = { _ in 0 }
    ) -> [Result<RecordMetadata, ClientError>] {
        var results: [Result<RecordMetadata, ClientError>?] = Array(repeating: nil, count: count)
        for number in 0..<count {
            let record = ProducerRecord(topic: "t", partition: partition(number), value: "\(number)".bytes)
            producer.send(record) {
                #expect(results[number] == nil, "a record is reported once")
                results[number] = $0
            }
            if number % 7 == 0 { test.loop.run(limit: .milliseconds(1)) }
        }
        var isDone = false
        producer.flush { isDone = true }
        #expect(test.loop.run(limit: .seconds(100_000)) { isDone })
        return results.compactMap { $0 }
    }

    private func written(_ test: TestClient) -> [[Int]] {
        (0..<ProducerLossTests.partitionCount).map { index in
            test.broker.values(TopicPartition(topic: "t", partition: index)).compactMap(Int.init)
        }
    }

    /// Whatever happens to requests and responses: all in front of the first lost record is written once and in order, and
    /// behind it nothing in its partition, and nothing that was not reported.
    @Test(arguments: 1...200)
    func theOutputEndsAtTheFirstLoss(seed: UInt64) throws {
        let test = TestClient(seed: seed)
        test.broker.createTopic("t", partitions: ProducerLossTests.partitionCount)
        var generator = SeededGenerator(seed: seed)
        let count = 300
        let bad = (0..<2).map { _ in Int.random(in: 0..<count, using: &generator) }
        let places = (0..<count).map { _ in Int32.random(in: 0..<ProducerLossTests.partitionCount, using: &generator) }
        let code = [ErrorCode.messageTooLarge, .invalidRecord, .invalidTimestamp].randomElement(using: &generator)
        test.broker.refusal = { _, values in values.contains { bad.contains(Int($0) ?? -1) } ? code : nil }
        var faults = Int.random(in: 0...20, using: &generator)
        test.broker.fault = { key in
            guard key == .produce, faults > 0, Int.random(in: 0..<3, using: &generator) == 0 else { return nil }
            faults -= 1
            return [.dropBefore, .dropAfter, .error(.notEnoughReplicas), .silence].randomElement(using: &generator)
        }
        let producer = test.producer {
            $0.stopsAtFirstLoss = true
            $0.batchSize = 400
            $0.linger = .milliseconds(1)
            $0.compression = Compression.allCases.randomElement(using: &generator) ?? .none
            $0.deliveryTimeout = .seconds(100_000)
        }
        let results = send(count, to: producer, test) { places[$0] }
        #expect(results.count == count)
        let first = try #require(bad.min())
        let written = written(test)
        for partition in written.indices {
            let numbers = written[partition]
            let expected = (0..<first).filter { places[$0] == partition }
            #expect(Array(numbers.prefix(expected.count)) == expected)
            let behind = numbers.dropFirst(expected.count)
            #expect(behind.isEmpty || places[first] != partition)
            #expect(behind.allSatisfy { $0 > first } && behind.elementsEqual(behind.sorted()))
        }
        let all = Set(written.joined())
        for (number, result) in results.enumerated() {
            switch result {
            case .success: #expect(all.contains(number))
            case .failure(let error):
                #expect(number >= first && (error.isInDoubt || !all.contains(number)), "\(number): \(error)")
                #expect(number != first || error.code == code.map { .broker($0) })
            }
        }
    }

    @Test func aBatchThatIsTooLargeIsSentInParts() {
        let test = TestClient()
        test.broker.createTopic("t")
        test.broker.refusal = { _, values in values.count > 10 || values.contains("33") ? .messageTooLarge : nil }
        let producer = test.producer { $0.compression = .gzip }
        let results = send(100, to: producer, test)
        #expect(written(test)[0] == (0..<100).filter { $0 != 33 })
        for (number, result) in results.enumerated() {
            switch result {
            case .success(let metadata): #expect(metadata.offset == Int64(number < 33 ? number : number - 1))
            case .failure(let error): #expect(number == 33 && error.code == .broker(.messageTooLarge))
            }
        }
        #expect(producer.outstandingRecords == 0 && producer.bufferedBytes == 0)
    }

    /// Behind a batch that the broker refuses it finds the next ones out of order, which says nothing of what is wrong.
    @Test func theReasonIsThatOfTheFirstBatch() {
        let test = TestClient()
        test.broker.createTopic("t")
        let producer = test.producer {
            $0.stopsAtFirstLoss = true
            $0.batchSize = 100
            $0.deliveryTimeout = .seconds(10)
        }
        var told: [ClientError.Code] = []
        producer.onRetry = { told.append($1.code) }
        #expect(send(1, to: producer, test).count == 1)
        test.broker.refusal = { _, values in values.contains("0") ? .kafkaStorageError : nil }
        let results = send(50, to: producer, test)
        #expect(told.count > 3 && told.allSatisfy { $0 == .broker(.kafkaStorageError) })
        guard case .failure(let error)? = results.first else { return #expect(Bool(false), "the first is written") }
        #expect(error.code == .broker(.kafkaStorageError) && !error.isInDoubt)
        #expect(written(test)[0] == [0])
    }

    @Test func whatWasSentWithoutAResponseIsInDoubt() {
        let test = TestClient()
        test.broker.createTopic("t")
        let producer = test.producer {
            $0.stopsAtFirstLoss = true
            $0.batchSize = 100
            $0.deliveryTimeout = .seconds(10)
        }
        #expect(send(1, to: producer, test).count == 1)
        test.broker.fault = { key in
            guard key == .produce else { return nil }
            test.broker.isUp = false
            return .dropAfter
        }
        let results = send(50, to: producer, test)
        let inDoubt = results.filter { if case .failure(let error) = $0 { error.isInDoubt } else { false } }.count
        // The broker has one batch of them, and others were on their way when the connection broke.
        #expect(inDoubt > 0 && inDoubt < 50 && inDoubt >= written(test)[0].count - 1)
        guard case .failure(let last)? = results.last else { return #expect(Bool(false), "the last is written") }
        #expect(last.code == .abandoned && !last.isInDoubt)
    }

    @Test func aTopicThatWasDeletedIsNotCreatedAgain() {
        let test = TestClient()
        test.broker.createsTopics = true
        let producer = test.producer {
            $0.stopsAtFirstLoss = true
            $0.deliveryTimeout = .seconds(10)
        }
        #expect(send(3, to: producer, test).count == 3)
        #expect(written(test)[0] == [0, 1, 2])
        test.broker.logs = [:]
        guard case .failure(let error)? = send(3, to: producer, test).first else {
            return #expect(Bool(false), "the first record is written")
        }
        #expect(error.code == .broker(.unknownTopicOrPartition) && test.broker.logs.isEmpty)
    }

    @Test func nothingIsTakenBehindALoss() {
        let test = TestClient()
        test.broker.createTopic("t")
        let producer = test.producer {
            $0.stopsAtFirstLoss = true
            $0.maximumRequestSize = 1_000
        }
        var codes: [ClientError.Code?] = []
        for size in [10, 2_000, 10] {
            let place = codes.count
            codes.append(nil)
            producer.send(ProducerRecord(topic: "t", value: Array(repeating: 49, count: size))) { result in
                if case .failure(let error) = result { codes[place] = error.code }
            }
        }
        var isDone = false
        producer.flush { isDone = true }
        #expect(test.loop.run { isDone })
        #expect(codes == [nil, .recordTooLarge, .abandoned])
        #expect(written(test)[0].count == 1)
    }
}
