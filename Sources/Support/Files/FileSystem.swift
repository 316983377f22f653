/// What the storage engine needs of a disk. `RealFileSystem` is Linux; the tests have a model of it that loses
/// unsynced data in a crash. Calls block: they run on an event loop only where they are known to be short.
public protocol FileSystem: Sendable {
    func open(_ path: String, _ mode: OpenMode) throws(FileError) -> any File
    /// Creates the directory and those above it that are missing.
    func createDirectory(_ path: String) throws(FileError)
    /// Names in the directory, sorted.
    func list(_ directory: String) throws(FileError) -> [String]
    /// nil where nothing has this path.
    func status(_ path: String) throws(FileError) -> FileStatus?
    /// Replaces what stood at `target`. Durable only after `syncDirectory` of both directories.
    func rename(_ source: String, to target: String) throws(FileError)
    func removeFile(_ path: String) throws(FileError)
    /// Removes the directory and all that is in it.
    func removeDirectory(_ path: String) throws(FileError)
    /// Makes the names in the directory (created, renamed, removed) durable.
    func syncDirectory(_ path: String) throws(FileError)
    /// Opens the file system that holds the path.
    func volume(of path: String) throws(FileError) -> any Volume
    /// Takes the advisory lock of this file, created if missing; nil if another process holds it.
    func lock(_ path: String) throws(FileError) -> (any FileLock)?
    /// Total and usable bytes of the file system that holds the path.
    func space(_ path: String) throws(FileError) -> (total: Int64, usable: Int64)
    /// How many threads `mapConcurrently` may use. It is 1 by default, so that a model of a disk is deterministic.
    var concurrency: Int { get }
    /// Files that change from now on get at least this time, in milliseconds since 1970, even if the system's clock is
    /// behind. It does not block.
    func setEarliestModificationTime(_ timestamp: Int64)
}

extension FileSystem {
    /// A model of a disk has a clock of its own.
    public func setEarliestModificationTime(_ timestamp: Int64) {}
}

/// An open file. Closed when the last reference goes, so that a reader keeps a deleted file's bytes.
public protocol File: AnyObject, Sendable {
    /// The path at which the file was opened; it may have been renamed since.
    var path: String { get }
    /// What `sendfile` can read from; nil in a simulation.
    var descriptor: Int32? { get }
    func size() throws(FileError) -> Int64
    /// Reads until the buffer is full or the file ends; the number of bytes read.
    func read(into buffer: UnsafeMutableRawBufferPointer, at position: Int64) throws(FileError) -> Int
    /// Like `read`, but returns nil instead of waiting for the disk.
    func readCached(into buffer: UnsafeMutableRawBufferPointer, at position: Int64) throws(FileError) -> Int?
    /// Writes the pieces one after another; the number of bytes written, which may be short.
    func write(_ pieces: [UnsafeRawBufferPointer], at position: Int64) throws(FileError) -> Int
    /// Makes the bytes and the length durable (`fdatasync`).
    func sync() throws(FileError)
    func truncate(to size: Int64) throws(FileError)
    /// Reserves space on the disk without changing the length.
    func allocate(at position: Int64, count: Int64) throws(FileError)
    /// Has later writes from an `AlignedBuffer` go past the page cache (`O_DIRECT`), where the file system can do that. They still
    /// need a sync. The file must not be read through this object afterwards.
    func bypassPageCache()
}

/// A file system as a whole, by a directory in it. Closed when the last reference goes.
public protocol Volume: AnyObject, Sendable {
    /// Makes durable all that was written to the file system (`syncfs`). A write error since the volume was opened is
    /// thrown once, also where a sync of a file or another volume has met it before.
    func sync() throws(FileError)
    /// Whether `sync` is one call for all files. Otherwise it is quicker to sync only those that were written.
    var syncsAtOnce: Bool { get }
    /// Whether many released files still wait for their sync, and so hold their descriptors. See `BackgroundClosing`.
    var hasClosingBacklog: Bool { get }
    /// Blocks while `hasClosingBacklog`.
    func waitOutClosingBacklog()
}

extension Volume {
    public var syncsAtOnce: Bool { true }

    public var hasClosingBacklog: Bool { false }

    public func waitOutClosingBacklog() {}
}

/// Held until released or the process ends.
public protocol FileLock: AnyObject, Sendable {
    func release()
}

public enum OpenMode: Sendable {
    /// The file must exist.
    case read
    case readWrite
    /// Created if missing, kept if not.
    case readWriteCreate
    /// Created, or emptied if there was one.
    case replace
    /// Created so that only its owner may read it (mode 0600). The file must not exist.
    case createPrivate
}

public struct FileStatus: Sendable, Equatable {
    public var size: Int64
    public var isDirectory: Bool
    /// Milliseconds since 1970.
    public var modified: Int64

    public init(size: Int64, isDirectory: Bool, modified: Int64) {
        self.size = size
        self.isDirectory = isDirectory
        self.modified = modified
    }
}

/// A call to the disk that failed, with the number that the kernel gave (`errno`).
public struct FileError: Error, Sendable, Equatable {
    public var operation: String
    public var path: String
    public var code: Int32

    public init(_ operation: String, _ path: String, code: Int32) {
        self.operation = operation
        self.path = path
        self.code = code
    }

    /// ENOSPC or EDQUOT: goes away by itself when space is made.
    public var isOutOfSpace: Bool { code == 28 || code == 122 }
    /// ENFILE or EMFILE: goes away when files are closed.
    public var isOutOfDescriptors: Bool { code == 23 || code == 24 }
    /// Out of space or of descriptors: nothing is broken, and a later attempt may succeed.
    public var isTransient: Bool { isOutOfSpace || isOutOfDescriptors }
    /// EIO or EROFS: the device or its file system is broken.
    public var isDiskFailure: Bool { code == 5 || code == 30 }
    /// ENOENT.
    public var isMissing: Bool { code == 2 }
    /// ENOTDIR: what the path has above its last part is a file.
    public var isOfNoDirectory: Bool { code == 20 }
}

extension File {
    /// A file that is not a real one has no page cache.
    public func bypassPageCache() {}

    /// Writes all pieces; a short write is continued.
    ///
    /// - Throws: if a write fails or makes no progress. Some bytes may have been written.
    public func writeAll(_ pieces: [UnsafeRawBufferPointer], at position: Int64) throws(FileError) {
        let total = pieces.reduce(0) { $0 + $1.count }
        var done = total == 0 ? 0 : try write(pieces, at: position)
        while done < total {
            guard done > 0 else { throw FileError("write", path, code: 5) }
            let count = try write(rest(of: pieces, after: done), at: position + Int64(done))
            guard count > 0 else { throw FileError("write", path, code: 5) }
            done += count
        }
    }

    /// - Throws: if a write fails or makes no progress. Some bytes may have been written.
    public func writeAll(_ bytes: [UInt8], at position: Int64) throws(FileError) {
        try bytes.withUnsafeBufferPointer { (buffer) throws(FileError) in
            try writeAll([UnsafeRawBufferPointer(buffer)], at: position)
        }
    }
}

/// The pieces without their first `count` bytes.
private func rest(of pieces: [UnsafeRawBufferPointer], after count: Int) -> [UnsafeRawBufferPointer] {
    var skipped = 0
    var rest: [UnsafeRawBufferPointer] = []
    for piece in pieces {
        let start = min(max(count - skipped, 0), piece.count)
        if start < piece.count { rest.append(UnsafeRawBufferPointer(rebasing: piece[start...])) }
        skipped += piece.count
    }
    return rest
}
