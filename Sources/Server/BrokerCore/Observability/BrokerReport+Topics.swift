import MartletMetrics
import MartletPartitions

extension BrokerReport {
    /// Stands in place of a topic's name for all topics without series of their own. It is not a valid topic name.
    static let others = "(other)"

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
        func counter(_ name: String, of count: (TopicCounts) -> Int64, help: String) {
            writer.begin("kafka_server_brokertopicmetrics_\(name)_total", .counter, help)
            writer.sample(count(all))
            for topic in topics { writer.sample(count(topic.counts), [topic.dimension]) }
        }
        counter("messagesin", of: \.messagesIn, help: "Records appended.")
        counter("bytesin", of: \.bytesIn, help: "Bytes of record batches appended.")
        counter("bytesout", of: \.bytesOut, help: "Bytes of record batches sent to consumers.")
        counter("bytesrejected", of: \.bytesRejected, help: "Bytes of record batches that were too large.")
        counter("totalproducerequests", of: \.produceRequests, help: "Partitions named in produce requests.")
        counter(
            "failedproducerequests", of: \.failedProduceRequests,
            help: "Partitions in produce requests that failed, without errors of normal operation.")
        counter("totalfetchrequests", of: \.fetchRequests, help: "Partitions in the responses to fetch requests.")
        counter(
            "failedfetchrequests", of: \.failedFetchRequests,
            help: "Partitions in fetch requests that failed, without errors of normal operation.")
    }

    /// Writes the sizes and offsets of partitions.
    func writePartitions(to writer: inout ExpositionWriter) {
        let partitions = shards.flatMap(\.partitions).sorted { ($0.topic, $0.partition) < ($1.topic, $1.partition) }
        let labels = partitions.map { [Dimension("topic", $0.topic), Dimension("partition", String($0.partition))] }
        let rows = zip(partitions, labels)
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
