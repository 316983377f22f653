import MartletBytes
import MartletClocks
import MartletRecords
import MartletShareDelivery
import MartletTestSupport
import Testing

struct RecountTests {
    /// Scans a log whose records all have the same key.
    private func scan(_ offsets: Range<Int64>) throws -> LogScan {
        var builder = BatchBuilder(BatchBuilder.Options())
        for _ in 0..<offsets.upperBound { _ = builder.append(timestamp: 1, key: [7], value: [], headers: []) }
        let scan = builder.finish().all.bytes.withUnsafeBytes {
            LogScan(of: offsets, in: $0, skipping: AbortedTransactionFilter([]))
        }
        return try #require(scan)
    }

    @Test func theLagOfAnOrderedGroupIsUnknownFromARewindUntilTheRecount() throws {
        var rules = ShareRules()
        rules.deferral.isOrdered = true
        var records = InFlightRecords(startingAt: 0)
        records.adopt(rules.deferral)
        records.apply(try scan(0..<10), for: .newRecords)
        records.admitRecords(now: 0, wall: 1_000, localStartOffset: 0, rules: rules)
        #expect(records.nextOffset == 10 && !records.lacksCounts)

        records.rewind(to: 6)
        #expect(records.lacksCounts)
        let start = try #require(records.nextScanOffset(for: .recount, in: 0..<6, wall: 1_000))
        records.apply(try scan(start..<6), for: .recount)
        #expect(!records.lacksCounts)
        #expect(records.deferralReport(wall: 1_000).lagCount == 5)
    }
}
