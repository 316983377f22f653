import MartletMetrics
import Partitions

extension BrokerReport {
    /// Stands in place of a topic's name for all topics without series of their own. It is not a valid topic name.
    static let others = "(other)"

    private static let topicFamilies: [(name: String, help: String, count: @Sendable (TopicCounts) -> Int64)] = [
        ("messagesin", "Records appended.", { $0.messagesIn }),
        ("bytesin", "Bytes of record batches appended.", { $0.bytesIn }),
        ("bytesout", "Bytes of record batches sent to consumers.", { $0.bytesOut }),
        ("bytesrejected", "Bytes of record batches that were too large.", { $0.bytesRejected }),
        ("totalproducerequests", "Partitions named in produce requests.", { $0.produceRequests }),
        (
            "failedproducerequests", "Partitions in produce requests that failed, without errors of normal operation.",
            { $0.failedProduceRequests }
        ),
        ("totalfetchrequests", "Partitions in the responses to fetch requests.", { $0.fetchRequests }),
        (
            "failedfetchrequests", "Partitions in fetch requests that failed, without errors of normal operation.",
            { $0.failedFetchRequests }
        ),
    ]

    /// Writes the counts of each topic, and the sums of all topics without the label `topic`, as Kafka does.
    func writeTopics(to writer: inout ExpositionWriter) {
        var byName: [String: TopicCounts] = [:]
        var others = TopicCounts()
        var all = TopicCounts()
        for shard in shards {
            for topic in shard.topics { byName[topic.name, default: TopicCounts()].add(topic.counts) }
            others.add(shard.otherTopics)
            all.add(shard.retiredTopics)
        }
        for counts in byName.values { all.add(counts) }
        all.add(others)
        var topics = byName.sorted { $0.key < $1.key }.map { (dimension: Dimension("topic", $0.key), counts: $0.value) }
        topics.append((Dimension("topic", BrokerReport.others), others))
        for family in BrokerReport.topicFamilies {
            writer.begin("kafka_server_brokertopicmetrics_\(family.name)_total", .counter, family.help)
            writer.sample(family.count(all))
            for topic in topics { writer.sample(family.count(topic.counts), [topic.dimension]) }
        }
    }

    /// Writes the sizes and offsets of partitions.
    func writePartitions(to writer: inout ExpositionWriter) {
        let partitions = shards.flatMap(\.partitions).sorted { ($0.topic, $0.partition) < ($1.topic, $1.partition) }
        let rows = partitions.map { partition in
            (
                partition,
                [Dimension("topic", partition.topic), Dimension("partition", String(partition.partition))]
            )
        }
        let others = [Dimension("topic", BrokerReport.others), Dimension("partition", "")]
        writer.begin("kafka_log_log_size", .gauge, "Bytes of a partition's log.")
        for (partition, dimensions) in rows { writer.sample(partition.sizeBytes, dimensions) }
        writer.sample(shards.reduce(0) { $0 + $1.otherPartitions.sizeBytes }, others)
        writer.begin("kafka_log_log_numlogsegments", .gauge, "Segments of a partition's log.")
        for (partition, dimensions) in rows { writer.sample(partition.segments, dimensions) }
        writer.sample(sum { $0.otherPartitions.segments }, others)
        writer.begin("kafka_log_log_logstartoffset", .gauge, "First offset of a partition.")
        for (partition, dimensions) in rows { writer.sample(partition.logStartOffset, dimensions) }
        writer.begin("kafka_log_log_logendoffset", .gauge, "Offset that a partition's next record gets.")
        for (partition, dimensions) in rows { writer.sample(partition.logEndOffset, dimensions) }
        writer.begin(
            "kafka_cluster_partition_laststableoffsetlag", .gauge,
            "Records behind the last stable offset, held back by open transactions.")
        for (partition, dimensions) in rows {
            writer.sample(partition.highWatermark - partition.lastStableOffset, dimensions)
        }
    }
}
