import Bytes
import KafkaClientCore
import TopicRecords

/// Collects output, so that many records are written at once.
package struct RecordOutput {
    private static let flushSize = 64 << 10

    let format: OutputFormat
    /// The text that stands for null.
    let null: [UInt8]
    /// Writes the collected output. Returns false if nothing more can be written.
    let write: ([UInt8]) -> Bool
    /// nil if keys and values are printed as they are.
    package var decoder: SchemaDecoder?
    private var pending: [UInt8] = []

    package init(format: OutputFormat, null: [UInt8], write: @escaping ([UInt8]) -> Bool) {
        self.format = format
        self.null = null
        self.write = write
    }

    /// Adds a record to the output.
    ///
    /// - Returns: false if nothing more can be written.
    mutating func append(_ record: ConsumedRecord, _ partition: TopicPartition) -> Bool {
        guard let decoded = decoder == nil ? [:] : decoder?.decode(record, of: partition) else { return false }
        format.append(record, partition, decoded, null: null, to: &pending)
        return pending.count < RecordOutput.flushSize || flush()
    }

    /// Writes the collected output.
    ///
    /// - Returns: false if nothing more can be written.
    mutating func flush() -> Bool {
        guard !pending.isEmpty else { return true }
        defer { pending.removeAll(keepingCapacity: true) }
        return write(pending)
    }
}
