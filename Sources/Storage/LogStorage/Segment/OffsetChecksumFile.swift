import MartletFiles

/// The stored `OffsetChecksums` of a log that has gaps. It also lists the segments without a gap, so that recovery need not
/// search them.
///
/// Each segment has a line of numbers:
///
/// 1. Its base offset, its next offset and its size.
/// 2. The start, end, base offset and checksum of its last batch. They are 0 if that batch is not known.
/// 3. The start, the end and the two sums of each block.
struct OffsetChecksumFile: Sendable, Equatable {
    /// By the base offset of the segment.
    var entries: [Int64: OffsetChecksums] = [:]

    init(of segments: [Segment]) {
        for segment in segments where segment.offsetChecksums.size > 0 {
            entries[segment.baseOffset] = segment.offsetChecksums
        }
    }

    /// A missing or damaged file counts as empty.
    init(in location: LogLocation) throws(FileError) {
        let bytes = try location.fileSystem.readAll(Self.path(in: location)) ?? []
        for line in TextCheckpoint.decode(bytes) ?? [] {
            let fields = line.compactMap { Int64($0) }
            if let checksums = Self.decode(fields) { entries[fields[0]] = checksums }
        }
    }

    /// Replaces the file. Its name is durable after the next sync of the directory.
    func storeUnlessDiskFull(in location: LogLocation, sync: Bool = true) throws(FileError) -> Bool {
        let lines = entries.sorted { $0.key < $1.key }.map { Self.encode($0.value, baseOffset: $0.key) }
        return try location.fileSystem.replaceUnlessDiskFull(
            Self.path(in: location), with: TextCheckpoint.encode(lines), sync: sync)
    }

    /// Replaces a file that may cover batches which leave the log. On a full disk it removes that file. Otherwise:
    ///
    /// 1. A follower truncates a batch at offset 9. Its producer sends it again, and it gets offset 4 at the same position.
    /// 2. After a crash, the old checksum says that this batch has moved.
    func storeOrRemove(in location: LogLocation, sync: Bool = true) throws(FileError) {
        let isStored = try storeUnlessDiskFull(in: location, sync: sync)
        if !isStored { try location.fileSystem.removeIfPresent(Self.path(in: location)) }
        if sync { try location.fileSystem.syncDirectory(location.directory) }
    }

    /// Durably forgets the segments that begin at these offsets.
    static func forget(_ offsets: Range<Int64>, in location: LogLocation) throws(FileError) {
        var file = try OffsetChecksumFile(in: location)
        guard file.entries.keys.contains(where: offsets.contains) else { return }
        file.entries = file.entries.filter { !offsets.contains($0.key) }
        try file.storeOrRemove(in: location)
    }

    private static func path(in location: LogLocation) -> String { "\(location.directory)/\(LogFiles.offsetChecksums)" }

    private static func encode(_ checksums: OffsetChecksums, baseOffset: Int64) -> String {
        var fields = [baseOffset, checksums.nextOffset, checksums.size]
        let last = checksums.lastBatch ?? OffsetChecksum.Batch(positions: 0..<0, baseOffset: 0, checksum: 0)
        fields += [last.positions.lowerBound, last.positions.upperBound, last.baseOffset, Int64(last.checksum)]
        for block in checksums.blocks {
            fields += [block.positions.lowerBound, block.positions.upperBound, block.offsetSum, block.hashSum]
        }
        return fields.map { String($0) }.joined(separator: " ")
    }

    private static func decode(_ fields: [Int64]) -> OffsetChecksums? {
        let firstBlock = 7
        let fieldsPerBlock = 4
        guard fields.count >= firstBlock, (fields.count - firstBlock).isMultiple(of: fieldsPerBlock) else { return nil }
        let nextOffset = fields[1]
        let size = fields[2]
        func positions(at index: Int) -> Range<Int64>? {
            let start = fields[index]
            let end = fields[index + 1]
            return 0 <= start && start < end && end <= size ? start..<end : nil
        }
        guard fields[0] < nextOffset, size > 0, let checksum = UInt32(exactly: fields[6]) else { return nil }
        let last = positions(at: 3).map {
            OffsetChecksum.Batch(positions: $0, baseOffset: fields[5], checksum: checksum)
        }
        var blocks: [OffsetChecksum] = []
        for index in stride(from: firstBlock, to: fields.count, by: fieldsPerBlock) {
            guard let range = positions(at: index) else { return nil }
            blocks.append(OffsetChecksum(positions: range, offsetSum: fields[index + 2], hashSum: fields[index + 3]))
        }
        return OffsetChecksums(size: size, nextOffset: nextOffset, lastBatch: last, blocks: blocks)
    }
}
