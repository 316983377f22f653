import Foundation
import Testing

@testable import MartletStreams

/// A database whose rows all have the same version, and take a page each.
private final class StateFile {
    let url = FileManager.default.temporaryDirectory.appending(path: "state-\(UUID().uuidString).sqlite")
    private let rowCount: Int

    /// Stores version 1.
    init(rowCount: Int = 8) throws {
        self.rowCount = rowCount
        let connection = try open()
        try connection.execute(
            script: """
                CREATE TABLE entries (key, value, version, padding);
                WITH RECURSIVE numbers (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM numbers LIMIT \(rowCount))
                INSERT INTO entries SELECT 'the key', 'the value', 1, zeroblob(3000) FROM numbers;
                """)
        try connection.sync()
    }

    deinit { try? FileManager.default.removeItem(at: url) }

    func open() throws -> SQLiteConnection { try SQLiteConnection(path: url.path, maximumCachedTables: 3) }

    func bytes() throws -> Data { try Data(contentsOf: url) }

    /// The blocks that were written since the file had `old`.
    func blocks(changedSince old: Data) throws -> [Range<Int>] {
        let new = try bytes()
        let blocks = stride(from: 0, to: old.count, by: PageTree.pageSize).map { $0..<$0 + PageTree.pageSize }
        return blocks.filter { old[$0] != new[$0] }
    }

    func overwrite(_ blocks: some Sequence<Range<Int>>, from source: Data) throws {
        let handle = try FileHandle(forWritingTo: url)
        for block in blocks {
            try handle.seek(toOffset: UInt64(block.lowerBound))
            try handle.write(contentsOf: source[block])
        }
        try handle.close()
    }

    /// Reads all rows, after a restart unless it is given a connection. Returns nil if it finds damage.
    func version(through running: SQLiteConnection? = nil) throws -> Int64? {
        var versions: [Int64] = []
        do {
            let connection = try running ?? open()
            try connection.execute(script: "PRAGMA shrink_memory")
            try connection.run("SELECT version FROM entries") { versions.append($0.integer(0) ?? 0) }
        } catch let error as StreamsError where error.code == .damagedState {
            return nil
        }
        #expect(versions.count == rowCount)
        #expect(Set(versions).count == 1)
        return versions.first
    }
}

extension SQLiteConnection {
    fileprivate func write(version: Int64) throws { try run("UPDATE entries SET version = ?", .integer(version)) }

    fileprivate func store(version: Int64) throws {
        try write(version: version)
        try sync()
    }
}

struct StateDamageTests {
    @Test(arguments: ["the key", "the value", "Martlet"]) func aFlippedBitIsDamage(text: String) throws {
        let file = try StateFile(rowCount: 1)
        #expect(try file.version() == 1)
        var bytes = try file.bytes()
        let place = try #require(bytes.range(of: Data(text.utf8)))
        bytes[place.lowerBound] ^= 1
        try bytes.write(to: file.url)
        #expect(try file.version() == nil)
    }

    @Test func droppedWritesAreNoticedAfterACleanRestart() throws {
        let file = try StateFile()
        try file.open().store(version: 2)
        let old = try file.bytes()
        try file.open().store(version: 3)
        let new = try file.bytes()
        let written = try file.blocks(changedSince: old)
        #expect(written.count > 8)
        for first in written.indices {
            for last in first..<written.count {
                try file.overwrite(written[first...last], from: old)
                // Without its header, the whole sync is missing, as after a crash.
                let expected: Int64? = first == 0 ? 2 : nil
                #expect(try file.version() == expected, "blocks \(first) to \(last)")
                try file.overwrite(written, from: new)
            }
        }
        #expect(try file.version() == 3)
    }

    @Test(arguments: [false, true]) func aDroppedWriteIsNoticedWhileRunning(isSynced: Bool) throws {
        let file = try StateFile()
        let connection = try file.open()
        try connection.store(version: 2)
        let old = try file.bytes()
        try connection.write(version: 3)
        if isSynced { try connection.sync() }
        try file.overwrite(file.blocks(changedSince: old).suffix(1), from: old)
        #expect(try file.version(through: connection) == nil)
        // If a query has met the damage, the worker learns of it at its next save.
        let error = #expect(throws: StreamsError.self) { try connection.sync() }
        #expect(error?.code == .damagedState)
    }

    @Test func anOldHeaderDoesNotLeadToNewPages() throws {
        let file = try StateFile()
        let old = try file.bytes()
        let connection = try file.open()
        try connection.store(version: 2)
        try file.overwrite([0..<PageTree.pageSize], from: old)
        try connection.write(version: 3)
        connection.close()
        #expect(try file.version() == nil)
    }

    /// The larger file has three levels of tables, and more tables than are cached.
    @Test(arguments: [8, 8_000]) func aCrashLeavesTheLastSync(rowCount: Int) throws {
        let file = try StateFile(rowCount: rowCount)
        let connection = try file.open()
        try connection.store(version: 2)
        try connection.write(version: 3)
        try connection.write(version: 4)
        #expect(try file.version(through: connection) == 4)
        connection.close()
        #expect(try file.version() == 2)
    }

    @Test func halfAChangeIsNeverSynced() throws {
        let file = try StateFile()
        let connection = try file.open()
        #expect(throws: StreamsError.self) {
            try connection.execute(script: "UPDATE entries SET version = 2 WHERE rowid = 1; SELECT * FROM missing")
        }
        #expect(throws: StreamsError.self) { try connection.sync() }
        connection.close()
        #expect(try file.version() == 1)
    }

    @Test func aFileInUseIsNotTakenForDamaged() throws {
        let file = try StateFile()
        let connection = try file.open()
        defer { connection.close() }
        try file.overwrite([0..<8], from: Data(count: 8))
        let error = #expect(throws: StreamsError.self) { try file.open() }
        #expect(error?.code == .stateDirectory)
    }
}
