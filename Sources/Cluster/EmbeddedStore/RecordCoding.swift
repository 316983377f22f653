import MartletBytes
import MartletMetadata

extension MetadataRecord {
    /// - Parameter offset: the offset of the batch or snapshot, for the error.
    static func decoded(
        _ records: [EncodedRecord], at offset: Int64
    ) throws(StoreError) -> [MetadataRecord] {
        do throws(MetadataRecordError) {
            var decodedRecords: [MetadataRecord] = []
            decodedRecords.reserveCapacity(records.count)
            for record in records {
                decodedRecords.append(
                    try record.payload.withUnsafeBufferPointer { (fields) throws(MetadataRecordError) in
                        try MetadataRecord(
                            type: record.type, version: record.version, fields: UnsafeRawBufferPointer(fields))
                    })
            }
            return decodedRecords
        } catch {
            throw .record(offset: offset, error)
        }
    }
}

extension EncodedRecord {
    init(_ record: MetadataRecord) {
        var writer = ByteWriter()
        record.encodeFields(into: &writer)
        self.init(type: record.type, version: record.version, payload: writer.bytes)
    }
}
