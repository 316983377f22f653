import Bytes
import KafkaClientCore
import Records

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
        private var bytes: ByteWriter
        private var entries: [Entry] = []

        init(capacity: Int) { bytes = ByteWriter(capacity: capacity) }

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

        /// Leaves out the records from `nextOffset` on.
        consuming func finish(_ partition: CorePartition, nextOffset: Int64) -> FetchedChunk {
            while let last = entries.last, last.offset >= nextOffset { entries.removeLast() }
            let size = max(size, bytes.capacity) + 128
            return FetchedChunk(partition, entries, bytes.finish(), nextOffset: nextOffset, size: size)
        }

        /// A field is its length, or -1 for null, and its bytes.
        @inline(__always)
        private mutating func write(_ field: UnsafeRawBufferPointer?) -> Int {
            let position = bytes.count
            bytes.write(Int32(field?.count ?? -1))
            if let field { bytes.write(field) }
            return position
        }
    }

    let partition: CorePartition
    let entries: [Entry]
    /// The memory that it takes, roughly.
    let size: Int
    /// Beyond the last record if markers or aborted records follow it.
    private let nextOffset: Int64
    private let bytes: Buffer

    private init(_ partition: CorePartition, _ entries: [Entry], _ bytes: Buffer, nextOffset: Int64, size: Int) {
        (self.partition, self.entries, self.bytes, self.nextOffset, self.size) = (
            partition, entries, bytes, nextOffset, size
        )
    }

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
        return (0..<entry.headerCount).map { _ in Header(String(decoding: next() ?? [], as: UTF8.self), next()) }
    }

    private func length(at position: Int) -> Int {
        bytes.withUnsafeBytes { Int(Int32(bigEndian: $0.loadUnaligned(fromByteOffset: position, as: Int32.self))) }
    }
}
