import MartletBytes
import MartletKafkaClientCore
import MartletRecords

/// A copy of one partition's records from one response, which their `ConsumerRecord`s share.
final class FetchedChunk: Sendable {
    struct Entry {
        let offset: Int64
        let timestamp: Int64
        /// Where the key begins in `bytes`. The value follows, and then the key and the value of each header, each behind
        /// its length in 4 bytes.
        fileprivate let start: Int
        fileprivate let keyLength: Int32
        fileprivate let valueLength: Int32
        fileprivate let headerCount: Int32
        let leaderEpoch: Int32

        var key: Field { Field(start: start, length: keyLength) }
        var value: Field { Field(start: key.end, length: valueLength) }
    }

    /// A key or a value in `bytes`.
    struct Field {
        fileprivate let start: Int
        /// -1 for null.
        fileprivate let length: Int32

        fileprivate var end: Int { start + Int(max(length, 0)) }
    }

    /// Collects the records of a chunk.
    struct Builder: ~Copyable {
        private let pool: Shared<BufferPool>?
        private var bytes: [UInt8]
        private var entries: [Entry] = []

        init(capacity: Int, pool: Shared<BufferPool>? = nil) {
            self.pool = pool
            bytes = pool?.withLock { $0.take(capacity: capacity) } ?? []
            bytes.removeAll(keepingCapacity: true)
            bytes.reserveCapacity(capacity)
        }

        var size: Int { bytes.count + entries.count * MemoryLayout<Entry>.stride }

        mutating func append(_ record: ConsumedRecord) {
            append(
                offset: record.offset, leaderEpoch: record.leaderEpoch, timestamp: record.timestamp, key: record.key,
                value: record.value, headerCount: record.headers.count)
            guard !record.headers.isEmpty else { return }
            for header in record.headers { appendHeader(key: header.key, value: header.value) }
        }

        /// So many calls of `appendHeader` have to follow.
        @inline(__always)
        mutating func append(
            offset: Int64, leaderEpoch: Int32, timestamp: Int64, key: UnsafeRawBufferPointer?,
            value: UnsafeRawBufferPointer?, headerCount: Int
        ) {
            entries.append(
                Entry(
                    offset: offset, timestamp: timestamp, start: bytes.count, keyLength: Int32(key?.count ?? -1),
                    valueLength: Int32(value?.count ?? -1), headerCount: Int32(headerCount), leaderEpoch: leaderEpoch))
            if let key { bytes.append(contentsOf: key) }
            if let value { bytes.append(contentsOf: value) }
        }

        mutating func appendHeader(key: UnsafeRawBufferPointer?, value: UnsafeRawBufferPointer?) {
            appendWithLength(key)
            appendWithLength(value)
        }

        /// Leaves out the records from `end` on.
        consuming func finish(_ partition: CorePartition, at end: CoreLogPosition) -> FetchedChunk {
            while let last = entries.last, last.offset >= end.offset { entries.removeLast() }
            let size = max(size, bytes.capacity) + 128
            return FetchedChunk(partition, entries, bytes, pool, end: end, size: size)
        }

        private mutating func appendWithLength(_ field: UnsafeRawBufferPointer?) {
            withUnsafeBytes(of: Int32(field?.count ?? -1)) { bytes.append(contentsOf: $0) }
            if let field { bytes.append(contentsOf: field) }
        }
    }

    let partition: CorePartition
    let entries: [Entry]
    /// The memory that it takes, roughly.
    let size: Int
    /// Beyond the last record if markers or aborted records follow it.
    let end: CoreLogPosition
    private let bytes: [UInt8]
    private let pool: Shared<BufferPool>?

    private init(
        _ partition: CorePartition, _ entries: [Entry], _ bytes: [UInt8], _ pool: Shared<BufferPool>?,
        end: CoreLogPosition, size: Int
    ) {
        self.partition = partition
        self.entries = entries
        self.bytes = bytes
        self.pool = pool
        self.end = end
        self.size = size
    }

    deinit { pool?.withLock { [bytes] in $0.recycle(bytes) } }

    /// The consumer's position after so many records.
    func position(after count: Int) -> CoreLogPosition {
        guard count < entries.count else { return end }
        return CoreLogPosition(
            topicID: end.topicID, offset: entries[count].offset, leaderEpoch: entries[count].leaderEpoch)
    }

    func copy(of field: Field) -> [UInt8]? { withBytes(of: field) { $0.map(Array.init) } }

    func withBytes<Result>(of field: Field, _ body: (UnsafeRawBufferPointer?) throws -> Result) rethrows -> Result {
        guard field.length >= 0 else { return try body(nil) }
        return try bytes.withUnsafeBytes { try body(UnsafeRawBufferPointer(rebasing: $0[field.start..<field.end])) }
    }

    func headers(of entry: Entry) -> [Header] {
        guard entry.headerCount > 0 else { return [] }
        var previous = entry.value
        return (0..<entry.headerCount).map { _ in
            let key = field(after: previous)
            let value = field(after: key)
            previous = value
            return Header(String(decoding: copy(of: key) ?? [], as: UTF8.self), copy(of: value))
        }
    }

    private func field(after previous: Field) -> Field {
        let length = bytes.withUnsafeBytes { $0.loadUnaligned(fromByteOffset: previous.end, as: Int32.self) }
        return Field(start: previous.end + 4, length: length)
    }
}
