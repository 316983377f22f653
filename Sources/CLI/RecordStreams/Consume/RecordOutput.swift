import MartletBytes
import MartletKafkaClientCore
import MartletTopicRecords

/// Collects output, so that many records are written at once.
package struct RecordOutput {
    private static let flushSize = 64 << 10

    let format: OutputFormat
    /// The text that stands for null.
    let null: [UInt8]
    /// Whether the output goes to a terminal, which then gets the colours of a template.
    let isForTerminal: Bool
    /// Writes the collected output. Returns false if nothing more can be written.
    let write: ([UInt8]) -> Bool
    /// By default, keys and values are printed as they are.
    package var decoder = RecordDecoder()
    /// nil if all records are printed.
    package var filter: RecordFilter?
    /// The number of records that were added.
    private(set) var count = 0
    private var hint: DecodingHint
    private var pending: [UInt8] = []
    /// False once a write has failed. Its records are lost, so no later flush may report that all is written.
    private var isWritable = true

    package init(format: OutputFormat, null: [UInt8], isForTerminal: Bool, write: @escaping ([UInt8]) -> Bool) {
        self.format = format
        self.null = null
        self.isForTerminal = isForTerminal
        self.write = write
        if case .raw = format { hint = DecodingHint(recordsLeft: 0) } else { hint = DecodingHint() }
    }

    /// Adds a record to the output, if it matches the filter.
    ///
    /// - Returns: false if nothing more can be written.
    mutating func append(_ record: ConsumedRecord, _ partition: TopicPartition) -> Bool {
        if decoder.decodesNothing { hint.examine(record, partition) }
        if let filter, !filter.matches(record, in: partition) { return filter.decoder.schemas?.failure == nil }
        guard let decoded = decoder.decodesNothing ? [:] : decoder.decode(record, of: partition) else { return false }
        format.append(record, partition, decoded, null: null, isForTerminal: isForTerminal, to: &pending)
        count += 1
        return pending.count < RecordOutput.flushSize || flush()
    }

    /// Formats a record that is written later.
    package mutating func text(of record: ConsumedRecord, _ partition: TopicPartition) -> [UInt8] {
        if decoder.decodesNothing { hint.examine(record, partition) }
        guard let decoded = decoder.decodesNothing ? [:] : decoder.decode(record, of: partition) else { return [] }
        var text: [UInt8] = []
        format.append(record, partition, decoded, null: null, isForTerminal: isForTerminal, to: &text)
        return text
    }

    /// Writes the collected output.
    ///
    /// - Returns: false if nothing more can be written.
    mutating func flush() -> Bool {
        if isWritable, !pending.isEmpty { isWritable = write(pending) }
        pending.removeAll(keepingCapacity: true)
        return isWritable
    }
}
