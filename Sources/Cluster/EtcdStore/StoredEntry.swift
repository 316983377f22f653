import MartletBytes
import MartletMetadata

/// An entry of the log as it is stored in etcd.
struct StoredEntry: Sendable, Equatable {
    enum Content: Sendable, Equatable {
        case records([UInt8])
        /// The records are too large for one value.
        case parts(StoredParts)
    }

    var id: ProposalID
    var predecessor: ProposalID
    var firstOffset: Int64
    var controllerEpoch: Int32
    /// Milliseconds since 1970.
    var time: Int64
    /// At least 1.
    var recordCount: UInt32
    var content: Content

    var endOffset: Int64 { firstOffset + Int64(recordCount) }

    /// The entry as `head` has it.
    var applied: AppliedEntry {
        AppliedEntry(id: id, position: MetadataPosition(offset: endOffset - 1, controllerEpoch: controllerEpoch))
    }

    func entry(with records: [MetadataRecord]) -> MetadataEntry {
        MetadataEntry(
            id: id, predecessor: predecessor,
            batch: MetadataBatch(
                firstOffset: firstOffset, controllerEpoch: controllerEpoch, time: time, records: records))
    }

    var encoded: [UInt8] {
        StoredValue.encode { writer in
            writer.write(id.value)
            writer.write(predecessor.value)
            writer.write(firstOffset)
            writer.write(controllerEpoch)
            writer.write(time)
            writer.write(recordCount)
            switch content {
            case .records(let bytes):
                writer.write(false)
                writer.write(bytes)
            case .parts(let parts):
                writer.write(true)
                parts.encode(into: &writer)
            }
        }
    }
}

extension StoredEntry {
    init(_ bytes: [UInt8]) throws(StoredValueError) {
        self = try StoredValue.decode(bytes) { (cursor) throws(DecodeError) in
            let entry = StoredEntry(
                id: ProposalID(try cursor.uuid()), predecessor: ProposalID(try cursor.uuid()),
                firstOffset: try cursor.int64(), controllerEpoch: try cursor.int32(), time: try cursor.int64(),
                recordCount: try cursor.uint32(),
                content: try cursor.bool()
                    ? .parts(try StoredParts(from: &cursor)) : .records([UInt8](try cursor.take(cursor.remaining))))
            let end = entry.firstOffset.addingReportingOverflow(Int64(entry.recordCount))
            guard entry.firstOffset >= 0, entry.recordCount > 0, !end.overflow else { throw .invalidNumber }
            return entry
        }
    }
}

/// Metadata records one after the other, each with its length before it.
enum RecordList {
    static func encode(_ records: [MetadataRecord]) -> [UInt8] {
        var writer = ByteWriter()
        for record in records {
            let start = writer.count
            writer.write(Int32(0))
            record.encode(into: &writer)
            writer.overwrite(Int32(writer.count - start - 4), at: start)
        }
        return writer.bytes
    }

    static func decode(_ bytes: [UInt8]) throws(StoredValueError) -> [MetadataRecord] {
        try bytes.withUnsafeBufferPointer { (bytes) throws(StoredValueError) in
            var cursor = ByteCursor(UnsafeRawBufferPointer(bytes))
            var records: [MetadataRecord] = []
            while cursor.remaining > 0 {
                let fields: UnsafeRawBufferPointer
                do throws(DecodeError) {
                    fields = try cursor.take(Int(try cursor.int32()))
                } catch {
                    throw .malformed(error)
                }
                do throws(MetadataRecordError) {
                    records.append(try MetadataRecord(fields))
                } catch {
                    throw .record(error)
                }
            }
            return records
        }
    }
}
