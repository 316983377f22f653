import MartletAuthorization
import MartletBytes
import MartletKafkaProtocol
import MartletLogStorage
import MartletMetadata
import MartletPartitions
import MartletReplication

/// ListOffsets, versions 1 to 11.
///
/// Version 2 added the isolation level; 4 the leader epoch; 6 flexible encoding; 10 the timeout. Some versions added
/// timestamps with a special meaning: 7 the latest timestamp (-3); 8 the earliest local offset (-4); 9 the latest
/// tiered offset (-5); 11 the earliest offset that waits for upload (-6).
enum ListOffsetsHandler {
    /// Timestamps that stand for a position in the log.
    private enum Special {
        static let latest: Int64 = -1
        static let earliest: Int64 = -2
        static let maxTimestamp: Int64 = -3
        static let earliestLocal: Int64 = -4
        static let latestTiered: Int64 = -5
        static let earliestPendingUpload: Int64 = -6

        /// The first version of the API that knows the timestamp; nil if no version does.
        static func firstVersion(_ timestamp: Int64) -> Int16? {
            switch timestamp {
            case 0..., latest, earliest: 1
            case maxTimestamp: 7
            case earliestLocal: 8
            case latestTiered: 9
            case earliestPendingUpload: 11
            default: nil
            }
        }
    }

    typealias Row = ListOffsetsResponse.ListOffsetsPartitionResponse

    static func handle(_ context: RequestContext) throws {
        let body = try context.decode(ListOffsetsRequest.self, maximumElements: context.limits.partitions)
        let version = context.version
        let reader = Reader(version: version, replicaID: body.replicaId, readsCommitted: body.isolationLevel == 1)
        context.gather(body.topics.merged) { topic, collector in
            guard context.may(.describe, on: .topic(topic.name)) else {
                collector.add(all: topic.partitions.map { failed($0, with: .topicAuthorizationFailed) })
                return
            }
            addRows(of: topic, for: reader, to: collector)
        } response: { topics in
            ListOffsetsResponse(
                topics: topics.map { topic, rows in
                    .init(name: topic.name, partitions: version >= 4 ? rows : rows.map(withoutLeaderEpoch))
                })
        }
    }

    /// The kind of client, which determines up to where the log is searched.
    private struct Reader {
        let version: Int16
        let replicaID: Int32
        let readsCommitted: Bool

        var isConsumer: Bool { replicaID == -1 }
        /// Tools that compare replicas name the replica -2, which followers serve too.
        var mustQueryLeader: Bool { replicaID != -2 }

        func end(of local: HostedPartition) -> Int64 {
            guard isConsumer else { return local.log.logEndOffset }
            return readsCommitted ? local.replica.lastStableOffset : local.replica.highWatermark
        }
    }

    private static func addRows(
        of topic: ListOffsetsRequest.ListOffsetsTopic, for reader: Reader, to collector: ResponseCollector<Row>
    ) {
        let repeated = repeatedPartitions(topic)
        var seen: Set<Int32> = []
        for partition in topic.partitions {
            guard !repeated.contains(partition.partitionIndex) else {
                // A partition that is named more than once gets one row, with an error.
                let isFirst = seen.insert(partition.partitionIndex).inserted
                if isFirst { collector.add(failed(partition, with: .invalidRequest)) }
                continue
            }
            guard let first = Special.firstVersion(partition.timestamp), first <= reader.version else {
                collector.add(failed(partition, with: .unsupportedVersion))
                continue
            }
            collector.call(
                topic: topic.name, partition: partition.partitionIndex, mustLead: false,
                failed: { failed(partition, with: $0) },
                work: { local, reply in find(partition, in: local, for: reader, completion: reply) })
        }
    }

    private static func withoutLeaderEpoch(_ row: Row) -> Row {
        var row = row
        row.leaderEpoch = -1
        return row
    }

    private static func repeatedPartitions(_ topic: ListOffsetsRequest.ListOffsetsTopic) -> Set<Int32> {
        var seen: Set<Int32> = []
        var repeated: Set<Int32> = []
        for partition in topic.partitions {
            let isFirst = seen.insert(partition.partitionIndex).inserted
            if !isFirst { repeated.insert(partition.partitionIndex) }
        }
        return repeated
    }

    private static func failed(_ partition: ListOffsetsRequest.ListOffsetsPartition, with error: ErrorCode) -> Row {
        Row(partitionIndex: partition.partitionIndex, errorCode: error)
    }

    /// Finds the offset for a timestamp. Runs on the shard that owns the partition.
    private static func find(
        _ wanted: ListOffsetsRequest.ListOffsetsPartition, in local: HostedPartition, for reader: Reader,
        completion: @escaping (Row) -> Void
    ) {
        let epoch = LeaderEpoch(wanted.currentLeaderEpoch)
        if let error = PartitionReader.refusal(by: local, epoch: epoch, mustLead: reader.mustQueryLeader) {
            completion(failed(wanted, with: error))
            return
        }
        let index = wanted.partitionIndex
        let end = reader.end(of: local)
        switch wanted.timestamp {
        case Special.latest where reader.isConsumer && !local.replica.isHighWatermarkCurrent:
            // KIP-207: a new leader's high watermark may still be below one that consumers have seen.
            completion(failed(wanted, with: reader.version >= 5 ? .offsetNotAvailable : .leaderNotAvailable))
        case Special.latest:
            completion(Row(partitionIndex: index, offset: end, leaderEpoch: local.replica.leaderEpoch.rawValue))
        case Special.earliest:
            completion(row(index, at: local.log.logStartOffset, in: local))
        case Special.earliestLocal:
            completion(row(index, at: local.log.localStartOffset, in: local))
        case Special.latestTiered:
            completion(row(index, at: local.log.tier.map { $0.offsets.upperBound - 1 }, in: local))
        case Special.earliestPendingUpload:
            completion(row(index, at: firstOffsetToUpload(of: local), in: local))
        case Special.maxTimestamp:
            local.tiering.findRecordWithMaxTimestamp { completion(row(index, found: $0, before: end)) }
        default:
            let bound = TimestampBound(timestamp: wanted.timestamp, usesWriteTimes: wanted.usesWriteTimes)
            local.tiering.findRecord(within: bound) { completion(row(index, found: $0, before: end)) }
        }
    }

    /// As in Kafka 4.3, there is none if the topic is not tiered, or the bucket has all its records.
    private static func firstOffsetToUpload(of local: HostedPartition) -> Int64? {
        let log = local.log
        guard log.configuration.isTiered else { return nil }
        guard let tier = log.tier else { return log.logStartOffset }
        let first = max(tier.offsets.upperBound, log.logStartOffset)
        return first < log.logEndOffset ? first : nil
    }

    private static func row(_ index: Int32, at offset: Int64?, in local: HostedPartition) -> Row {
        guard let offset else { return Row(partitionIndex: index) }
        let epoch = local.log.leaderEpoch(at: offset) ?? local.replica.leaderEpoch
        return Row(partitionIndex: index, offset: offset, leaderEpoch: epoch.rawValue)
    }

    private static func row(_ index: Int32, found: Result<TimestampedOffset?, SearchFailure>, before end: Int64) -> Row
    {
        switch found {
        case .success(let record?) where record.offset < end:
            Row(
                partitionIndex: index, timestamp: record.timestamp, offset: record.offset,
                leaderEpoch: record.leaderEpoch.rawValue)
        case .success: Row(partitionIndex: index)
        case .failure: Row(partitionIndex: index, errorCode: .kafkaStorageError)
        }
    }
}
