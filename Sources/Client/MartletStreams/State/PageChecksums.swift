import CMartletSQLite
import MartletRecords

/// Ends each page of a database file with a CRC-32C, as SQLite's extension `cksumvfs` does with its own checksum.
///
/// SQLite itself does not notice a changed key or value. The application would compute its next result from the wrong
/// state, and write that over the right one in the changelog.
final class PageChecksums {
    private static let checksumSize = MemoryLayout<UInt32>.size
    /// Shorter reads are those of the file's header.
    private static let minimumPageSize: Int32 = 512
    /// The byte of the file's header that says how many bytes SQLite leaves unused in each page.
    private static let reservedSizePosition: Int64 = 20

    /// The methods that the file gets, followed by its original ones. C functions capture nothing, and find them there.
    private let methods = UnsafeMutablePointer<sqlite3_io_methods>.allocate(capacity: 2)

    deinit { methods.deallocate() }

    /// Takes over the reads and writes of a connection that has run no statement yet. Close it before releasing this object.
    ///
    /// - Returns: a result code of SQLite, which is `SQLITE_CORRUPT` for a file without checksums.
    func install(in connection: OpaquePointer?) -> Int32 {
        var file: UnsafeMutablePointer<sqlite3_file>?
        let code = sqlite3_file_control(connection, "main", SQLITE_FCNTL_FILE_POINTER, &file)
        // A database in memory has no open file.
        guard let file, let original = file.pointee.pMethods?.pointee else { return code }

        var storedSize: UInt8 = 0
        let headerCode = original.xRead(file, &storedSize, 1, Self.reservedSizePosition)
        if headerCode == SQLITE_OK, storedSize != Self.checksumSize { return SQLITE_CORRUPT }

        methods.initialize(repeating: original, count: 2)
        methods[0].xRead = { PageChecksums.read($0, into: $1, count: $2, at: $3) }
        methods[0].xWrite = { PageChecksums.write($0, from: $1, count: $2, at: $3) }
        file.pointee.pMethods = UnsafePointer(methods)
        var reservedSize = Int32(Self.checksumSize)
        return sqlite3_file_control(connection, "main", SQLITE_FCNTL_RESERVE_BYTES, &reservedSize)
    }

    private static func read(
        _ file: UnsafeMutablePointer<sqlite3_file>?, into bytes: UnsafeMutableRawPointer?, count: Int32,
        at position: Int64
    ) -> Int32 {
        let code = originalMethods(of: file).xRead(file, bytes, count, position)
        guard code == SQLITE_OK, count >= minimumPageSize else { return code }
        let page = UnsafeRawBufferPointer(start: bytes, count: Int(count))
        return page.suffix(checksumSize).elementsEqual(checksum(of: page, at: position)) ? SQLITE_OK : SQLITE_CORRUPT
    }

    private static func write(
        _ file: UnsafeMutablePointer<sqlite3_file>?, from bytes: UnsafeRawPointer?, count: Int32, at position: Int64
    ) -> Int32 {
        precondition(count >= minimumPageSize, "SQLite writes whole pages to a database file")
        let page = UnsafeRawBufferPointer(start: bytes, count: Int(count))
        var stored = Array(page)
        stored.removeLast(checksumSize)
        stored += checksum(of: page, at: position)
        return originalMethods(of: file).xWrite(file, stored, count, position)
    }

    private static func originalMethods(of file: UnsafeMutablePointer<sqlite3_file>?) -> sqlite3_io_methods {
        guard let file else { preconditionFailure("SQLite passes the file to its methods") }
        return file.pointee.pMethods[1]
    }

    /// It depends on the page's number too, so that a page in the wrong place is damage.
    private static func checksum(of page: UnsafeRawBufferPointer, at position: Int64) -> [UInt8] {
        let number = UInt32(truncatingIfNeeded: position / Int64(page.count))
        let content = UnsafeRawBufferPointer(rebasing: page.dropLast(checksumSize))
        return withUnsafeBytes(of: CRC32C.extending(number, with: content).bigEndian) { Array($0) }
    }
}
