import MartletBugInjection
import MartletBytes
import MartletCollections
import MartletKafkaMessages
import MartletRecords

/// Stands for a record's key. Two keys with the same hash are ordered as if they were one, which loses no guarantee.
public typealias KeyHash = Int64

/// What a group needs to know of a record to defer it.
struct ScannedRecord: Equatable, Sendable {
    /// What the header `martlet-deliver-at` says.
    enum RequestedTime: Equatable, Sendable {
        case absent
        /// In milliseconds since 1970, and not negative.
        case at(Int64)
        case invalid
        /// The record's batch cannot be decoded.
        case unreadable
    }

    /// Leaves room to add any delay without an overflow.
    static let latestTimestamp: Int64 = 1 << 60

    let offset: Int64
    /// In milliseconds since 1970, from 0 to `latestTimestamp`; nil if the record has none.
    var timestamp: Int64?
    var key: KeyHash?
    var requestedTime = RequestedTime.absent
}

/// All records that a share group can get from a range of offsets.
public struct LogScan: Equatable, Sendable {
    /// The parts of a group's state that read the log. Each has a scan of its own, so that none waits for another.
    public enum Purpose: CaseIterable, Sendable {
        /// The records that the group has not reached yet.
        case newRecords
        /// The next records of keys, where `KeyQueues` had no room to remember them.
        case waitingRecords
        /// All waiting records of the keys of which the log may have lost some, for reports.
        case recount
        /// The next records to fall due, where `Schedule` had no room to remember them.
        case scheduledRecords
        /// The scheduled record with the lowest offset, for reports and resets.
        case firstScheduledRecord
        /// The `ScheduledKeys`, which a new leader does not know.
        case scheduledKeys
    }

    private static var maximumRecords: Int { Threshold.shareDeferral.isSmall ? 5 : 16 << 10 }
    private static let maximumDecompressedBytes = 256 << 20

    public private(set) var offsets: Range<Int64>
    var records: ArraySlice<ScannedRecord> = []

    /// Makes the scan of offsets at which the log has no records.
    public init(ofEmpty offsets: Range<Int64>) { self.offsets = offsets }

    /// Scans the first of the offsets. It may decompress, so it is for a worker thread.
    ///
    /// - Parameters:
    ///   - bytes: the log's batches, from the one that has the first offset or follows it.
    ///   - aborted: drops the batches that the group does not read.
    /// - Returns: nil if the first batch is damaged.
    package init?(of wanted: Range<Int64>, in bytes: UnsafeRawBufferPointer, skipping aborted: AbortedTransactionFilter)
    {
        offsets = wanted.lowerBound..<wanted.lowerBound
        let scratch = CodecScratch()
        var aborted = aborted
        var batches = RecordBatches(bytes)
        var decompressedBytes = 0
        while offsets != wanted, !isFull, decompressedBytes < Self.maximumDecompressedBytes {
            guard let batch = try? batches.next(), batch.isChecksumValid else { break }
            let header = batch.header
            let end = max(min(header.nextOffset, wanted.upperBound), offsets.upperBound)
            // The filter has to see control batches too, since they end its transactions.
            let isAborted = aborted.drops(batch)
            if isAborted || header.attributes.isControl || header.recordCount <= 0 {
                extend(to: end)
            } else if let size = addRecords(of: batch, below: end, scratch: scratch) {
                decompressedBytes += size
            } else {
                addUnreadableRecords(from: header.baseOffset, below: end)
                // The attempt may have decompressed as much as a whole scan is allowed to.
                break
            }
        }
        guard !offsets.isEmpty else { return nil }
    }

    /// The key of the record at an offset; nil if it has none, or there is no such record.
    public func key(at offset: Int64) -> KeyHash? {
        let index = records.partitionPoint { $0.offset >= offset }
        guard index < records.endIndex, records[index].offset == offset else { return nil }
        return records[index].key
    }

    /// Ends the scan after at most so many records.
    mutating func truncate(toRecords count: Int) {
        guard let firstDropped = records.dropFirst(count).first else { return }
        offsets = offsets.lowerBound..<firstDropped.offset
        // The copy frees the memory of the others.
        records = ArraySlice(Array(records.prefix(count)))
    }

    private var isFull: Bool { records.count >= Self.maximumRecords }

    private mutating func extend(to end: Int64) { offsets = offsets.lowerBound..<end }

    /// Returns the size of the batch's decompressed records. If they are malformed, it adds none and returns nil.
    private mutating func addRecords(of batch: RecordBatchView, below end: Int64, scratch: CodecScratch) -> Int? {
        let header = batch.header
        guard let codec = header.attributes.compression else { return nil }
        let previousCount = records.count
        var position = offsets.upperBound
        var scanEnd = end
        do {
            let bytes = try scratch.decompress(batch.storedRecords, codec, limit: Self.maximumDecompressedBytes)
            var stored = RecordIterator(bytes, count: header.recordCount)
            // It reads to the batch's end even when the scan is full, so that every scan finds the same batches malformed.
            while let record = try stored.next() {
                let offset = header.offset(of: record)
                guard position <= offset, offset < scanEnd else { continue }
                position = offset + 1
                records.append(ScannedRecord(record, at: offset, timestamp: header.timestamp(of: record)))
                if isFull { scanEnd = position }
            }
            extend(to: scanEnd)
            return bytes.count
        } catch {
            records.removeLast(records.count - previousCount)
            return nil
        }
    }

    /// A batch that a producer has malformed never gets better, and must not block the records behind it.
    private mutating func addUnreadableRecords(from baseOffset: Int64, below end: Int64) {
        var offset = min(max(baseOffset, offsets.upperBound), end)
        while offset < end, !isFull {
            records.append(ScannedRecord(offset: offset, requestedTime: .unreadable))
            offset += 1
        }
        extend(to: offset)
    }
}

extension ScannedRecord {
    fileprivate init(_ record: RecordView, at offset: Int64, timestamp: Int64) {
        self.offset = offset
        self.timestamp = timestamp < 0 ? nil : min(timestamp, Self.latestTimestamp)
        if let bytes = record.key {
            var hash = StableHash()
            hash.combine(bytes)
            key = hash.value
        }
        // The last of several headers counts, as with `lastHeader` in Kafka's clients.
        for header in record.headers where header.key.elementsEqual(DeliverAtHeader.name.utf8) {
            if let value = header.value, let time = DeliverAtHeader.time(in: value) {
                requestedTime = .at(time)
            } else {
                requestedTime = .invalid
            }
        }
    }
}
