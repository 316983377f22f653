import CMartletZlib
import MartletBytes

/// Why a message of format 0 or 1 cannot be written as a batch.
public struct DamagedLegacyMessage: Error, Equatable, Sendable {
    public let offset: Int64
}

/// Messages of formats 0 and 1, which Kafka wrote before version 0.11 and still serves from old segments.
public enum LegacyMessages {
    /// The records of a fetch with every old message as a batch of format 2, at the same offsets; nil if there is no old one.
    ///
    /// One message, or one compressed set of them, always gives one batch, wherever the fetch began. An incomplete entry at the
    /// end is left out.
    ///
    /// - Parameter limit: how many bytes a compressed set may decompress to.
    /// - Throws: if an old message is corrupt.
    public static func upgrade(
        _ bytes: UnsafeRawBufferPointer, scratch: CodecScratch, limit: Int
    ) throws(DamagedLegacyMessage) -> Buffer? {
        guard Entries(rest: bytes).contains(where: \.isLegacy) else { return nil }
        var output = ByteWriter(capacity: bytes.count)
        for entry in Entries(rest: bytes) {
            guard entry.isLegacy else {
                output.write(entry.bytes)
                continue
            }
            guard let batch = try? batch(of: Message(entry), scratch, limit) else {
                throw DamagedLegacyMessage(offset: entry.offset)
            }
            batch.withUnsafeBytes { output.write($0) }
        }
        return output.finish()
    }

    private static func batch(of outer: Message, _ scratch: CodecScratch, _ limit: Int) throws -> Buffer {
        let messages = outer.compression == .none ? [outer] : try unpack(outer, scratch, limit)
        guard let first = messages.first, first.offset >= 0 else { throw DecodeError.invalidLength }
        var records = ByteWriter()
        var lastDelta: Int32 = -1
        for message in messages {
            guard let delta = Int32(exactly: message.offset &- first.offset), delta > lastDelta else {
                throw DecodeError.invalidNumber
            }
            lastDelta = delta
            let fields = RecordFields(
                timestampDelta: message.timestamp &- first.timestamp, offsetDelta: delta, key: message.key,
                value: message.value)
            records.writeRecord(fields, headers: [])
        }
        var header = RecordBatchHeader(
            attributes: BatchAttributes(compression: outer.compression), baseTimestamp: first.timestamp,
            maxTimestamp: outer.isLogAppendTime ? outer.timestamp : messages.map(\.timestamp).max() ?? -1,
            producerId: -1, producerEpoch: -1, baseSequence: -1, recordCount: Int32(messages.count))
        header.baseOffset = first.offset
        header.lastOffsetDelta = lastDelta
        if outer.isLogAppendTime { header.attributes.timestampType = .logAppendTime }
        var batch = ByteWriter(capacity: records.count + RecordBatchHeader.size)
        batch.skipBatchHeader()
        // This runs on an event loop, where gzip's default level would take too long.
        let level = outer.compression == .gzip ? 1 : outer.compression.defaultLevel
        records.withUnsafeBytes { scratch.compress($0, outer.compression, level: level, into: &batch) }
        batch.completeBatch(header)
        return batch.finish()
    }

    /// The messages of a compressed set with their absolute offsets. They are valid until the scratch is used again.
    private static func unpack(_ outer: Message, _ scratch: CodecScratch, _ limit: Int) throws -> [Message] {
        guard let packed = outer.value else { throw DecodeError.unexpectedNull }
        let unpacked =
            outer.magic == 0 && outer.compression == .lz4
            ? try withRepairedHeader(packed).withUnsafeBytes { try scratch.decompress($0, .lz4, limit: limit) }
            : try scratch.decompress(packed, outer.compression, limit: limit)
        var messages = try Entries(rest: unpacked).map(Message.init)
        guard messages.allSatisfy({ $0.compression == .none }), let last = messages.last else {
            throw DecodeError.invalidLength
        }
        // In format 1 the inner offsets are relative, and the outer one is that of the last message (KIP-31).
        let base = outer.magic == 1 ? outer.offset &- last.offset : 0
        for index in messages.indices { messages[index].offset &+= base }
        return messages
    }

    /// In format 0 Kafka computed the checksum of an lz4 frame's header over the wrong bytes (KIP-57).
    private static func withRepairedHeader(_ frame: UnsafeRawBufferPointer) -> [UInt8] {
        var repaired = Array(frame)
        guard repaired.count > 14 else { return repaired }
        let hasContentSize = repaired[4] & 0b1000 != 0
        let checksumIndex = hasContentSize ? 14 : 6
        repaired[checksumIndex] = UInt8(truncatingIfNeeded: xxHash32(short: repaired[4..<checksumIndex]) >> 8)
        return repaired
    }

    /// xxHash32 with the seed 0, of fewer than 16 bytes.
    private static func xxHash32(short bytes: ArraySlice<UInt8>) -> UInt32 {
        let primes: [UInt32] = [2_654_435_761, 2_246_822_519, 3_266_489_917, 668_265_263, 374_761_393]
        func rotated(_ value: UInt32, by bits: UInt32) -> UInt32 { value << bits | value >> (32 - bits) }
        var hash = primes[4] &+ UInt32(bytes.count)
        var rest = bytes
        while rest.count >= 4 {
            let word = rest.prefix(4).reversed().reduce(UInt32(0)) { $0 << 8 | UInt32($1) }
            hash = rotated(hash &+ word &* primes[2], by: 17) &* primes[3]
            rest = rest.dropFirst(4)
        }
        for byte in rest { hash = rotated(hash &+ UInt32(byte) &* primes[4], by: 11) &* primes[0] }
        hash = (hash ^ hash >> 15) &* primes[1]
        hash = (hash ^ hash >> 13) &* primes[2]
        return hash ^ hash >> 16
    }
}

/// A message or a batch. All formats have the offset, the length and the magic at the same places.
private struct Entry {
    let offset: Int64
    let bytes: UnsafeRawBufferPointer

    var isLegacy: Bool { bytes[RecordBatchHeader.Position.magic] < 2 }
}

/// Ends in front of an entry that is incomplete, or too short to have a magic.
private struct Entries: Sequence, IteratorProtocol {
    var rest: UnsafeRawBufferPointer

    mutating func next() -> Entry? {
        var cursor = ByteCursor(rest)
        guard let offset = try? cursor.int64(), let length = try? cursor.int32(), length > 4,
            Int(length) <= cursor.remaining
        else { return nil }
        let size = RecordBatchHeader.logOverhead + Int(length)
        defer { rest = UnsafeRawBufferPointer(rebasing: rest[size...]) }
        return Entry(offset: offset, bytes: UnsafeRawBufferPointer(rebasing: rest[..<size]))
    }
}

private struct Message {
    var offset: Int64
    let magic: Int8
    let compression: Compression
    let isLogAppendTime: Bool
    /// -1 in format 0.
    let timestamp: Int64
    let key: UnsafeRawBufferPointer?
    let value: UnsafeRawBufferPointer?

    init(_ entry: Entry) throws(DecodeError) {
        var cursor = ByteCursor(entry.bytes)
        try cursor.skip(RecordBatchHeader.logOverhead)
        let checksum = try cursor.uint32()
        let covered = cursor.rest
        let computed = crc32(0, covered.baseAddress?.assumingMemoryBound(to: UInt8.self), UInt32(covered.count))
        guard entry.isLegacy, computed == UInt(checksum) else { throw .invalidNumber }
        offset = entry.offset
        magic = try cursor.int8()
        let attributes = try cursor.uint8()
        guard let codec = Compression(rawValue: attributes & 7), codec != .zstd else { throw .unsupportedVersion }
        compression = codec
        isLogAppendTime = magic == 1 && attributes & 8 != 0
        timestamp = magic == 1 ? try cursor.int64() : -1
        func field() throws(DecodeError) -> UnsafeRawBufferPointer? {
            guard let length = try cursor.bytesLength(compact: false) else { return nil }
            return try cursor.take(length)
        }
        key = try field()
        value = try field()
        guard cursor.remaining == 0 else { throw .invalidLength }
    }
}
