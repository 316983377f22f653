import MartletBytes
import MartletKafkaClientCore
import MartletTestSupport
import Testing

@testable import MartletTopicRecords

@Suite struct RecordMergeTests {
    /// Logs with gaps of any size, whose times rise with the offsets.
    @Test(arguments: RecordMerge.Order.allCases) func pagesHaveEachRecordOnceByTime(order: RecordMerge.Order) {
        var random = TestSettings.generator()
        for _ in 0..<50 {
            var (rest, all) = (OffsetRanges(), [RecordMerge.Entry]())
            for time in 0..<Int64.random(in: 0...80, using: &random) {
                let partition = TopicPartition(topic: "t", partition: .random(in: 0...4, using: &random))
                let offset = rest[partition]?.upperBound ?? 7
                rest[partition] = 0..<offset + ([1, 1, 1, 2, 900].randomElement(using: &random) ?? 1)
                all.append(.init(partition: partition, offset: offset, timestamp: time, size: 10))
            }
            var expected = order == .oldest ? all : all.reversed()
            while !rest.isEmpty {
                let limit = Int.random(in: 1...20, using: &random)
                var merge = RecordMerge(rest, order, limit: limit, maximumBytes: 145)
                while case let wanted = merge.wanted, !wanted.isEmpty {
                    for entry in all where wanted[entry.partition]?.contains(entry.offset) == true { merge.add(entry) }
                    merge.choose()
                }
                #expect(merge.chosen == Array(expected.prefix(min(limit, 15))))
                (expected, rest) = (Array(expected.dropFirst(merge.chosen.count)), merge.rest)
            }
            #expect(expected.isEmpty)
        }
    }

    /// The log has a billion records, with a gap of a trillion offsets on either side.
    @Test(arguments: RecordMerge.Order.allCases) func aWideGapTakesFewRoundsAndFewRecords(order: RecordMerge.Order)
        throws
    {
        let partition = TopicPartition(topic: "t", partition: 0)
        let gap: Int64 = 1_000_000_000_000
        let records = gap..<gap + 1_000_000_000
        var merge = RecordMerge([partition: 0..<records.upperBound + gap], order, limit: 1)
        let expected = order == .oldest ? records.lowerBound : records.upperBound - 1
        var roundCount = 0
        var readCount = 0
        while let window = merge.wanted[partition] {
            for offset in window.clamped(to: records).prefix(2_000_000) {
                readCount += 1
                merge.add(.init(partition: partition, offset: offset, timestamp: offset, size: 10))
                let continues = merge.countRecord(in: partition)
                if !continues { break }
            }
            merge.choose()
            roundCount += 1
            try #require(roundCount < 200)
            try #require(readCount < 2_000_000)
        }
        #expect(merge.chosen.map(\.offset) == [expected])
    }
}
