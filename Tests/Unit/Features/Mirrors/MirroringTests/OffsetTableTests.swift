import MartletBytes
import MartletClocks
import MartletMetadata
import MartletMirroring
import Testing

private let place = TopicPartition(topic: "copy", partition: 3)

private func emptyTable(replacing former: OffsetTable? = nil) -> OffsetTable {
    OffsetTable(
        sourceName: "t", sourceId: UUID(high: 1, low: 2), targetId: UUID(high: 3, low: 4), position: 0, targetEnd: 0,
        replacing: former)
}

extension OffsetTable {
    /// Records that are each a range: record `n` is at `3 * n` at the source and at `2 * n` in the mirrored topic.
    fileprivate mutating func appendSingles(_ numbers: Range<Int64>) {
        var isTaken = true
        for number in numbers where !append(source: 3 * number, target: 2 * number) { isTaken = false }
        #expect(isTaken)
    }
}

@Suite struct OffsetTableTests {
    @Test func anOffsetBecomesThatOfTheNextRecord() {
        var table = emptyTable()
        let pairs: [(Int64, Int64)] = [(2, 0), (3, 1), (6, 2), (7, 5), (7, 6), (8, 5)]
        let taken = pairs.map { table.append(source: $0.0, target: $0.1) }
        #expect(taken == [true, true, true, true, false, false])
        let expected: [Int64?] = [0, 0, 0, 1, 2, 2, 2, 5, 6, 6]
        #expect((0..<10).map { table.translate($0) } == expected)
        #expect(table.range(fromTarget: 3)?.source == 7)
    }

    @Test func theJournalHasWholeTablesWhereverItsReaderStops() throws {
        var (table, journal) = (emptyTable(), ExportJournal())
        for round: Int64 in 0..<6 {
            table.appendSingles(round * 200..<(round + 1) * 200)
            table.forget(below: round * 300)
            for entry in table.takeEntries(of: place) {
                journal.apply(entry)
                _ = try journal.tables()
            }
            table = try #require(journal.tables()[place])
        }
        #expect(table.position == 3 * 1199 + 1)
        #expect(table.knownFrom == 3 * 383 + 1)
        #expect(table.translate(table.knownFrom - 1) == nil)
        #expect((table.knownFrom..<table.position).allSatisfy { table.translate($0) == ($0 + 2) / 3 * 2 })
    }

    @Test func aNewExportTakesTheOldPagesOutOfTheJournal() {
        var old = emptyTable()
        old.appendSingles(0..<300)
        _ = old.takeEntries(of: place)
        var new = emptyTable(replacing: old)
        new.appendSingles(0..<200)
        let entries = new.takeEntries(of: place)
        #expect(entries.map(\.key) == ["copy/3/2", "copy/3", "copy/3/0", "copy/3/1"])
        #expect(entries.map { $0.value == nil } == [false, false, true, true])
    }

    @Test func theOldestPagesAreForgottenAtTheLimit() {
        var table = emptyTable()
        table.appendSingles(0..<Int64((OffsetTable.maximumPages + 1) * OffsetTable.rangesPerPage + 1))
        #expect(table.knownFrom == 3 * 127 + 1)
        #expect(table.takeEntries(of: place).count == OffsetTable.maximumPages + 1)
    }

    @Test func aHeadOfVersionOneHasNoGuarantee() throws {
        var table = emptyTable()
        let entry = table.takeEntries(of: place)[0]
        // Without ranges, the head ends with the flag for the guarantee.
        var head = try #require(entry.value)
        head[0] = 1
        head.removeLast()
        var journal = ExportJournal()
        journal.apply((entry.key, head))
        let read = try #require(journal.tables()[place])
        #expect(read.tombstoneGuarantee == nil)
    }

    @Test(arguments: [Int64(899_999), 900_000]) func aResumedExportJudgesGapsByItsJournal(outageMs: Int64) throws {
        var table = emptyTable()
        table.appendSingles(0..<1)
        table.tombstoneGuarantee = TombstoneGuarantee(
            scope: .everyReplica(fromOffset: 1), timestamp: 0, retentionMs: 1_000_000)
        var journal = ExportJournal()
        for entry in table.takeEntries(of: place) { journal.apply(entry) }
        let read = try #require(journal.tables()[place])
        var gaps = ExportGaps(resuming: read)
        let now = WallTime(timestamp: outageMs)
        gaps.sourceResponded(end: 6, retentionMs: 1_000_000, sentAt: now)
        gaps.received(offset: 3, now: now)
        gaps.reached(offset: 9, now: now)
        let found = gaps.takeUnguaranteed()
        let expected: [Range<Int64>] = outageMs < 900_000 ? [] : [1..<3, 4..<6]
        #expect(found == expected)
    }

    @Test(arguments: [Int32(0), 1]) func aResumedFirstCopyKnowsTheReplicaThatItHasRead(broker: Int32) throws {
        let now = WallTime(timestamp: 0)
        var table = emptyTable()
        var firstRun = ExportGaps(resuming: table)
        firstRun.sourceResponded(end: 6, retentionMs: 1_000_000, sentAt: now)
        firstRun.willRead(from: 0, now: now)
        firstRun.received(offset: 0, now: now)
        table.appendSingles(0..<1)
        table.tombstoneGuarantee = firstRun.guaranteeToStore(at: table.position, now: now)
        var journal = ExportJournal()
        for entry in table.takeEntries(of: place) { journal.apply(entry) }

        var secondRun = ExportGaps(resuming: try #require(journal.tables()[place]))
        secondRun.sourceResponded(end: 6, retentionMs: 1_000_000, sentAt: now)
        secondRun.willRead(from: broker, now: now)
        secondRun.received(offset: 3, now: now)
        let found = secondRun.takeUnguaranteed()
        let expected: [Range<Int64>] = broker == 0 ? [] : [1..<3]
        #expect(found == expected)
    }

    @Test func aHeadWithoutItsPageIsRefused() {
        var (table, journal) = (emptyTable(), ExportJournal())
        table.appendSingles(0..<200)
        for entry in table.takeEntries(of: place).dropFirst() { journal.apply(entry) }
        #expect(throws: InvalidMirror.self) { try journal.tables() }
    }
}
