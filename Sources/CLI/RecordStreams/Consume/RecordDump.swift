import MartletPlainText
import MartletRecords
import MartletTextFormats
import MartletTopicRecords

/// The records of `martlet log dump`.
extension [UInt8] {
    /// Appends a line for each record.
    ///
    /// - Returns: false if not all records can be read.
    package mutating func appendRecords(of batch: RecordBatchView, _ scratch: CodecScratch, asJSON: Bool) -> Bool {
        do {
            guard let codec = batch.header.attributes.compression else { throw CodecError.corrupt }
            defer { scratch.trim() }
            let bytes = try scratch.decompress(batch.storedRecords, codec, limit: Int(Int32.max))
            var records = RecordIterator(bytes, count: batch.header.recordCount)
            while let record = try records.next() {
                if asJSON { appendObject(record, batch.header) } else { appendRecord(record, batch.header) }
            }
            return true
        } catch {
            let object = JSON(members: ["error": .string("\(error)")])
            append(contentsOf: (asJSON ? "\(object)\n" : "  RECORDS CANNOT BE READ: \(error)\n").utf8)
            return false
        }
    }

    private mutating func appendObject(_ record: RecordView, _ header: RecordBatchHeader) {
        append(
            contentsOf: "{\"offset\":\(header.offset(of: record)),\"timestamp\":\(header.timestamp(of: record))".utf8)
        finishJSON(key: record.key, value: record.value, headers: record.headers)
        append(UInt8(ascii: "\n"))
    }

    private mutating func appendRecord(_ record: RecordView, _ header: RecordBatchHeader) {
        let timestamp = header.timestamp(of: record)
        append(contentsOf: "  \(header.offset(of: record)) \(Instant.text(timestamp)) key=".utf8)
        appendShown(record.key)
        append(contentsOf: " value=".utf8)
        appendShown(record.value)
        for header in record.headers {
            append(UInt8(ascii: " "))
            appendShown(header.key)
            append(UInt8(ascii: "="))
            appendShown(header.value)
        }
        append(UInt8(ascii: "\n"))
    }

    /// Appends text in quotes, other bytes as base64, or `null`.
    private mutating func appendShown(_ bytes: UnsafeRawBufferPointer?) {
        guard let bytes else { return append(contentsOf: "null".utf8) }
        if String(validating: bytes, as: UTF8.self) != nil {
            appendJSON(bytes)
        } else {
            append(contentsOf: "base64:\(Base64.encode(bytes))".utf8)
        }
    }
}
