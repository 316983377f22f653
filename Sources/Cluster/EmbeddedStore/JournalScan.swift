/// The contents of a journal file, and whether its end is damaged.
///
/// Each append is synced before the next one is written. So a power loss can damage only the last frame, and only in
/// one way: some of its sectors were never written. They read as zeros, or are missing at the end of the file. That is
/// a torn tail, which was never acknowledged. Any other failed check means damage to acknowledged data.
struct JournalScan {
    enum Tail: Equatable {
        case none
        /// The last bytes of the file were never synced.
        case torn(bytes: Int)
    }

    var header: FileHeader
    var batches: [JournalBatch] = []
    var tail = Tail.none
    /// The range of the last intact frame in the file.
    var lastFrame: Range<Int>

    /// The offset after the last record.
    var endOffset: Int64 { batches.last?.endOffset ?? header.offset }
    var controllerEpoch: Int32 { batches.last?.controllerEpoch ?? header.controllerEpoch }

    /// Whether the journal ends as `EmbeddedStore.close` leaves it: with an empty frame that does not change the
    /// controller epoch.
    var isClosed: Bool {
        guard tail == .none, let last = batches.last, last.records.isEmpty else { return false }
        return last.controllerEpoch == (batches.dropLast().last?.controllerEpoch ?? header.controllerEpoch)
    }

    /// The smallest unit in which disks write. Larger sectors consist of whole units, so this size covers them too.
    private static let sectorSize = 512

    init(_ bytes: UnsafeRawBufferPointer, path: String) throws(StoreError) {
        header = try FileHeader(.journal, of: bytes, path: path)
        lastFrame = FileHeader.size..<FileHeader.size
        while lastFrame.upperBound < bytes.count {
            let position = lastFrame.upperBound
            let damage: StoreError.Damage
            switch Frame.decode(UnsafeRawBufferPointer(rebasing: bytes[position...])) {
            case .batch(let batch, let size):
                if batch.firstOffset == endOffset, batch.controllerEpoch >= controllerEpoch {
                    batches.append(batch)
                    lastFrame = position..<position + size
                    continue
                }
                damage = .sequence
            case .malformed: damage = .records
            case .damaged, .incomplete:
                if JournalScan.isTorn(bytes, at: position, offset: endOffset) {
                    tail = .torn(bytes: bytes.count - position)
                    return
                }
                damage = .frame
            }
            throw .corrupt(path: path, position: Int64(position), damage)
        }
    }

    /// Whether a power loss can be the reason why the frame at this position is damaged.
    private static func isTorn(_ bytes: UnsafeRawBufferPointer, at position: Int, offset: Int64) -> Bool {
        let rest = UnsafeRawBufferPointer(rebasing: bytes[position...])
        guard rest.count > Frame.prefixSize else { return true }
        // A later intact frame was written after the sync of this one, so a power loss cannot have damaged this one.
        if Frame.nextIntact(in: rest, from: offset) != nil { return false }
        let length = Int(UInt32(bigEndian: rest.loadUnaligned(as: UInt32.self)))
        let checksum = UInt32(bigEndian: rest.loadUnaligned(fromByteOffset: 4, as: UInt32.self))
        let content = UnsafeRawBufferPointer(rebasing: rest[Frame.prefixSize...])
        let end: Int
        if content.count >= Frame.fixedSize, Frame.checksum(content) == checksum {
            // Only the length is wrong. A power loss can cause that only if a sector begins within the length field.
            end = position + 4
        } else if length < Frame.fixedSize || length > Frame.maximumSize {
            end = bytes.count
        } else if length > content.count {
            return true
        } else {
            end = position + Frame.prefixSize + length
        }
        return hasUnwrittenSector(bytes, position..<end)
    }

    /// Whether the part of a sector that lies in the range has only zeros.
    private static func hasUnwrittenSector(_ bytes: UnsafeRawBufferPointer, _ range: Range<Int>) -> Bool {
        var start = range.lowerBound
        while start < range.upperBound {
            let end = min((start / sectorSize + 1) * sectorSize, range.upperBound)
            if bytes[start..<end].allSatisfy({ $0 == 0 }) { return true }
            start = end
        }
        return false
    }
}
