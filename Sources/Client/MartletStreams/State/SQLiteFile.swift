import CMartletSQLite

/// A file that SQLite has opened, with SQLite's own methods for the operating system. It is valid until its connection closes.
struct SQLiteFile {
    struct Failure: Error {
        static let damage = Failure(code: SQLITE_CORRUPT)

        /// A result code of SQLite.
        let code: Int32
    }

    /// `SQLITE_IOERR_SHORT_READ`, a macro that Swift does not import.
    static let shortRead = SQLITE_IOERR | (2 << 8)

    let pointer: UnsafeMutablePointer<sqlite3_file>
    let methods: sqlite3_io_methods

    /// Returns nil for a database in memory.
    init?(of connection: OpaquePointer?) {
        var pointer: UnsafeMutablePointer<sqlite3_file>?
        sqlite3_file_control(connection, "main", SQLITE_FCNTL_FILE_POINTER, &pointer)
        guard let pointer, let methods = pointer.pointee.pMethods?.pointee else { return nil }
        self.pointer = pointer
        self.methods = methods
    }

    func lockExclusively() throws(Failure) {
        for level in [SQLITE_LOCK_SHARED, SQLITE_LOCK_RESERVED, SQLITE_LOCK_EXCLUSIVE] {
            try check(methods.xLock(pointer, level))
        }
    }

    /// The bytes beyond the file's end are zeros.
    func read(count: Int, at position: Int) throws(Failure) -> [UInt8] {
        var bytes = [UInt8](repeating: 0, count: count)
        let code = methods.xRead(pointer, &bytes, Int32(count), Int64(position))
        if code != Self.shortRead { try check(code) }
        return bytes
    }

    func write(_ bytes: [UInt8], at position: Int) throws(Failure) {
        try check(methods.xWrite(pointer, bytes, Int32(bytes.count), Int64(position)))
    }

    func sync() throws(Failure) { try check(methods.xSync(pointer, SQLITE_SYNC_NORMAL)) }

    private func check(_ code: Int32) throws(Failure) {
        guard code == SQLITE_OK else { throw Failure(code: code) }
    }
}
