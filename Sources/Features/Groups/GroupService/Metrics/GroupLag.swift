import MartletBrokerCore
import MartletBytes
import MartletGroupCoordinator
import MartletKafkaMessages

/// How far a group has read a partition, and what it still has to read.
struct GroupLag: Sendable {
    let group: Name
    let topic: Name
    let partition: Int32
    /// The committed offset; nil if a member reads the partition but the group has committed no offset.
    let offset: Int64?
    /// The offsets up to the last unread record; nil if the partition has no leader that responds, or its topic was
    /// deleted. Without a committed offset, all records of the log: only the client knows its `auto.offset.reset`, and
    /// so where it began.
    let lag: Int64?
    /// The position of the oldest unread record; nil if there is none.
    let unread: Unread?

    struct Unread: Sendable {
        let place: RecordLocation
        /// The high watermark: consumers read up to there.
        let end: Int64
        /// Asks the partition's leader for the record's timestamp.
        let query: LogInspector.Query
    }
}

extension GroupLag {
    /// The lag of all groups that have series of their own, ordered by group, topic and partition.
    static func all(_ shards: [GroupsReport], logs: [TopicPartition: LogBounds]) -> [GroupLag] {
        let groups = shards.flatMap(\.groups).sorted { $0.name < $1.name }
        return groups.flatMap { group in
            group.partitions.sorted { ($0.topic, $0.partition) < ($1.topic, $1.partition) }.map { partition in
                let log = logs[TopicPartition(topic: partition.topic.text, partition: partition.partition)]
                return GroupLag(group.name, partition, log)
            }
        }
    }

    private init(_ group: Name, _ measured: MeasuredGroup.Partition, _ log: LogBounds?) {
        self.group = group
        topic = measured.topic
        partition = measured.partition
        offset = measured.committed
        guard let bounds = log else {
            self.lag = nil
            unread = nil
            return
        }
        guard let committed = measured.committed, let lag = measured.lag(in: bounds.ends) else {
            self.lag = measured.countOffsets(from: bounds.start, in: bounds.ends)
            unread = nil
            return
        }
        self.lag = lag
        // Records before the log's start are deleted and will not be read.
        let oldest = max(measured.backlog?.firstOffset ?? committed, bounds.start)
        let place = RecordLocation(topicID: bounds.topic, partition: measured.partition, offset: oldest)
        let query = LogInspector.Query(topic: measured.topic.text, partition: measured.partition, offset: oldest)
        let end = bounds.ends.highWatermark
        unread = lag > 0 && oldest < end ? Unread(place: place, end: end, query: query) : nil
    }
}
