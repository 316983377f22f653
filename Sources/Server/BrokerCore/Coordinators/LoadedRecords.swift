import MartletBugInjection
import MartletBytes
import MartletCoordination
import MartletFiles
import MartletLogStorage
import MartletPartitions
import MartletRecords

/// The records of a coordinator in one part of its log. Read and decoded on the blocking pool.
package struct LoadedRecords<Record: CoordinatorRecord>: Sendable {
    /// How many bytes of the log are read at a time.
    static var windowBytes: Int { Threshold.coordinatorLoad.isSmall ? 2_048 : 4 << 20 }
    private static var maximumDecompressedBytes: Int { 64 << 20 }

    package struct Batch: Sendable {
        package var records: [Record] = []
        /// The batch's role in a transaction; nil outside of one.
        package let transaction: TransactionPart?
    }

    package private(set) var batches: [Batch] = []
    /// Describes what could not be read; nil if everything could. Records behind it were read if that was possible.
    package private(set) var problem: String?

    package init(batches bytes: [UInt8]) { bytes.withUnsafeBytes { decode($0) } }

    init(_ read: LogRead) {
        do throws(FileError) {
            try FetchedRecords.file(read).bytes().withUnsafeBytes { decode($0) }
        } catch {
            problem = "\(error)"
        }
    }

    private mutating func decode(_ bytes: UnsafeRawBufferPointer) {
        let scratch = CodecScratch()
        var stored = RecordBatches(bytes)
        while true {
            do throws(RecordBatchError) {
                guard let batch = try stored.next() else { return }
                let header = batch.header
                if !header.attributes.isControl {
                    let isTransactional = header.attributes.isTransactional
                    batches.append(Batch(transaction: isTransactional ? .records(of: header.producer) : nil))
                    decode(batch, scratch: scratch)
                } else if let marker = TransactionMarker(batch) {
                    batches.append(Batch(transaction: .marker(marker)))
                }
            } catch {
                problem = "\(error)"
                return
            }
        }
    }

    private mutating func decode(_ batch: RecordBatchView, scratch: CodecScratch) {
        do {
            let bytes = try scratch.decompress(
                batch.storedRecords, batch.header.attributes.compression ?? .none,
                limit: LoadedRecords.maximumDecompressedBytes
            )
            var records = RecordIterator(bytes, count: batch.header.recordCount)
            while let record = try records.next() { decode(record, at: batch.header.baseOffset) }
        } catch {
            problem = "batch at offset \(batch.header.baseOffset): \(error)"
        }
    }

    private mutating func decode(_ record: RecordView, at baseOffset: Int64) {
        guard let key = record.key else { return }
        do throws(DecodeError) {
            if let record = try Record.decode(key: ByteCursor(key), value: record.value.map(ByteCursor.init)) {
                batches[batches.count - 1].records.append(record)
            }
        } catch {
            problem = "offset \(baseOffset + Int64(record.offsetDelta)): \(error)"
        }
    }
}
