public import MartletBytes

/// A file as it will be once some bytes in memory are written to it.
public final class PatchedFile: ReadOnlyFile {
    public struct Patch: Sendable {
        public let position: Int64
        public let bytes: Slice

        @inlinable
        public init(position: Int64, bytes: Slice) {
            self.position = position
            self.bytes = bytes
        }

        @inlinable public var end: Int64 { position + Int64(bytes.count) }
    }

    public let base: any File
    /// No patch begins before this position.
    public let patchedFrom: Int64
    private let patches: [Patch]
    /// The positions that the last patches cover without a gap.
    private let covered: Range<Int64>
    private let end: Int64

    /// - Parameter patches: where they overlap, the later one counts.
    public init(_ base: any File, _ patches: [Patch]) {
        self.base = base
        self.patches = patches
        let last = patches.last?.end ?? 0
        var first = Int64.max
        var start = last
        var end = last
        for patch in patches.reversed() {
            if patch.end == start { start = patch.position }
            first = min(first, patch.position)
            end = max(end, patch.end)
        }
        patchedFrom = first
        covered = start..<last
        self.end = end
    }

    public var path: String { base.path }

    /// - Throws: if the size of the underlying file cannot be read.
    public func size() throws(FileError) -> Int64 { max(try base.size(), end) }

    /// - Throws: if the underlying file cannot be read.
    public func read(into buffer: UnsafeMutableRawBufferPointer, at position: Int64) throws(FileError) -> Int {
        patch(buffer, at: position, read: covers(buffer, at: position) ? 0 : try base.read(into: buffer, at: position))
    }

    /// - Throws: if the underlying file cannot be read.
    public func readCached(into buffer: UnsafeMutableRawBufferPointer, at position: Int64) throws(FileError) -> Int? {
        if covers(buffer, at: position) { return patch(buffer, at: position, read: 0) }
        return try base.readCached(into: buffer, at: position).map { patch(buffer, at: position, read: $0) }
    }

    private func covers(_ buffer: UnsafeMutableRawBufferPointer, at position: Int64) -> Bool {
        position >= covered.lowerBound && position + Int64(buffer.count) <= covered.upperBound
    }

    /// Completes a buffer whose first `read` bytes are from the underlying file. Returns how many bytes it has then.
    private func patch(_ buffer: UnsafeMutableRawBufferPointer, at position: Int64, read: Int) -> Int {
        let count = max(read, Int(min(end - position, Int64(buffer.count))))
        UnsafeMutableRawBufferPointer(rebasing: buffer[read..<count]).initializeMemory(as: UInt8.self, repeating: 0)
        let wanted = position..<(position + Int64(count))
        for patch in patches where patch.end > wanted.lowerBound && patch.position < wanted.upperBound {
            let part = wanted.clamped(to: patch.position..<patch.end)
            patch.bytes.withUnsafeBytes { bytes in
                let source = bytes.dropFirst(Int(part.lowerBound - patch.position)).prefix(part.count)
                UnsafeMutableRawBufferPointer(rebasing: buffer[Int(part.lowerBound - position)...])
                    .copyMemory(from: UnsafeRawBufferPointer(rebasing: source))
            }
        }
        return count
    }
}

extension File {
    /// Writes the patches, with one call for those that follow each other without a gap.
    ///
    /// - Throws: if a write fails. Some bytes may have been written.
    public func writeAll(_ patches: [PatchedFile.Patch]) throws(FileError) {
        var pieces: [UnsafeRawBufferPointer] = []
        pieces.reserveCapacity(patches.count)
        // The pieces point into the patches.
        defer { withExtendedLifetime(patches) {} }
        for index in patches.indices {
            pieces.append(patches[index].bytes.withUnsafeBytes { $0 })
            if index + 1 < patches.count, patches[index + 1].position == patches[index].end { continue }
            try writeAll(pieces, at: patches[index + 1 - pieces.count].position)
            pieces.removeAll(keepingCapacity: true)
        }
    }
}
