import CMartletSQLite

/// A connection to a SQLite database, for one task at a time. It keeps each statement that it has prepared.
///
/// Changes outlast the connection only after `sync`. There is no journal, so a failed statement can leave half of its change.
/// After an error, all calls therefore throw that error again, and the file keeps the state of the last sync.
final class SQLiteConnection {
    enum Value {
        case integer(Int64?)
        case text(String)
        case blob([UInt8])
    }

    /// The current row of a query.
    struct Row {
        fileprivate let statement: OpaquePointer

        func integer(_ column: Int32) -> Int64? {
            sqlite3_column_type(statement, column) == SQLITE_NULL ? nil : sqlite3_column_int64(statement, column)
        }

        func blob(_ column: Int32) -> [UInt8] {
            let start = sqlite3_column_blob(statement, column)
            return Array(UnsafeRawBufferPointer(start: start, count: Int(sqlite3_column_bytes(statement, column))))
        }

        func text(_ column: Int32) -> String { String(decoding: blob(column), as: UTF8.self) }
    }

    /// `SQLITE_TRANSIENT`, which has SQLite copy a bound value.
    private static var copyValue: sqlite3_destructor_type { unsafeBitCast(-1, to: sqlite3_destructor_type.self) }

    private static let settings = """
        PRAGMA locking_mode = EXCLUSIVE;
        PRAGMA page_size = \(PageTree.pageSize);
        PRAGMA journal_mode = OFF;
        PRAGMA synchronous = OFF;
        """

    private let path: String
    /// Nil for a database in memory.
    private var adapter: PageTreeAdapter?
    private var failure: StreamsError?
    private var handle: OpaquePointer?
    /// By the address of their text.
    private var statements: [UnsafePointer<UInt8>: OpaquePointer] = [:]

    init(path: String, maximumCachedTables: Int = PageTree.defaultCachedTables) throws(StreamsError) {
        self.path = path
        try check(sqlite3_open_v2(path, &handle, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX, nil))
        guard let file = SQLiteFile(of: handle) else { return }
        do {
            // Without the lock, a file that another process is writing could look damaged, and would be deleted.
            try file.lockExclusively()
            let tree = try PageTree(file: file, maximumCachedTables: maximumCachedTables)
            adapter = PageTreeAdapter(file: file, tree: tree)
        } catch {
            try check(error.code)
        }
        try execute(script: Self.settings)
    }

    deinit { close() }

    /// Releases the file's lock. Later calls fail.
    func close() {
        for statement in statements.values { sqlite3_finalize(statement) }
        statements = [:]
        sqlite3_close(handle.take())
        adapter = nil
        failure = StreamsError(.stateDirectory, "\(path) is closed")
    }

    /// Makes all changes so far durable, in one step.
    func sync() throws(StreamsError) {
        if let failure { throw failure }
        precondition(sqlite3_get_autocommit(handle) != 0, "an open transaction has written only some of its pages")
        do {
            try adapter?.tree.sync()
        } catch {
            try check(error.code)
        }
    }

    /// Runs several statements that have no parameters.
    func execute(script: String) throws(StreamsError) {
        if let failure { throw failure }
        try check(sqlite3_exec(handle, script, nil, nil, nil))
    }

    /// Runs one statement, and calls `visit` for each row of its result.
    func run(_ sql: StaticString, _ values: Value..., visit: (Row) -> Void = { _ in }) throws(StreamsError) {
        if let failure { throw failure }
        let statement = try prepared(sql)
        defer { sqlite3_reset(statement) }
        for (index, value) in values.enumerated() { try check(bind(value, at: Int32(index + 1), in: statement)) }
        while true {
            let code = sqlite3_step(statement)
            guard code == SQLITE_ROW else { return try check(code) }
            visit(Row(statement: statement))
        }
    }

    /// Writes each page once for all changes of `body`, which may throw only the errors of this connection.
    func inTransaction(_ body: () throws -> Void) throws {
        try run("BEGIN")
        try body()
        try run("COMMIT")
    }

    private func prepared(_ sql: StaticString) throws(StreamsError) -> OpaquePointer {
        if let known = statements[sql.utf8Start] { return known }
        var statement: OpaquePointer?
        try check(sqlite3_prepare_v2(handle, sql.description, -1, &statement, nil))
        guard let statement else { preconditionFailure("the text has a statement") }
        statements[sql.utf8Start] = statement
        return statement
    }

    private func bind(_ value: Value, at index: Int32, in statement: OpaquePointer) -> Int32 {
        switch value {
        case .integer(nil): sqlite3_bind_null(statement, index)
        case .integer(let number?): sqlite3_bind_int64(statement, index, number)
        case .text(let text): sqlite3_bind_text(statement, index, text, -1, Self.copyValue)
        // An empty array may have no address, which SQLite would take for NULL.
        case .blob([]): sqlite3_bind_zeroblob(statement, index, 0)
        case .blob(let bytes): sqlite3_bind_blob64(statement, index, bytes, UInt64(bytes.count), Self.copyValue)
        }
    }

    private func check(_ code: Int32) throws(StreamsError) {
        guard code != SQLITE_OK, code != SQLITE_DONE else { return }
        let error =
            switch code {
            case SQLITE_BUSY:
                StreamsError(.stateDirectory, "another process uses \(path): give each its own state directory")
            case SQLITE_CORRUPT, SQLITE_NOTADB: StreamsError(.damagedState, "\(path) is damaged")
            default: StreamsError(.stateDirectory, "\(path): \(String(cString: sqlite3_errstr(code)))")
            }
        failure = error
        throw error
    }
}
