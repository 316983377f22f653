import MartletBytes
import MartletClient
import MartletClocks
import Testing

@testable import MartletStreams

struct TimelineTests {
    private func makeStore() throws -> PartitionStore {
        let changelog = Changelog(topic: "c", topicID: "1", validityMs: 100, maximumRecordBytes: 2_000)
        return try PartitionStore(changelog: changelog, partition: 0, database: StateDatabase(directory: nil))
    }

    /// With values of this size each item has its own page, so the tree gets three levels.
    @Test(arguments: [0, 600]) func itBehavesLikeASortedArrayAndLeavesNoPages(valueSize: Int) throws {
        var generator = SeededGenerator(seed: 1)
        let store = try makeStore()
        let timeline = Timeline(store: store, key: [1], usesPlainKey: true)
        var starts = Set<Int64>()
        for _ in 0..<200 {
            let start = Int64.random(in: 0..<200, using: &generator)
            if Int.random(in: 0..<4, using: &generator) == 0 {
                try timeline.remove(start: start)
                starts.remove(start)
            } else {
                try timeline.insert(
                    StoredWindow(start: start, end: start, value: Array(repeating: 7, count: valueSize)))
                starts.insert(start)
            }
            let time = Int64.random(in: 0..<200, using: &generator)
            #expect(try timeline.last(notAfter: time)?.start == starts.filter { $0 <= time }.max())
            #expect(try timeline.first(after: time)?.start == starts.filter { $0 > time }.min())
        }
        #expect(try timeline.all().map(\.start) == starts.sorted())

        var expired: [Int64] = []
        while let page = try store.takeSlot(dueBy: .max) { expired.append(try timeline.removeFirst(of: page).start) }
        #expect(expired == starts.sorted())
        #expect(try Array(store.changelogRecords()).isEmpty)
    }

    /// Earlier versions have all sessions of a key in one entry.
    @Test func theEntryOfAnEarlierVersionIsItsFirstPage() throws {
        let store = try makeStore()
        var bytes: [UInt8] = []
        for start in 0..<70 as Range<Int64> {
            for number in [10 * start, 10 * start + 1, 0] { bytes.append(integer: number) }
        }
        try store.write(Entry(value: bytes, dueTime: 1), to: store.slot(for: [0, 1]))
        let timeline = Timeline(store: store, key: [1], usesPlainKey: true)
        try timeline.insert(StoredWindow(start: 700, end: 701, value: []))
        #expect(try timeline.all().map(\.start) == Array(stride(from: 0, through: 700, by: 10)))
    }
}
