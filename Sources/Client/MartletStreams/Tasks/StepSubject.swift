import MartletClient

/// The input record or the due entry that a task has handled in a step, for an error or a letter about it.
struct StepSubject {
    let description: String
    let record: ConsumerRecord?
    let key: [UInt8]?
    let value: [UInt8]?
    /// The headers that say where `key` and `value` come from.
    let origin: [Header]

    init(_ record: ConsumerRecord) {
        description = "\(record)"
        self.record = record
        key = record.key
        value = record.value
        origin = [
            Header("__streams.errors.topic", record.topic), Header("__streams.errors.offset", "\(record.offset)"),
            Header("__streams.errors.partition", "\(record.partition)"),
        ]
    }

    init(dueKey: [UInt8], entry: Entry?, of changelog: TopicPartition) {
        description = "a due entry of \(changelog)"
        record = nil
        key = dueKey
        value = entry?.changelogValue
        origin = [
            Header("__streams.errors.topic", changelog.topic),
            Header("__streams.errors.partition", "\(changelog.partition)"),
        ]
    }
}
