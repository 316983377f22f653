import CMartletLinux
import Glibc
import Synchronization

/// A file descriptor, closed with the last reference.
final class RealFile: File {
    let path: String
    private let number: Int32
    private let clock: ModificationClock
    /// nil where the kernel remembers the write errors of closed files.
    private let closing: (syncs: ClosingSyncs, inode: ino_t)?
    /// Is only kept up with `closing`.
    private let hasUnsyncedWrites = Atomic(false)

    init(path: String, owning descriptor: Int32, clock: ModificationClock) {
        self.path = path
        self.clock = clock
        number = descriptor
        var status = stat()
        let needsClosingSync = !KernelVersion.current.reportsErrorsOfFileSystem && fstat(descriptor, &status) == 0
        closing = needsClosingSync ? (ClosingSyncs.of(device: status.st_dev), status.st_ino) : nil
    }

    deinit {
        var status = stat()
        let isDeleted = fstat(number, &status) == 0 && status.st_nlink == 0
        if isDeleted {
            // The last `close` of such a file frees its blocks. That takes long for a large one, and waits for a frozen file
            // system. The last reference is often an event loop's, which was still sending from the file.
            runInBackground { [number] in close(number) }
        } else if let closing, hasUnsyncedWrites.load(ordering: .sequentiallyConsistent) {
            closing.syncs.syncAndClose(ClosingSyncs.Entry(descriptor: number, inode: closing.inode, path: path))
        } else {
            close(number)
        }
    }

    var descriptor: Int32? { number }

    func size() throws(FileError) -> Int64 {
        var result = stat()
        _ = try call("fstat", path) { fstat(number, &result) }
        return Int64(result.st_size)
    }

    func read(into buffer: UnsafeMutableRawBufferPointer, at position: Int64) throws(FileError) -> Int {
        guard let base = buffer.baseAddress else { return 0 }
        var done = 0
        while done < buffer.count {
            let count = try call("pread", path) {
                pread(number, base + done, buffer.count - done, off_t(position) + off_t(done))
            }
            if count == 0 { break }
            done += count
        }
        return done
    }

    func readCached(into buffer: UnsafeMutableRawBufferPointer, at position: Int64) throws(FileError) -> Int? {
        guard let base = buffer.baseAddress else { return 0 }
        var done = 0
        while done < buffer.count {
            let count = martlet_pread_nowait(number, base + done, buffer.count - done, off_t(position) + off_t(done))
            if count > 0 {
                done += count
            } else if count == 0 {
                // Linux 5.9 and 5.10 also return 0 for bytes that are not in the cache (`man 2 readv`).
                return try position + Int64(done) < size() ? nil : done
            } else {
                switch errno {
                case EINTR: continue
                // The file system does not know the flag, so that any read may have to wait for the disk.
                case EAGAIN, EOPNOTSUPP: return nil
                case let code: throw FileError("preadv2", path, code: code)
                }
            }
        }
        return done
    }

    func bypassPageCache() { _ = martlet_set_direct(number, true) }

    func write(_ pieces: [UnsafeRawBufferPointer], at position: Int64) throws(FileError) -> Int {
        defer { clock.correctTime(of: number) }
        defer { if closing != nil { hasUnsyncedWrites.store(true, ordering: .sequentiallyConsistent) } }
        do {
            return try writeOnce(pieces, at: position)
        } catch {
            // The device has larger blocks, or this is the rest of a short write.
            guard error.code == EINVAL, martlet_set_direct(number, false) else { throw error }
            return try writeOnce(pieces, at: position)
        }
    }

    private func writeOnce(_ pieces: [UnsafeRawBufferPointer], at position: Int64) throws(FileError) -> Int {
        if pieces.count == 1 {
            return try call("pwrite", path) { pwrite(number, pieces[0].baseAddress, pieces[0].count, off_t(position)) }
        }
        // IOV_MAX; the caller continues a short write.
        let count = min(pieces.count, 1024)
        return try withUnsafeTemporaryAllocation(of: iovec.self, capacity: count) { vector throws(FileError) in
            for index in 0..<count {
                let piece = pieces[index]
                vector[index] = iovec(
                    iov_base: UnsafeMutableRawPointer(mutating: piece.baseAddress), iov_len: piece.count)
            }
            return try call("pwritev", path) { pwritev(number, vector.baseAddress, Int32(count), off_t(position)) }
        }
    }

    func sync() throws(FileError) {
        hasUnsyncedWrites.store(false, ordering: .sequentiallyConsistent)
        _ = try call("fdatasync", path) { fdatasync(number) }
        // This comes last, since the kernel may report an error only to the first of two syncs.
        if let closing { try closing.syncs.confirm(inode: closing.inode) }
    }

    func truncate(to size: Int64) throws(FileError) {
        defer { clock.correctTime(of: number) }
        _ = try call("ftruncate", path) { ftruncate(number, off_t(size)) }
    }

    func allocate(at position: Int64, count: Int64) throws(FileError) {
        defer { clock.correctTime(of: number) }
        do {
            _ = try call("fallocate", path) {
                martlet_fallocate_keep_size(number, off_t(position), off_t(count))
            }
        } catch  where error.code == EOPNOTSUPP || error.code == ENOSYS {
            return
        }
    }
}

/// An exclusive `flock`: it belongs to the open file, so that a second opening in the same process is refused as well.
final class RealFileLock: FileLock {
    private let descriptor: Int32

    init(owning descriptor: Int32) { self.descriptor = descriptor }

    deinit { close(descriptor) }

    func release() { flock(descriptor, LOCK_UN) }
}
