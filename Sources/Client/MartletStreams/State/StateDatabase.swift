import FoundationEssentials
import MartletClient
import MartletClocks

/// What a store has under a key.
struct Entry {
    var value: [UInt8]
    /// When the store's operator has to look at the entry again, in milliseconds since 1970.
    var dueTime: Int64?
}

/// A record of a changelog. The timestamp tells it from one that has got the same offset after the log lost records.
///
/// It is no `LogPosition`, because the response to a produce has no leader epoch.
struct ChangelogPosition: Equatable {
    let offset: Int64
    let timestamp: Int64
}

extension ChangelogPosition {
    init(of record: ConsumerRecord) { self.init(offset: record.offset, timestamp: record.timestampMs) }
}

/// The part of a changelog that a store's rows reflect.
struct Checkpoint {
    /// Offsets mean nothing in another topic of the same name.
    var topicID: String
    /// The last record that is applied; nil if there is none.
    var lastRecord: ChangelogPosition?
    /// When the rows were last known to be up to date, in milliseconds since 1970.
    var currentAt: Int64
    /// The changelog's `validityMs` at that time.
    var validityMs: Int64
}

/// The local copy of all stores of one worker. It holds only what committed transactions have written.
///
/// Losing its last changes, or all of it, loses nothing, since the changelogs have the same. So it is not synced at each
/// commit. It only has to be consistent with its checkpoints, which `PageTree` ensures.
final class StateDatabase {
    private static let schema = """
        PRAGMA cache_size = -8192;
        BEGIN;
        CREATE TABLE IF NOT EXISTS worker (id TEXT NOT NULL);
        INSERT INTO worker SELECT lower(hex(randomblob(8))) WHERE NOT EXISTS (SELECT * FROM worker);
        CREATE TABLE IF NOT EXISTS stores (
            id INTEGER PRIMARY KEY, changelog TEXT NOT NULL, partition INTEGER NOT NULL,
            topic_id TEXT NOT NULL DEFAULT '', last_offset INTEGER, last_timestamp INTEGER,
            current_at INTEGER NOT NULL DEFAULT 0, validity INTEGER NOT NULL DEFAULT 0,
            UNIQUE (changelog, partition));
        CREATE TABLE IF NOT EXISTS entries (
            store INTEGER NOT NULL, key BLOB NOT NULL, value BLOB NOT NULL, due INTEGER,
            PRIMARY KEY (store, key)) WITHOUT ROWID;
        CREATE INDEX IF NOT EXISTS entries_by_due ON entries (store, due) WHERE due IS NOT NULL;
        COMMIT;
        """

    /// Stays the same over restarts, as long as the file does.
    private(set) var workerID = ""
    private let owner: (any Actor)?
    private let connection: SQLiteConnection

    /// - Parameters:
    ///   - directory: nil for a database in memory.
    ///   - owner: the actor on which the database and its stores are used, if there is one.
    init(directory: String?, owner: (any Actor)? = nil) throws {
        self.owner = owner
        if let directory {
            try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
        }
        connection = try SQLiteConnection(path: directory.map(Self.file) ?? ":memory:")
        try connection.execute(script: Self.schema)
        try connection.run("SELECT id FROM worker") { workerID = $0.text(0) }
        try connection.sync()
    }

    static func remove(from directory: String) throws {
        // Earlier versions had a write-ahead log.
        for path in [file(in: directory) + "-wal", file(in: directory)]
        where FileManager.default.fileExists(atPath: path) {
            try FileManager.default.removeItem(atPath: path)
        }
    }

    private static func file(in directory: String) -> String { directory + "/state.sqlite" }

    func checkIsolation() { owner?.preconditionIsolated("a store is used only by its worker") }

    /// Makes the changes of all stores durable. The next start finds the state of the last sync.
    func sync() throws { try connection.sync() }

    func close() { connection.close() }

    /// Finds or adds the store of a changelog's partition.
    func openStore(of changelog: TopicPartition) throws -> (id: Int64, checkpoint: Checkpoint) {
        let topic = SQLiteConnection.Value.text(changelog.topic)
        let partition = SQLiteConnection.Value.integer(Int64(changelog.partition))
        try connection.run("INSERT OR IGNORE INTO stores (changelog, partition) VALUES (?, ?)", topic, partition)
        var found: (id: Int64, checkpoint: Checkpoint)?
        try connection.run(
            """
            SELECT id, topic_id, last_offset, last_timestamp, current_at, validity FROM stores
            WHERE changelog = ? AND partition = ?
            """, topic, partition
        ) { row in
            let last = row.integer(2).map { ChangelogPosition(offset: $0, timestamp: row.integer(3) ?? 0) }
            let checkpoint = Checkpoint(
                topicID: row.text(1), lastRecord: last, currentAt: row.integer(4) ?? 0, validityMs: row.integer(5) ?? 0)
            found = (id: row.integer(0) ?? 0, checkpoint: checkpoint)
        }
        guard let found else { throw StreamsError(.damagedState, "the state has lost the store of \(changelog)") }
        return found
    }

    func entry(for key: [UInt8], in store: Int64) throws -> Entry? {
        var found: Entry?
        try connection.run("SELECT value, due FROM entries WHERE store = ? AND key = ?", .integer(store), .blob(key)) {
            found = Entry(value: $0.blob(0), dueTime: $0.integer(1))
        }
        return found
    }

    /// The entries in the order of their keys, beginning after `last`.
    func entries(in store: Int64, after last: [UInt8], limit: Int) throws -> [(key: [UInt8], entry: Entry)] {
        var entries: [(key: [UInt8], entry: Entry)] = []
        try connection.run(
            "SELECT key, value, due FROM entries WHERE store = ? AND key > ? ORDER BY key LIMIT ?", .integer(store),
            .blob(last), .integer(Int64(limit))
        ) { entries.append((key: $0.blob(0), entry: Entry(value: $0.blob(1), dueTime: $0.integer(2)))) }
        return entries
    }

    /// The entries that have a due time, in the order of that and their keys, beginning after `last`.
    func dueKeys(in store: Int64, after last: DueQueue.Item, limit: Int) throws -> [DueQueue.Item] {
        var items: [DueQueue.Item] = []
        try connection.run(
            """
            SELECT due, key FROM entries WHERE store = ? AND due IS NOT NULL AND (due, key) > (?, ?)
            ORDER BY due, key LIMIT ?
            """, .integer(store), .integer(last.time), .blob(last.key), .integer(Int64(limit))
        ) { items.append(DueQueue.Item(time: $0.integer(0) ?? 0, key: $0.blob(1))) }
        return items
    }

    /// Writes changes together with their checkpoint. A nil entry deletes its key.
    func save(_ changes: some Sequence<(key: [UInt8], entry: Entry?)>, in store: Int64, checkpoint: Checkpoint) throws {
        try connection.inTransaction {
            for (key, entry) in changes {
                if let entry {
                    try connection.run(
                        """
                        INSERT INTO entries VALUES (?, ?, ?, ?)
                        ON CONFLICT DO UPDATE SET value = excluded.value, due = excluded.due
                        """, .integer(store), .blob(key), .blob(entry.value), .integer(entry.dueTime))
                } else {
                    try connection.run("DELETE FROM entries WHERE store = ? AND key = ?", .integer(store), .blob(key))
                }
            }
            try write(checkpoint, of: store)
        }
    }

    /// Empties a store.
    func reset(_ store: Int64, to checkpoint: Checkpoint) throws {
        try connection.inTransaction {
            try connection.run("DELETE FROM entries WHERE store = ?", .integer(store))
            try write(checkpoint, of: store)
        }
    }

    /// Frees the space of partitions that other workers have had for so long that their rows are useless.
    func removeStores(expiredAt now: WallTime, except open: Set<Int64>) throws {
        var expired: [Int64] = []
        try connection.run("SELECT id FROM stores WHERE current_at + validity < ?", .integer(now.timestamp)) {
            expired.append($0.integer(0) ?? 0)
        }
        for store in expired where !open.contains(store) {
            try connection.inTransaction {
                try connection.run("DELETE FROM entries WHERE store = ?", .integer(store))
                try connection.run("DELETE FROM stores WHERE id = ?", .integer(store))
            }
        }
    }

    private func write(_ checkpoint: Checkpoint, of store: Int64) throws {
        try connection.run(
            "UPDATE stores SET topic_id = ?, last_offset = ?, last_timestamp = ?, current_at = ?, validity = ? WHERE id = ?",
            .text(checkpoint.topicID),
            .integer(checkpoint.lastRecord?.offset), .integer(checkpoint.lastRecord?.timestamp),
            .integer(checkpoint.currentAt), .integer(checkpoint.validityMs), .integer(store))
    }
}
