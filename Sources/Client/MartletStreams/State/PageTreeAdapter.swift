import CMartletSQLite

/// Sends SQLite's reads and writes of a database file to a `PageTree` in that file.
final class PageTreeAdapter {
    /// C functions capture nothing, so they find the tree behind their file's methods.
    private struct Context {
        let methods: sqlite3_io_methods
        let tree: PageTree
    }

    private typealias FilePointer = UnsafeMutablePointer<sqlite3_file>?

    private let context = UnsafeMutablePointer<Context>.allocate(capacity: 1)

    /// Takes over the file of a connection that has run no statement yet. Close that before releasing this object.
    init(file: SQLiteFile, tree: PageTree) {
        var methods = file.methods
        // Later versions can map the file into memory, which would bypass the tree.
        methods.iVersion = 1
        methods.xRead = { PageTreeAdapter.read($0, into: $1, count: Int($2), at: Int($3)) }
        methods.xWrite = { PageTreeAdapter.write($0, from: $1, count: Int($2), at: Int($3)) }
        methods.xFileSize = { file, size in
            size?.pointee = Int64(PageTreeAdapter.tree(of: file).pageCount * PageTree.pageSize)
            return SQLITE_OK
        }
        // Only a vacuum or a rollback makes a database shorter, and neither is used.
        methods.xTruncate = { _, _ in SQLITE_IOERR }
        context.initialize(to: Context(methods: methods, tree: tree))
        file.pointer.pointee.pMethods = context.pointer(to: \.methods)
    }

    deinit {
        context.deinitialize(count: 1)
        context.deallocate()
    }

    var tree: PageTree { context.pointee.tree }

    private static func read(_ file: FilePointer, into bytes: UnsafeMutableRawPointer?, count: Int, at position: Int)
        -> Int32
    {
        let (number, start) = position.quotientAndRemainder(dividingBy: PageTree.pageSize)
        guard start + count <= PageTree.pageSize else { return SQLITE_CORRUPT }
        let tree = tree(of: file)
        do {
            let page = try tree.readPage(number)
            page[start...].withUnsafeBytes { source in
                if let address = source.baseAddress { bytes?.copyMemory(from: address, byteCount: count) }
            }
            return number < tree.pageCount ? SQLITE_OK : SQLiteFile.shortRead
        } catch {
            return error.code
        }
    }

    private static func write(_ file: FilePointer, from bytes: UnsafeRawPointer?, count: Int, at position: Int) -> Int32
    {
        guard count == PageTree.pageSize else { return SQLITE_CORRUPT }
        let page = Array(UnsafeRawBufferPointer(start: bytes, count: count))
        do {
            try tree(of: file).write(page, toPage: position / PageTree.pageSize)
            return SQLITE_OK
        } catch {
            return error.code
        }
    }

    private static func tree(of file: FilePointer) -> PageTree {
        guard let methods = file?.pointee.pMethods else { preconditionFailure("SQLite passes an open file") }
        return UnsafeRawPointer(methods).assumingMemoryBound(to: Context.self).pointee.tree
    }
}
