import MartletBytes
import MartletCommandSession
import MartletKafkaClientCore
import MartletRegistryProtocol
import MartletSchemaRegistry
import MartletTopicRecords

/// Suggests `--decode` once, if one of the first values names a schema.
struct DecodingHint {
    var recordsLeft = 1_000

    @inline(__always)
    mutating func examine(_ record: ConsumedRecord, _ partition: TopicPartition) {
        guard recordsLeft > 0 else { return }
        recordsLeft -= 1
        guard record.framed(.value) != nil else { return }
        recordsLeft = 0
        Terminal.current().writeError(
            "note: values of \(partition.topic) seem to have a schema; --decode prints them as JSON\n")
    }
}
