import MartletFiles

/// An entry of an index file: a key and the value that belongs to it, big-endian.
struct SparseIndexEntry<Key: FixedWidthInteger & Sendable>: Sendable, Equatable {
    static var size: Int { MemoryLayout<Key>.size + MemoryLayout<UInt32>.size }

    fileprivate let key: Key
    fileprivate let value: UInt32

    fileprivate init(key: Key, value: UInt32) {
        self.key = key
        self.value = value
    }

    /// - Parameter bytes: at least `size` bytes.
    init(_ bytes: UnsafeRawBufferPointer) {
        key = Key(bigEndian: bytes.loadUnaligned(as: Key.self))
        value = UInt32(bigEndian: bytes.loadUnaligned(fromByteOffset: MemoryLayout<Key>.size, as: UInt32.self))
    }

    /// - Parameter destination: has space for `size` bytes.
    func store(at destination: UnsafeMutableRawPointer) {
        destination.storeBytes(of: key.bigEndian, as: Key.self)
        destination.storeBytes(of: value.bigEndian, toByteOffset: MemoryLayout<Key>.size, as: UInt32.self)
    }
}

/// The last offset of a batch, and where the batch begins in the log file.
typealias OffsetIndexEntry = SparseIndexEntry<UInt32>

extension OffsetIndexEntry {
    /// The offset of the batch's last record, less the segment's base offset.
    var relativeOffset: UInt32 { key }
    var position: UInt32 { value }

    init(relativeOffset: UInt32, position: UInt32) { self.init(key: relativeOffset, value: position) }
}

/// The largest timestamp up to a place in the segment, and the last offset of the batch that has it.
typealias TimeIndexEntry = SparseIndexEntry<Int64>

extension TimeIndexEntry {
    /// Milliseconds since 1970.
    var timestamp: Int64 { key }
    /// The offset of the batch's last record, less the segment's base offset.
    var relativeOffset: UInt32 { value }

    init(timestamp: Int64, relativeOffset: UInt32) { self.init(key: timestamp, value: relativeOffset) }
}

/// An index whose older entries are in a file, and the newest ones still in memory.
///
/// Entries that are read may be damaged: the caller compares an entry with the batch that it points to.
struct SparseIndex<Key: FixedWidthInteger & Sendable>: Sendable {
    typealias Entry = SparseIndexEntry<Key>

    /// The number of entries in the file, which ends with the last of them.
    private(set) var storedCount = 0
    private(set) var pending: [Entry] = []
    private(set) var last: Entry?

    init() {}

    init(storedCount: Int, last: Entry?) {
        self.storedCount = storedCount
        self.last = last
    }

    var count: Int { storedCount + pending.count }
    var storedSize: Int64 { Int64(storedCount * Entry.size) }

    mutating func append(_ entry: Entry) {
        pending.append(entry)
        last = entry
    }

    /// The bytes of the first `count` entries that are not in the file yet.
    func encodePending(_ count: Int) -> [UInt8] {
        // With a capacity of 0 the initializer writes to the empty array that all threads share.
        guard count > 0 else { return [] }
        return [UInt8](unsafeUninitializedCapacity: count * Entry.size) { bytes, filled in
            guard let start = bytes.baseAddress else { return }
            for index in 0..<count { pending[index].store(at: start + index * Entry.size) }
            filled = count * Entry.size
        }
    }

    /// Notes that the first `count` pending entries were written to the file.
    mutating func stored(_ count: Int) {
        storedCount += count
        if count == pending.count { pending = [] } else { pending.removeFirst(count) }
    }

    /// The state that `append` changes, for `revert`.
    struct Mark: Sendable {
        fileprivate var count: Int
        fileprivate var last: Entry?
    }

    var mark: Mark { Mark(count: count, last: last) }

    mutating func revert(to mark: Mark) {
        precondition(mark.count >= storedCount, "an index entry was stored before its batch was written")
        pending.removeLast(count - mark.count)
        last = mark.last
    }
}

typealias OffsetIndex = SparseIndex<UInt32>
typealias TimeIndex = SparseIndex<Int64>

extension SparseIndex {
    /// The last entry that satisfies `isBelow`, and its index. `isBelow` must be true for a prefix of the entries.
    /// `file` is called only if the entries in memory do not suffice.
    func floor(
        _ file: () throws(ReadFailure) -> any File, _ mode: ReadMode, where isBelow: (Entry) -> Bool
    ) throws(ReadFailure) -> (index: Int, entry: Entry)? {
        if let first = pending.first, isBelow(first) {
            var low = 0
            var high = pending.count
            while high - low > 1 {
                let middle = (low + high) / 2
                if isBelow(pending[middle]) { low = middle } else { high = middle }
            }
            return (storedCount + low, pending[low])
        }
        if storedCount == 0 { return nil }
        return try floorInFile(try file(), mode, where: isBelow)
    }

    /// The entry at an index below `count`.
    func entry(
        at index: Int, _ file: () throws(ReadFailure) -> any File, _ mode: ReadMode
    ) throws(ReadFailure) -> Entry {
        if index >= storedCount { return pending[index - storedCount] }
        return try withEntries(in: index..<(index + 1), of: try file(), mode) { $0[0] }
    }

    private func floorInFile(
        _ file: any File, _ mode: ReadMode, where isBelow: (Entry) -> Bool
    ) throws(ReadFailure) -> (index: Int, entry: Entry)? {
        // The search ends with one read of at most so many entries.
        let page = 256
        var low = -1
        var high = storedCount
        while high - low > page {
            let middle = (low + high) / 2
            let entry = try entries(in: middle..<(middle + 1), of: file, mode)
            if isBelow(entry[0]) { low = middle } else { high = middle }
        }
        return try withEntries(in: max(low, 0)..<high, of: file, mode) { entries in
            var found: (index: Int, entry: Entry)?
            var low = 0
            var high = entries.count
            while low < high {
                let middle = (low + high) / 2
                let entry = entries[middle]
                if isBelow(entry) {
                    found = (entries.first + middle, entry)
                    low = middle + 1
                } else {
                    high = middle
                }
            }
            return found
        }
    }

    /// Entries as read from the file.
    private struct StoredEntries {
        /// The index of the first of these entries.
        let first: Int
        let bytes: UnsafeRawBufferPointer

        var count: Int { bytes.count / Entry.size }

        subscript(index: Int) -> Entry { Entry(UnsafeRawBufferPointer(rebasing: bytes[(index * Entry.size)...])) }
    }

    func entries(in range: Range<Int>, of file: any File, _ mode: ReadMode) throws(ReadFailure) -> [Entry] {
        try withEntries(in: range, of: file, mode) { entries in (0..<entries.count).map { entries[$0] } }
    }

    private func withEntries<Result>(
        in range: Range<Int>, of file: any File, _ mode: ReadMode, _ body: (StoredEntries) -> Result
    ) throws(ReadFailure) -> Result {
        let count = range.count * Entry.size
        return try withUnsafeTemporaryAllocation(byteCount: count, alignment: 8) { buffer throws(ReadFailure) in
            let read = try file.read(into: buffer, at: Int64(range.lowerBound * Entry.size), mode)
            guard read == count else { throw .badIndex }
            return body(StoredEntries(first: range.lowerBound, bytes: UnsafeRawBufferPointer(buffer)))
        }
    }
}
