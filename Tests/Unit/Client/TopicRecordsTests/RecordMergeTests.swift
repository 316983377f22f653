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
}
