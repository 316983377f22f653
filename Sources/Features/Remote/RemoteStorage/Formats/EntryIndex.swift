import MartletBytes
import MartletLogStorage
import MartletMetadata

/// What a reader has to know of an extent or a page in order to find records without downloading all of it.
struct EntryIndex: Sendable, Equatable {
    /// A part of an extent that is downloaded by one request. It has whole batches.
    struct Block: Sendable, Equatable {
        /// The offset after its last batch.
        var endOffset: Int64
        /// Bytes.
        var size: Int
        /// The CRC-32C.
        var checksum: UInt32
        var maxTimestamp: Int64
    }

    /// In their order in the extent. A page has none.
    var blocks: [Block] = []
    /// The largest timestamp of the records, in milliseconds since 1970; -1 if none has any.
    var maxTimestamp: Int64 = -1
    /// The time from which `retention.ms` counts: `maxTimestamp`, or that of the upload if a batch has no timestamp.
    /// A page has that of its first extent.
    var retentionTimestamp: Int64 = 0
    /// Whether an extent's `retentionTimestamp` is known to cover its records without a timestamp. Commit 27d7e6c9
    /// overlooked them beside records that have one. A manifest of version 1 does not say which build has uploaded an
    /// extent, so `UploadTimes` has to supply the age.
    var isAgeVerified = false
    /// Each transaction that begins before this offset has its marker in this entry or in an earlier one. It is -1 if that
    /// is not known, because 0 would tell `SalvageReader` that a transaction from offset 0 is still open.
    var lastStableOffset: Int64 = 0
    /// How many aborted transactions have their markers here. An extent's object lists them right after its batches, in
    /// the format of a `.txnindex` file.
    var abortCount = 0
    /// The CRC-32C of that list.
    var abortsChecksum: UInt32 = 0
}

extension EntryIndex {
    init(ofPage extents: [ManifestEntry]) {
        maxTimestamp = extents.map(\.index.maxTimestamp).max() ?? -1
        retentionTimestamp = extents.first?.index.retentionTimestamp ?? 0
        lastStableOffset = extents.last?.index.lastStableOffset ?? 0
        abortCount = min(extents.map(\.index.abortCount).reduce(0, +), Self.largestCount)
    }
}

/// Where the bucket has a block.
public struct BlockLocation: Sendable, Equatable {
    /// The offsets for which the block counts. Its bytes may have batches before and after these.
    var offsets: Range<Int64>
    let range: ObjectRange
    let maxTimestamp: Int64
}

extension ManifestEntry {
    /// The blocks of an extent that have records within its offsets.
    var blockLocations: [BlockLocation] {
        var locations: [BlockLocation] = []
        var position = location.bytes.lowerBound
        var start = offsets.lowerBound
        for block in index.blocks {
            let bytes = position..<position + block.size
            position = bytes.upperBound
            let end = min(block.endOffset, offsets.upperBound)
            guard start < end else { continue }
            let range = ObjectRange(object: location.object, bytes: bytes, checksum: block.checksum)
            locations.append(BlockLocation(offsets: start..<end, range: range, maxTimestamp: block.maxTimestamp))
            start = end
        }
        return locations
    }

    /// Where an extent's aborted transactions are listed; nil if it has none, and for a page.
    var abortsLocation: ObjectRange? {
        guard kind != .page, index.abortCount > 0 else { return nil }
        let start = location.bytes.upperBound
        let bytes = start..<start + index.abortCount * AbortedTransaction.size
        return ObjectRange(object: location.object, bytes: bytes, checksum: index.abortsChecksum)
    }
}

// MARK: - Stored form

/// A manifest is written in each round, and has some thousand blocks. So offsets and timestamps are stored as differences.
extension EntryIndex {
    /// The most bytes of a block, and the most aborted transactions of an entry. Sums of them cannot overflow.
    private static let largestCount = Int(Int32.max)

    /// - Parameter endOffset: that of the entry.
    func encode(endOffset: Int64, version: UInt8, into writer: inout ByteWriter) {
        writer.writeVarlong(maxTimestamp)
        writer.writeVarlong(retentionTimestamp &- maxTimestamp)
        if version >= 2 { writer.write(isAgeVerified) }
        writer.writeVarlong(endOffset &- lastStableOffset)
        writer.writeVarlong(Int64(abortCount))
        if abortCount > 0 { writer.write(abortsChecksum) }
        writer.writeUnsignedVarint(UInt32(blocks.count))
        for block in blocks {
            writer.writeVarlong(endOffset &- block.endOffset)
            writer.writeVarlong(Int64(block.size))
            writer.write(block.checksum)
            writer.writeVarlong(maxTimestamp &- block.maxTimestamp)
        }
    }

    init(endOffset: Int64, version: UInt8, from cursor: inout ByteCursor) throws(DecodeError) {
        let largestTimestamp = try cursor.varlong()
        maxTimestamp = largestTimestamp
        retentionTimestamp = largestTimestamp &+ (try cursor.varlong())
        if version >= 2 {
            isAgeVerified = try cursor.bool()
        } else {
            // If no record has a timestamp, then every build has stored the time of the upload.
            isAgeVerified = largestTimestamp < 0
        }
        lastStableOffset = endOffset &- (try cursor.varlong())
        abortCount = try Self.count(from: &cursor)
        if abortCount > 0 { abortsChecksum = try cursor.uint32() }
        blocks = try cursor.elements(minimumSize: 7) { cursor throws(DecodeError) in
            Block(
                endOffset: endOffset &- (try cursor.varlong()), size: try Self.count(from: &cursor),
                checksum: try cursor.uint32(), maxTimestamp: largestTimestamp &- (try cursor.varlong()))
        }
        guard blocks.allSatisfy({ $0.size > 0 }) else { throw .invalidLength }
    }

    private static func count(from cursor: inout ByteCursor) throws(DecodeError) -> Int {
        let count = try cursor.naturalNumber()
        guard count <= largestCount else { throw .invalidLength }
        return Int(count)
    }
}
