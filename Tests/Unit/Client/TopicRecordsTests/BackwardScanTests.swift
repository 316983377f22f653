import MartletBytes
import MartletKafkaClientCore
import MartletTestSupport
import Testing

@testable import MartletTopicRecords

@Suite struct BackwardScanTests {
    private typealias Stored = (entry: RecordMerge.Entry, isMatch: Bool)

    /// Steps end at random, windows stay incomplete, and only some of the chosen matches are delivered.
    @Test(arguments: [true, false]) func stepsDeliverEachMatchOnce(timesRise: Bool) {
        var random = TestSettings.generator()
        for _ in 0..<100 {
            var rest = OffsetRanges()
            let log = makeLog(timesRise: timesRise, ranges: &rest, using: &random)
            var delivered: [RecordMerge.Entry] = []
            var comparedCount = 0
            while !rest.isEmpty {
                var scan = BackwardScan(rest, limit: .random(in: 1...8, using: &random), maximumBytes: 5 << 20)
                repeat {
                    let complete = scan.windows.filter { _ in Int.random(in: 0..<5, using: &random) > 0 }
                    scan.add(read(complete, from: log))
                } while !scan.windows.isEmpty && Int.random(in: 0..<8, using: &random) > 0
                let count = Int.random(in: 0...scan.chosen.count, using: &random)
                let progress = scan.progress(delivering: count)
                let scanned = log.filter { progress.scanned[$0.entry.partition]?.contains($0.entry.offset) == true }
                #expect(progress.tally.records == scanned.count)
                #expect(scanned.count(where: \.isMatch) == count)
                let unjudgedRecords = scanned.compactMap(unjudged)
                #expect(progress.unjudged.count == unjudgedRecords.count)
                if let first = progress.unjudged.first { #expect(unjudgedRecords.contains(first)) }
                delivered += scan.chosen.prefix(count)
                comparedCount += progress.tally.records
                rest = progress.rest
            }
            let expected = log.filter(\.isMatch).map(\.entry).reversed()
            #expect(comparedCount == log.count)
            #expect(Dictionary(grouping: delivered, by: \.partition) == Dictionary(grouping: expected, by: \.partition))
            if timesRise { #expect(delivered == Array(expected)) }
        }
    }

    @Test func aPartitionWithoutMatchesIsReadOnlyBackToTheirTime() {
        let quiet = TopicPartition(topic: "t", partition: 0)
        let busy = TopicPartition(topic: "t", partition: 1)
        let log = (0..<1_000).flatMap { offset -> [Stored] in
            [quiet, busy].map { (entry(in: $0, offset: offset, timestamp: offset), $0 == busy) }
        }
        var scan = BackwardScan([quiet: 0..<1_000, busy: 0..<1_000], limit: 10, maximumBytes: .max)
        while !scan.windows.isEmpty { scan.add(read(scan.windows, from: log)) }
        #expect(scan.chosen.map(\.offset) == Array((990..<1_000).reversed()))
        #expect(scan.progress(delivering: 10).tally.records < 50)
    }

    /// Returns a log with gaps of any size. Its records are large, so that the windows are small.
    private func makeLog(timesRise: Bool, ranges: inout OffsetRanges, using random: inout some RandomNumberGenerator)
        -> [Stored]
    {
        let matchesPerTen = Int.random(in: 1...10, using: &random)
        return (0..<Int64.random(in: 0...80, using: &random)).map { time in
            let partition = TopicPartition(topic: "t", partition: .random(in: 0...4, using: &random))
            let offset = ranges[partition]?.upperBound ?? 7
            ranges[partition] = 0..<offset + ([1, 1, 1, 2, 900].randomElement(using: &random) ?? 1)
            let timestamp = timesRise ? time : .random(in: -1...80, using: &random)
            let isMatch = Int.random(in: 0..<10, using: &random) < matchesPerTen
            return (entry(in: partition, offset: offset, timestamp: timestamp), isMatch)
        }
    }

    private func entry(in partition: TopicPartition, offset: Int64, timestamp: Int64) -> RecordMerge.Entry {
        RecordMerge.Entry(partition: partition, offset: offset, timestamp: timestamp, size: 1 << 20)
    }

    /// A third of the records that do not match cannot be judged.
    private func unjudged(_ stored: Stored) -> UnjudgedRecords.Record? {
        guard !stored.isMatch, stored.entry.offset.isMultiple(of: 3) else { return nil }
        return UnjudgedRecords.Record(partition: stored.entry.partition, offset: stored.entry.offset, reason: "")
    }

    private func read(_ ranges: OffsetRanges, from log: [Stored]) -> [TopicPartition: BackwardScan.Window] {
        var windows = ranges.mapValues(BackwardScan.Window.init)
        for (entry, isMatch) in log where ranges[entry.partition]?.contains(entry.offset) == true {
            windows[entry.partition]?.addRecord(timestamp: entry.timestamp, size: entry.size)
            if isMatch { windows[entry.partition]?.addMatch(entry) }
            if let record = unjudged((entry, isMatch)) { windows[entry.partition]?.addUnjudged(record) }
        }
        return windows
    }
}
