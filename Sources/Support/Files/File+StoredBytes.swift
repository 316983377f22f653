import Glibc

extension File {
    /// What a direct read demands of its position, its length and its memory.
    static var blockSize: Int { 4096 }

    /// Reads from the disk itself, and not from the page cache, where the file system can do that. What is only in the cache
    /// is written first. `body` gets fewer bytes if the file ends earlier.
    ///
    /// - Throws: if the read fails.
    public func withStoredBytes<Result>(
        at position: Int64, count: Int, _ body: (UnsafeRawBufferPointer) -> Result
    ) throws(FileError) -> Result {
        let block = Self.blockSize
        let lead = Int(position % Int64(Self.blockSize))
        let buffer = UnsafeMutableRawBufferPointer.allocate(
            byteCount: (lead + count + block - 1) / block * block, alignment: block)
        defer { buffer.deallocate() }
        let start = position - Int64(lead)
        let end = try readStored(into: buffer, at: start)
        return body(UnsafeRawBufferPointer(rebasing: buffer.prefix(end).dropFirst(lead).prefix(count)))
    }

    /// As `withStoredBytes`, for a position and a buffer that are aligned to `blockSize`.
    func readStored(into buffer: UnsafeMutableRawBufferPointer, at position: Int64) throws(FileError) -> Int {
        if let count = try readDirectly(into: buffer, at: position) { return count }
        return try read(into: buffer, at: position)
    }

    /// nil if the file system has no direct reads.
    private func readDirectly(into buffer: UnsafeMutableRawBufferPointer, at position: Int64) throws(FileError) -> Int?
    {
        guard let descriptor else { return nil }
        do throws(FileError) {
            // By its descriptor, because the file may have another name by now, or none.
            let direct = try call("open", path) {
                open("/proc/self/fd/\(descriptor)", O_RDONLY | O_CLOEXEC | __O_DIRECT)
            }
            defer { close(direct) }
            return try call("pread", path) { pread(direct, buffer.baseAddress, buffer.count, off_t(position)) }
        } catch  where error.code == EINVAL || error.isMissing {
            return nil
        }
    }
}
