import MartletBytes
import MartletKafkaClientCore
import MartletRecords

/// A copy of one partition's records from one response, which their `ConsumerRecord`s share.
final class FetchedChunk: Sendable {
    struct Entry {
        let offset: Int64
        let timestamp: Int64
        /// The positions of fields in `bytes`: the key; the value; then key and value of each header.
        let key: Int
        let value: Int
        let headerCount: Int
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
            let (key, value) = (write(record.key), write(record.value))
            entries.append(
                Entry(
                    offset: record.offset, timestamp: record.timestamp, key: key, value: value,
                    headerCount: record.headers.count))
            guard !record.headers.isEmpty else { return }
            for header in record.headers { _ = (write(header.key), write(header.value)) }
        }

        mutating func append(offset: Int64, timestamp: Int64, key: [UInt8]?, value: [UInt8]?, headers: [Header]) {
            let keyPosition = write(copyOf: key)
            let valuePosition = write(copyOf: value)
            entries.append(
                Entry(
                    offset: offset, timestamp: timestamp, key: keyPosition, value: valuePosition,
                    headerCount: headers.count))
            for header in headers {
                _ = write(copyOf: Array(header.key.utf8))
                _ = write(copyOf: header.value)
            }
        }

        private mutating func write(copyOf field: [UInt8]?) -> Int {
            guard let field else { return write(nil) }
            return field.withUnsafeBytes { write($0) }
        }

        /// Leaves out the records from `nextOffset` on.
        consuming func finish(_ partition: CorePartition, nextOffset: Int64) -> FetchedChunk {
            while let last = entries.last, last.offset >= nextOffset { entries.removeLast() }
            let size = max(size, bytes.capacity) + 128
            return FetchedChunk(partition, entries, bytes, pool, nextOffset: nextOffset, size: size)
        }

        /// A field is its length, or -1 for null, and its bytes.
        @inline(__always)
        private mutating func write(_ field: UnsafeRawBufferPointer?) -> Int {
            let position = bytes.count
            withUnsafeBytes(of: Int32(field?.count ?? -1)) { bytes.append(contentsOf: $0) }
            if let field { bytes.append(contentsOf: field) }
            return position
        }
    }

    let partition: CorePartition
    let entries: [Entry]
    /// The memory that it takes, roughly.
    let size: Int
    /// Beyond the last record if markers or aborted records follow it.
    private let nextOffset: Int64
    private let bytes: [UInt8]
    private let pool: Shared<BufferPool>?

    private init(
        _ partition: CorePartition, _ entries: [Entry], _ bytes: [UInt8], _ pool: Shared<BufferPool>?,
        nextOffset: Int64, size: Int
    ) {
        (self.partition, self.entries, self.bytes) = (partition, entries, bytes)
        (self.pool, self.nextOffset, self.size) = (pool, nextOffset, size)
    }

    deinit { pool?.withLock { [bytes] in $0.recycle(bytes) } }

    /// The consumer's position after so many records.
    func position(after count: Int) -> Int64 { count < entries.count ? entries[count].offset : nextOffset }

    func field(at position: Int) -> [UInt8]? { withField(at: position) { $0.map(Array.init) } }

    func withField<Result>(at position: Int, _ body: (UnsafeRawBufferPointer?) throws -> Result) rethrows -> Result {
        let count = length(at: position)
        return try bytes.withUnsafeBytes {
            try body(count < 0 ? nil : UnsafeRawBufferPointer(rebasing: $0[(position + 4)..<(position + 4 + count)]))
        }
    }

    func headers(of entry: Entry) -> [Header] {
        var position = entry.value
        func next() -> [UInt8]? {
            position += 4 + max(length(at: position), 0)
            return field(at: position)
        }
        guard entry.headerCount > 0 else { return [] }
        return (0..<entry.headerCount).map { _ in Header(String(decoding: next() ?? [], as: UTF8.self), next()) }
    }

    private func length(at position: Int) -> Int {
        bytes.withUnsafeBytes { Int($0.loadUnaligned(fromByteOffset: position, as: Int32.self)) }
    }
}
