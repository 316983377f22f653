import MartletBytes
import MartletKafkaClientCore
import MartletRuntime

/// What the console consumer reads, how it prints it, and when it ends.
struct ConsoleConsumerPlan {
    enum Source {
        /// One partition, without a group.
        case partition(TopicPartition, from: StartPosition)
        /// A topic, as a member of the group.
        case topic(String)
        /// The topics whose whole name matches, as a member of the group.
        case pattern(TopicPattern)
    }

    let source: Source
    /// Whether a pattern leaves out the internal topics.
    let excludesInternalTopics: Bool
    /// Its topics are empty. For a single partition only `fetching` counts.
    let membership: GroupConsumerConfiguration
    let formatter: MessageFormatter
    /// Whether a record that the formatter cannot read is skipped. Otherwise it ends the tool.
    let skipsUnreadableRecords: Bool
    let maximumCount: Int?
    /// The tool ends when no record has arrived for so long.
    let idleTimeout: Interval?
}
