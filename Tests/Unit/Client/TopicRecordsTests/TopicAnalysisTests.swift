import MartletBytes
import MartletKafkaClientCore
import MartletTestSupport
import Testing

@testable import MartletTopicRecords

@Suite struct TopicAnalysisTests {
    private func analysis(ofPartitionSizes sizes: [Int64], sampleSize: Int64? = nil) -> TopicAnalysis {
        var ranges = OffsetRanges()
        for (number, size) in sizes.enumerated() {
            ranges[TopicPartition(topic: "t", partition: Int32(number))] = 10..<10 + size
        }
        let selection = RecordSelection(topic: "t", topicID: .zero, ranges: ranges, unavailable: [])
        return TopicAnalysis(of: selection, sampleSize: sampleSize)
    }

    /// Takes one step that reads all that is left. `content` gives the key and the size of each record.
    private func read(_ analysis: inout TopicAnalysis, content: (Int32, Int64) -> (key: String, size: Int)) {
        let ranges = analysis.rest.ranges
        for (partition, range) in ranges.sorted(by: { $0.key < $1.key }) {
            for offset in range {
                let (key, size) = content(partition.partition, offset)
                Array(key.utf8).withUnsafeBytes {
                    analysis.addRecord(
                        key: $0, valueSize: size, size: size, partition: partition.partition, offset: offset)
                }
            }
        }
        var rest = analysis.rest
        rest.ranges = [:]
        analysis.endStep(scanned: ranges, deleted: 0, rest: rest)
    }

    @Test func trueCountsAreWithinTheStatedBounds() {
        var random = TestSettings.generator()
        var counts: [String: Int64] = [:]
        var analysis = analysis(ofPartitionSizes: [40_000])
        read(&analysis) { _, offset in
            // The frequent keys begin only after the counters have run out.
            let isFrequent = offset > 10_000 && Int.random(in: 0..<10, using: &random) == 0
            let key = isFrequent ? "hot\(offset % 5)" : "cold\(Int.random(in: 0..<20_000, using: &random))"
            counts[key, default: 0] += 1
            return (key, 1)
        }
        let estimate = Double(analysis.distinctKeys.count)
        #expect(!analysis.distinctKeys.isExact)
        #expect(abs(estimate / Double(counts.count) - 1) < 0.1)
        #expect(analysis.frequentKeys.top.count == 5)
        for counter in analysis.frequentKeys.top {
            let count = counts.removeValue(forKey: counter.text ?? "") ?? 0
            #expect((counter.count...counter.maximumCount).contains(count))
        }
        let limitOfOthers = analysis.frequentKeys.maximumCountOfOthers
        #expect(counts.values.allSatisfy { $0 <= limitOfOthers })
        #expect(limitOfOthers < 2 * 40_000 / Int64(FrequentKeys.capacity))
    }

    @Test func percentilesAreAtMostAThirtySecondTooHigh() {
        var random = TestSettings.generator()
        for bits in 0...31 {
            let sizes = (0..<200).map { _ in Int.random(in: 0...1 << bits, using: &random) }.sorted()
            var histogram = SizeHistogram()
            for size in sizes { histogram.add(size) }
            for percent in [1, 50, 99, 100] {
                let exact = Int64(sizes[2 * percent - 1])
                #expect((exact...exact + exact / 32).contains(histogram.percentile(Int64(percent))))
            }
        }
    }

    @Test func aSampleIsTheNewestShareOfEachPartitionAndKeepsTheSkew() {
        var analysis = analysis(ofPartitionSizes: [8_000, 1_999, 1, 0], sampleSize: 100)
        read(&analysis) { partition, offset in (partition == 0 ? "hot" : "k\(offset)", 10) }
        #expect(analysis.partitions[0]?.scanned == 7_930..<8_010)
        #expect(analysis.partitions[1]?.scanned == 1_989..<2_009)
        #expect(analysis.coverageSummary == "Read 101 records (1010 B): the newest 1.0 % of each partition.")
        let expected = """
            The records are spread unevenly: partition 0 has 80.0 % of them, 3.2 times the average. \
            One key has 100.0 % of the records that were read there. Partition 3 is empty.
            """
        #expect(PartitionSkew(analysis).summary == expected)
    }

    @Test func largeRecordsAreASkewToo() {
        var analysis = analysis(ofPartitionSizes: [10, 10])
        #expect(PartitionSkew(analysis).isEven)
        read(&analysis) { partition, offset in ("k\(offset)", partition == 1 ? 900 : 100) }
        #expect(!PartitionSkew(analysis).isEven)
        #expect(PartitionSkew(analysis).summary.hasSuffix("Partition 1 has 90.0 % of the bytes."))
    }

    @Test(arguments: [nil, 1_000] as [Int64?]) func onlyASampleEndsAtTheLimitOfBytes(sampleSize: Int64?) {
        var analysis = analysis(ofPartitionSizes: [100], sampleSize: sampleSize)
        analysis.addRecord(key: nil, valueSize: nil, size: 1 << 30, partition: 0, offset: 10)
        #expect(analysis.isFinished == (sampleSize != nil))
        #expect(analysis.coverageSummary.hasSuffix("A sample ends after 1.0 GiB.") == (sampleSize != nil))
    }

    @Test func theStateIsSmallAndIsReadBack() throws {
        var analysis = analysis(ofPartitionSizes: [3_000, 3_000], sampleSize: 5_000)
        read(&analysis) { partition, offset in
            ("\(partition)/\(offset % 7 == 0 ? 0 : offset)" + String(repeating: "한", count: 50), Int(offset * offset))
        }
        #expect(analysis.frequentKeys.top.first?.text?.hasSuffix("한") == true)
        var writer = ByteWriter()
        analysis.write(to: &writer)
        let bytes = writer.bytes
        #expect(bytes.count < 100_000)
        let copy = try bytes.withUnsafeBytes { bytes in
            var cursor = ByteCursor(bytes)
            return try TopicAnalysis(from: &cursor, rest: analysis.rest)
        }
        #expect(copy == analysis)
    }
}
