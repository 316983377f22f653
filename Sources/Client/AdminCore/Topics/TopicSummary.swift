import MartletBytes
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletKafkaMessages
import MartletNetworking
import MartletTextFormats

/// A topic with its size and its traffic.
package struct TopicSummary {
    /// What the leader of a partition has.
    package struct Extent {
        package let start: Int64
        /// The high watermark.
        package let end: Int64
        /// Bytes; nil if the user may not describe a Kafka broker's log directories.
        package let size: Int64?
        /// Bytes in the bucket; nil unless the topic is backed up.
        package var remoteSize: Int64?
        /// The first offset on the leader's disk; nil unless the topic is tiered.
        package var localStart: Int64?
        package var skipped = SkippedOffsets()
        /// Only markers and aborted records lie behind this offset; nil if that is the end, or not known.
        var recordsEnd: Int64?

        /// Counts the offsets from this one to the last record.
        func lag(from offset: Int64) -> Int64 { skipped.recordCount(from: offset, to: recordsEnd ?? end) }

        /// Offsets in the log. Compaction and transactions leave fewer records.
        package var records: Int64 { skipped.recordCount(from: start, to: end) }
    }

    package let name: String
    package let id: UUID
    package let isInternal: Bool
    package let partitionCount: Int
    package let replicationFactor: Int
    /// The number of partitions with a replica that is not in sync, and without a leader.
    package let underReplicated: Int
    package let offline: Int
    /// The sums of all extents; nil if one is missing.
    package let size: Int64?
    package let records: Int64?
    /// nil from Kafka's brokers.
    package let rates: Rates?
    /// May be empty unless it was requested.
    package let partitions: [Int32: Extent]
    /// The age of the newest complete restore point; nil if there is none, or the topic is not backed up.
    package private(set) var restorePointAgeMs: Int64?
    /// The bytes of all partitions in the bucket; nil if the topic is not backed up, or those of one are not known.
    package private(set) var remoteSize: Int64?

    /// The larger of `size` and `remoteSize`, by which lists are sorted. Most of a tiered topic may be only in the bucket.
    package var largestSize: Int64? { size.map { max($0, remoteSize ?? 0) } }
}

extension TopicSummary {
    /// Sorted by name.
    static func all(in usages: [BrokerUsage]) -> [TopicSummary] {
        Dictionary(grouping: usages.flatMap { $0.usage.topics }, by: \.topicId).values.map(TopicSummary.init)
            .sorted { $0.name < $1.name }
    }

    /// - Parameter rows: one for each broker.
    private init(_ rows: [DescribeUsageResponse.TopicUsage]) {
        let topic = rows[0]
        name = topic.name
        id = topic.topicId
        isInternal = topic.isInternal
        partitionCount = Int(topic.partitionCount)
        replicationFactor = Int(topic.replicationFactor)
        underReplicated = Int(topic.underReplicated)
        offline = Int(topic.offline)
        let isComplete = rows.sum(\.leaderCount) == topic.partitionCount
        size = isComplete ? rows.sum(\.leaderBytes) : nil
        records = isComplete ? rows.sum(\.leaderRecords) : nil
        rates = rows.map(\.rates).sum
        let leaders = rows.filter { $0.leaderCount > 0 }
        if isComplete, leaders.allSatisfy({ $0.leaderRemoteBytes >= 0 }) {
            remoteSize = leaders.sum(\.leaderRemoteBytes)
        }
        restorePointAgeMs = rows.map(\.restorePointAgeMs).filter { $0 >= 0 }.min()
        let extents = rows.flatMap { $0.partitions }.map { row in
            var extent = Extent(start: row.startOffset, end: row.endOffset, size: row.size)
            if row.remoteSize >= 0 { extent.remoteSize = row.remoteSize }
            if row.localStartOffset >= 0 { extent.localStart = row.localStartOffset }
            if row.recordsEnd >= 0 { extent.recordsEnd = row.recordsEnd }
            extent.skipped = SkippedOffsets(bounds: row.skippedOffsets)
            return (row.partitionIndex, extent)
        }
        partitions = Dictionary(extents) { $0.end > $1.end ? $0 : $1 }
    }

    fileprivate init(
        topic: ClusterMetadata.Topic, bounds: [TopicPartition: Range<Int64>],
        sizes: [Int32: [TopicPartition: Int64]]
    ) {
        name = topic.name
        id = topic.id
        isInternal = topic.isInternal
        partitionCount = topic.partitions.count
        replicationFactor = topic.partitions.map(\.replicas.count).min() ?? 0
        underReplicated = topic.partitions.count { $0.inSyncReplicas.count < $0.replicas.count }
        offline = topic.partitions.count { $0.leader == nil }
        var extents: [Int32: Extent] = [:]
        for partition in topic.partitions {
            let id = TopicPartition(topic: topic.name, partition: partition.index)
            guard let range = bounds[id], let leader = partition.leader else { continue }
            extents[partition.index] = Extent(start: range.lowerBound, end: range.upperBound, size: sizes[leader]?[id])
        }
        let known = extents.values.compactMap(\.size)
        size = known.count == partitionCount ? known.sum(\.self) : nil
        records = extents.count == partitionCount ? extents.values.sum(\.records) : nil
        rates = nil
        partitions = extents
    }
}

extension TopicAdmin {
    /// Lists those of the named topics that exist, or with nil all, sorted by name.
    package func list(
        _ names: [String]? = nil, withPartitions: Bool = false,
        completion: @escaping AdminCompletion<PartialList<TopicSummary>>
    ) {
        let request = DescribeUsageRequest(topics: names, includePartitions: withPartitions)
        func attempt(remaining: Int) {
            client.describeUsage(request) { result in
                switch result {
                case .success(let usages):
                    let topics = TopicSummary.all(in: usages.items)
                    // For a moment, a new leader has not opened its log, or the former one does not know of it.
                    let isChanging = usages.problems.isEmpty && topics.contains { $0.records == nil && $0.offline == 0 }
                    guard isChanging, remaining > 0 else {
                        return completion(.success(PartialList(items: topics, problems: usages.problems)))
                    }
                    _ = client.loop.schedule(after: .milliseconds(200)) { attempt(remaining: remaining - 1) }
                case .failure(let error) where error.code == .unsupportedVersion:
                    client.describeCluster(
                        topics: names, completion: orFail(completion) { measure($0, completion: completion) })
                case .failure(let error): completion(.failure(error))
                }
            }
        }
        attempt(remaining: 5)
    }

    /// Uses only Kafka's APIs, whose responses have a row for each partition.
    private func measure(_ cluster: ClusterMetadata, completion: @escaping AdminCompletion<PartialList<TopicSummary>>) {
        client.bounds(of: cluster.allPartitions.filter { cluster.leader(of: $0) != nil }) { result in
            client.admin.cluster.replicaSizes(of: cluster.brokers.keys.sorted()[...]) { sizes in
                let bounds = PartialList([result])
                let topics = cluster.topics.values.map {
                    TopicSummary(topic: $0, bounds: bounds.items.first ?? [:], sizes: sizes)
                }
                completion(.success(PartialList(items: topics.sorted { $0.name < $1.name }, problems: bounds.problems)))
            }
        }
    }
}

extension TopicSummary: JSONRepresentable {
    package var json: JSON {
        JSON(members: [
            "topic": .string(name), "id": .string("\(id)"), "partitions": .integer(partitionCount),
            "internal": .bool(isInternal), "replicationFactor": .integer(replicationFactor),
            "underReplicated": .integer(underReplicated), "offline": .integer(offline), "size": .nullable(size),
            "remoteSize": remoteSize.map { .integer($0) }, "records": .nullable(records),
        ]).merging(.rates(rates))
    }
}
