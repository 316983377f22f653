import MartletBytes
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletRecords
import MartletShareDelivery
import MartletTestSupport
import Testing

struct DeadLettersTests {
    /// The letter of a rejected record at offset 0.
    private func firstLetter() throws -> DeadLetters {
        let rules = ShareRules()
        var records = InFlightRecords(startingAt: 0)
        let contenders = ShareContenders<Int>()
        var acquisition = contenders.beginAcquisition(
            by: "a", demand: .init(maxRecords: 1, batchSize: 0, splitsBatches: false), of: records, below: 1, now: 0,
            rules: rules)
        records.acquire(0..<1, into: &acquisition, now: 0, rules: rules)
        let runs = try AcknowledgementRun.runs(
            of: [.init(first: 0, last: 0, types: [AcknowledgeType.reject.rawValue])], mayRenew: false,
            isSessionless: false)
        try records.acknowledge(runs, by: "a", now: 0, rules: rules)
        let source = TopicPartition(topic: String(repeating: "t", count: 249), partition: .max)
        return try #require(
            DeadLetters(records, group: "workers", source: source, topicID: .zero, originTimestamp: .max))
    }

    private func original(valueBytes: Int = 1) -> [UInt8] {
        var builder = BatchBuilder()
        _ = builder.append(timestamp: 1, key: nil, value: [UInt8](repeating: 0, count: valueBytes), headers: [])
        return builder.finish().all.bytes
    }

    private func letterSize(valueBytes: Int, limits: DeadLetters.Limits) throws -> Int {
        let log = original(valueBytes: valueBytes)
        return try firstLetter().batch(from: log, below: 1, isCompacted: false, limits: limits, timestamp: 2).bytes
            .count
    }

    private func letters(from log: [UInt8], isCompacted: Bool) throws -> DeadLetters.Batch {
        let limits = DeadLetters.Limits(
            copiesRecords: true, maxMessageBytes: .max, segmentBytes: .max, requestBytes: .max)
        return try firstLetter().batch(from: log, below: 2, isCompacted: isCompacted, limits: limits, timestamp: 2)
    }

    @Test func aMissingRecordGetsALetterUnlessItsLogIsCompacted() throws {
        let lastByteOfBaseOffset = 7
        var log = original()
        log[lastByteOfBaseOffset] = 1
        #expect(try letters(from: log, isCompacted: false).offsets == [0])
        #expect(try letters(from: log, isCompacted: true).compactedOffsets == [0])
    }

    @Test func aRecordInAMalformedBatchWithGapsGetsALetter() throws {
        let lastByteOfLastOffsetDelta = 26
        let lengthOfFirstRecord = 61
        var log = original()
        log[lastByteOfLastOffsetDelta] = 1
        log[lengthOfFirstRecord] = 126
        #expect(try letters(from: log, isCompacted: true).offsets == [0])
    }

    @Test func theReasonsOfWorkersOutlastARestart() throws {
        let rules = ShareRules()
        var records = InFlightRecords(startingAt: 0)
        var acquisition = ShareContenders<Int>().beginAcquisition(
            by: "a", demand: .init(maxRecords: 3, batchSize: 0, splitsBatches: false), of: records, below: 3, now: 0,
            rules: rules)
        records.acquire(0..<3, into: &acquisition, now: 0, rules: rules)
        let reasons = ["no such user", nil, String(repeating: "한", count: 1_000)]
        let batches = zip(Int64(0)..., reasons).map { offset, reason in
            AcknowledgementRun.Batch(
                first: offset, last: offset, types: [AcknowledgeType.reject.rawValue], failureReason: reason)
        }
        let runs = try AcknowledgementRun.runs(of: batches, mayRenew: false, isSessionless: false)
        try records.acknowledge(runs, by: "a", now: 0, rules: rules)

        var stored = SharePartitionValue()
        records.store(in: &stored, now: 0, wall: 0)
        try InFlightRecords(stored, now: 0, wall: 0).store(in: &stored, now: 0, wall: 0)
        #expect(stored.failures.map(\.firstOffset) == [0, 2])
        #expect(stored.failures.map(\.reason) == ["no such user", String(repeating: "한", count: 85)])
    }

    @Test(arguments: [(4_000, Int.max), (Int.max, 8_000)])
    func aCopyIsLeftOutIfTheLetterWouldBeRefused(segmentBytes: Int, requestBytes: Int) throws {
        let limits = DeadLetters.Limits(
            copiesRecords: true, maxMessageBytes: 100, segmentBytes: segmentBytes, requestBytes: requestBytes)
        #expect(try letterSize(valueBytes: 3_000, limits: limits) > 3_000)
        for valueBytes in stride(from: 3_000, to: 4_100, by: 7) {
            #expect(try letterSize(valueBytes: valueBytes, limits: limits) <= 4_000)
        }
    }
}
