import MartletFiles
import MartletRecords

/// The stored list of what compaction has left of each segment. It shows that a file is an older version of itself, whose
/// batches all have the right checksums. Without it:
///
/// 1. Compaction removes a value from the first segment, and later its tombstone from the second one.
/// 2. The first file is set back. The value is there again, and nothing deletes it.
///
/// Compaction never adds a record, and never ends a segment earlier. So a list that is outdated itself makes no file damaged.
struct CompactedSegments {
    /// A line with four numbers. Other lines are skipped.
    struct Entry {
        var offsets: Range<Int64>
        var size: Int64 = 0
        var recordCount: Int64 = 0
    }

    private let location: LogLocation
    /// By base offset.
    private(set) var entries: [Int64: Entry] = [:]

    private var path: String { "\(location.directory)/\(LogFiles.compactedSegments)" }

    /// A missing or damaged file counts as empty. The next compaction lists all its segments again.
    init(in location: LogLocation) throws(FileError) {
        self.location = location
        let bytes = try location.fileSystem.readAll(path) ?? []
        for line in TextCheckpoint.decode(bytes) ?? [] {
            let fields = line.compactMap { Int64($0) }
            if fields.count == 4, 0 <= fields[0], fields[0] < fields[1] {
                entries[fields[0]] = Entry(offsets: fields[0]..<fields[1], size: fields[2], recordCount: fields[3])
            }
        }
    }

    /// Lists a segment whose file has its final name, in place of those that it replaces and those before `firstOffset`.
    mutating func add(_ segment: Segment, firstOffset: Int64) throws(FileError) {
        let offsets = segment.baseOffset..<segment.nextOffset
        if let known = entries[segment.baseOffset], known.offsets == offsets, known.size == segment.size { return }
        entries = entries.filter { $0.key >= firstOffset && !offsets.contains($0.key) }
        entries[segment.baseOffset] = try measure(segment, upTo: segment.nextOffset)
        _ = try storeUnlessDiskFull()
    }

    /// Durably forgets offsets that come from another copy from now on, since that one may be compacted less.
    static func forget(_ offsets: Range<Int64>, in location: LogLocation) throws(FileError) {
        var list = try CompactedSegments(in: location)
        let kept = list.entries.filter { !$0.value.offsets.overlaps(offsets) }
        guard kept.count < list.entries.count else { return }
        list.entries = kept
        let isStored = try list.storeUnlessDiskFull()
        if !isStored { try location.fileSystem.removeIfPresent(list.path) }
        try location.fileSystem.syncDirectory(location.directory)
    }

    /// Whether the file of a sealed segment may have records that compaction has removed.
    func isOutdated(_ segment: Segment) throws(FileError) -> Bool {
        guard let listed = entries[segment.baseOffset], listed.size != segment.size, !segment.isEmpty,
            listed.recordCount < listed.offsets.count
        else { return false }
        let found = try measure(segment, upTo: listed.offsets.upperBound)
        // A file that ends inside a batch was truncated, and its other batches stay readable.
        let isFromBeforeMerge = found.size == segment.size && found.offsets.upperBound < listed.offsets.upperBound
        return isFromBeforeMerge || found.recordCount > listed.recordCount
    }

    /// Reads the headers of the batches before an offset, or before the first damage.
    private func measure(_ segment: Segment, upTo end: Int64) throws(FileError) -> Entry {
        let base = segment.baseOffset
        let file = try location.fileSystem.open(location.path(base, .log), .read)
        var walker = BatchWalker(file, .blocking, from: 0, to: segment.size, expectedOffset: base)
        var found = Entry(offsets: base..<base)
        do throws(ReadFailure) {
            while let header = try walker.next() {
                found.offsets = base..<header.nextOffset
                if header.baseOffset >= end { break }
                found.size = walker.position
                found.recordCount += Int64(header.recordCount)
            }
        } catch {
            if case .file(let cause) = error { throw cause }
        }
        return found
    }

    private func storeUnlessDiskFull() throws(FileError) -> Bool {
        var lines: [String] = []
        for (base, entry) in entries.sorted(by: { $0.key < $1.key }) {
            lines.append("\(base) \(entry.offsets.upperBound) \(entry.size) \(entry.recordCount)")
        }
        return try location.fileSystem.replaceUnlessDiskFull(path, with: TextCheckpoint.encode(lines), sync: true)
    }
}

extension LogRecoverer {
    /// Compares the sealed segments with the list. The log is read again from the first outdated one.
    mutating func checkCompactedSegments() throws(ReadFailure) {
        let list = try disk { () throws(FileError) in try CompactedSegments(in: location) }
        listedEnd = list.entries.values.map(\.offsets.upperBound).max() ?? 0
        for index in segments.indices.dropLast() {
            guard list.entries[segments[index].baseOffset] != nil else { continue }
            let isOutdated = try disk { () throws(FileError) in try list.isOutdated(segments[index]) }
            segments[index].version = isOutdated ? .outdated : .compacted
            if isOutdated { try rebuild(from: segments[index].baseOffset) }
        }
    }
}
