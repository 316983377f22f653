import MartletBytes
import MartletClient
import MartletClocks
import MartletTestSupport
import Testing

@testable import MartletStreams

/// A store beside dictionaries, under random writes, failed steps, aborts, saves and crashes.
struct StoreModelTests {
    private struct Plain: Equatable {
        let value: [UInt8]
        let dueTime: Int64?

        init?(_ entry: Entry?) {
            guard let entry else { return nil }
            value = entry.value
            dueTime = entry.dueTime
        }
    }

    private let changelog = Changelog(topic: "c", topicID: "1", validityMs: 100, maximumRecordBytes: 100)

    @Test(arguments: [(10, 1_010), (500, 1_100)] as [(Int64, Int64)])
    func aCopyExpiresByTheShorterOfTheOldAndTheNewRetention(validityMs: Int64, expiresAfter: Int64) throws {
        let database = try StateDatabase(directory: nil)
        try PartitionStore(changelog: changelog, partition: 0, database: database).reset(now: 1_000)
        let changed = Changelog(topic: "c", topicID: "1", validityMs: validityMs, maximumRecordBytes: 100)
        let store = try PartitionStore(changelog: changed, partition: 0, database: database)
        #expect(store.reasonToReset(now: WallTime(timestamp: expiresAfter)) == nil)
        #expect(store.reasonToReset(now: WallTime(timestamp: expiresAfter + 1)) != nil)
    }

    @Test func aRestorationThatOutlastsTheTombstonesFails() throws {
        let store = try PartitionStore(changelog: changelog, partition: 0, database: StateDatabase(directory: nil))
        try store.reset(now: 1_000)
        try store.restore(ConsumerRecord(topic: "c", key: StoreKey.plain([1]), value: Entry(integer: 1).changelogValue))
        #expect(throws: KafkaError.self) { try store.finishRestoring(startedAt: 1_000, now: 1_101) }
        try store.finishRestoring(startedAt: 1_000, now: 1_100)
    }

    @Test(arguments: 0..<UInt64(30)) func aStoreBehavesLikeADictionary(seed: UInt64) throws {
        var generator = SeededGenerator(seed: seed)
        let database = try StateDatabase(directory: nil)
        var store = try PartitionStore(changelog: changelog, partition: 0, database: database)
        var log: [ConsumerRecord] = []
        var committed: [[UInt8]: Plain] = [:]
        var current = committed
        // With many keys, the due ones are read from the database in several pages.
        let keyCount = seed % 10 == 0 ? 3_000 : 8
        func randomKey() -> [UInt8] { StoreKey.plain(Array("\(Int.random(in: 0..<keyCount, using: &generator))".utf8)) }

        for _ in 0..<150 {
            store.setSavepoint()
            let beforeStep = current
            for _ in 0..<keyCount / 8 {
                let dueTime = Int64.random(in: -10..<50, using: &generator)
                let entry =
                    dueTime == -1
                    ? nil : Entry(integer: .random(in: 0...99, using: &generator), dueTime: dueTime < 0 ? nil : dueTime)
                let slot = try store.slot(for: randomKey())
                #expect(Plain(slot.current) == current[slot.key])
                try store.write(entry, to: slot)
                current[slot.key] = Plain(entry)
            }
            if Int.random(in: 0..<5, using: &generator) == 0 {
                let now = Int64.random(in: 0..<50, using: &generator)
                let expected = current.values.compactMap(\.dueTime).filter { $0 <= now }.sorted()
                var found: [Int64] = []
                while let slot = try store.takeSlot(dueBy: now) {
                    found.append(slot.current?.dueTime ?? -1)
                    try store.write(nil, to: slot)
                    current[slot.key] = nil
                }
                #expect(found == expected)
            }
            let key = randomKey()
            #expect(try Plain(store.committedEntry(for: key)) == committed[key])

            switch Int.random(in: 0..<10, using: &generator) {
            case 0:
                store.rollBackToSavepoint()
                current = beforeStep
            case 1:
                store.rollBack()
                current = committed
            case 2:
                store = try PartitionStore(changelog: changelog, partition: 0, database: database)
                for record in log.dropFirst(Int(store.checkpoint.lastRecord?.offset ?? -1) + 1) {
                    try store.restore(record)
                }
                try store.finishRestoring(startedAt: 0, now: 0)
                current = committed
            case let choice where choice < 8:
                for record in try store.changelogRecords() {
                    log.append(ConsumerRecord(record, offset: Int64(log.count)))
                }
                store.didCommit(
                    lastRecord: log.last.map { ChangelogPosition(offset: $0.offset, timestamp: 0) }, startedAt: 0)
                committed = current
                if choice < 5 { try store.save(emptyingCache: choice == 3) }
            default: break
            }
        }
    }

    @Test(arguments: [("1", 100, true), ("1", 101, false), ("2", 0, false)])
    func aCopyIsKeptOnlyIfItsChangelogCanBringItUpToDate(topicID: String, now: Int64, isKept: Bool) throws {
        let database = try StateDatabase(directory: nil)
        let store = try PartitionStore(changelog: changelog, partition: 0, database: database)
        try store.reset(now: 0)

        let later = Changelog(topic: "c", topicID: topicID, validityMs: 100, maximumRecordBytes: 100)
        let reopened = try PartitionStore(changelog: later, partition: 0, database: database)
        #expect((reopened.reasonToReset(now: WallTime(timestamp: now)) == nil) == isKept)
    }
}
