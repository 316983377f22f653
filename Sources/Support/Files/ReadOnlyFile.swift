import Glibc

/// A view of a file that can only be read. Everything else fails with EBADF, as for a file that was opened for reading.
public protocol ReadOnlyFile: File {}

extension ReadOnlyFile {
    public var descriptor: Int32? { nil }

    /// - Throws: always.
    public func write(_ pieces: [UnsafeRawBufferPointer], at position: Int64) throws(FileError) -> Int {
        throw FileError("write", path, code: EBADF)
    }

    /// - Throws: always.
    public func sync() throws(FileError) { throw FileError("sync", path, code: EBADF) }

    /// - Throws: always.
    public func truncate(to size: Int64) throws(FileError) { throw FileError("truncate", path, code: EBADF) }

    /// - Throws: always.
    public func allocate(at position: Int64, count: Int64) throws(FileError) {
        throw FileError("allocate", path, code: EBADF)
    }
}
