import CMartletSQLite

/// A connection to a SQLite database, for one task at a time. It keeps each statement that it has prepared.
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

    private let path: String
    private let checksums = PageChecksums()
    private var handle: OpaquePointer?
    /// By the address of their text.
    private var statements: [UnsafePointer<UInt8>: OpaquePointer] = [:]

    init(path: String) throws(StreamsError) {
        self.path = path
        try check(sqlite3_open_v2(path, &handle, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX, nil))
        try check(checksums.install(in: handle))
    }

    deinit { close() }

    /// Releases the file's lock. Later calls fail.
    func close() {
        for statement in statements.values { sqlite3_finalize(statement) }
        statements = [:]
        sqlite3_close(handle.take())
    }

    /// Runs several statements that have no parameters.
    func execute(script: String) throws(StreamsError) { try check(sqlite3_exec(handle, script, nil, nil, nil)) }

    /// Runs one statement, and calls `visit` for each row of its result.
    func run(_ sql: StaticString, _ values: Value..., visit: (Row) -> Void = { _ in }) throws(StreamsError) {
        let statement = try prepared(sql)
        defer { sqlite3_reset(statement) }
        for (index, value) in values.enumerated() { try check(bind(value, at: Int32(index + 1), in: statement)) }
        while true {
            let code = sqlite3_step(statement)
            guard code == SQLITE_ROW else { return try check(code) }
            visit(Row(statement: statement))
        }
    }

    /// Makes all changes of `body`, or none.
    func inTransaction(_ body: () throws -> Void) throws {
        try run("BEGIN")
        do {
            try body()
            try run("COMMIT")
        } catch {
            try? run("ROLLBACK")
            throw error
        }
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
        switch code {
        case SQLITE_OK, SQLITE_DONE: return
        case SQLITE_BUSY:
            throw StreamsError(.stateDirectory, "another process uses \(path): give each its own state directory")
        case SQLITE_CORRUPT, SQLITE_NOTADB: throw StreamsError(.damagedState, "\(path) is damaged")
        default: throw StreamsError(.stateDirectory, "\(path): \(String(cString: sqlite3_errmsg(handle)))")
        }
    }
}
