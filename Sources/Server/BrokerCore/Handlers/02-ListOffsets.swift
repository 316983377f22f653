import Authorization
import Bytes
import KafkaProtocol
import LogStorage
import Metadata
import Partitions
import Replication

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
        let body = try context.decode(
            ListOffsetsRequest.self, maximumElements: context.limits.partitions)
        let version = context.version
        let reader = Reader(version: version, replicaID: body.replicaId, readsCommitted: body.isolationLevel == 1)
        context.gather(body.topics.merged) { topic, gathering in
            guard context.may(.describe, .topic(topic.name)) else {
                return gathering.add(all: topic.partitions.map { failed($0, .topicAuthorizationFailed) })
            }
            look(topic, reader, gathering)
        } response: { topics in
            var response = ListOffsetsResponse()
            response.topics = topics.map { topic, rows in
                var row = ListOffsetsResponse.ListOffsetsTopicResponse()
                row.name = topic.name
                row.partitions = version >= 4 ? rows : rows.map(withoutLeaderEpoch)
                return row
            }
            return response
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

    private static func look(
        _ topic: ListOffsetsRequest.ListOffsetsTopic, _ reader: Reader, _ gathering: ResponseCollector<Row>
    ) {
        let repeated = repeatedPartitions(topic)
        var seen: Set<Int32> = []
        for partition in topic.partitions {
            guard !repeated.contains(partition.partitionIndex) else {
                let isFirst = seen.insert(partition.partitionIndex).inserted
                if isFirst { gathering.add(failed(partition, .invalidRequest)) }
                continue
            }
            guard let first = Special.firstVersion(partition.timestamp), first <= reader.version else {
                gathering.add(failed(partition, .unsupportedVersion))
                continue
            }
            gathering.call(topic.name, partition.partitionIndex, mustLead: false, failed: { failed(partition, $0) }) {
                local, reply in
                find(partition, local, reader, reply)
            }
        }
    }

    private static func withoutLeaderEpoch(_ row: Row) -> Row {
        var row = row
        row.leaderEpoch = -1
        return row
    }

    private static func repeatedPartitions(_ topic: ListOffsetsRequest.ListOffsetsTopic) -> Set<Int32> {
        var seen: Set<Int32> = []
        return Set(topic.partitions.map(\.partitionIndex).filter { !seen.insert($0).inserted })
    }

    private static func failed(_ partition: ListOffsetsRequest.ListOffsetsPartition, _ error: ErrorCode) -> Row {
        var row = Row()
        row.partitionIndex = partition.partitionIndex
        row.errorCode = error
        return row
    }

    /// Runs on the shard that owns the partition.
    private static func find(
        _ wanted: ListOffsetsRequest.ListOffsetsPartition, _ local: HostedPartition, _ reader: Reader,
        _ reply: @escaping (Row) -> Void
    ) {
        let epoch = LeaderEpoch(wanted.currentLeaderEpoch)
        if let error = PartitionReader.refusal(by: local, epoch: epoch, mustLead: reader.mustQueryLeader) {
            return reply(failed(wanted, error))
        }
        var row = Row()
        row.partitionIndex = wanted.partitionIndex
        let bound = reader.end(of: local)
        switch wanted.timestamp {
        case Special.latest where reader.isConsumer && !local.replica.isHighWatermarkCurrent:
            // KIP-207: a new leader's high watermark may still be below one that consumers have seen.
            reply(failed(wanted, reader.version >= 5 ? .offsetNotAvailable : .leaderNotAvailable))
        case Special.latest:
            row.offset = bound
            row.leaderEpoch = local.replica.leaderEpoch.rawValue
            reply(row)
        case Special.earliest, Special.earliestLocal:
            row.offset = local.log.logStartOffset
            row.leaderEpoch = (local.log.leaderEpoch(at: row.offset) ?? local.replica.leaderEpoch).rawValue
            reply(row)
        case Special.latestTiered, Special.earliestPendingUpload:
            // There is no tiered storage, so there is no such offset.
            reply(row)
        default:
            search(wanted, local, bound: bound, row, reply)
        }
    }

    private static func search(
        _ wanted: ListOffsetsRequest.ListOffsetsPartition, _ local: HostedPartition, bound: Int64, _ row: Row,
        _ reply: @escaping (Row) -> Void
    ) {
        let lookup =
            wanted.timestamp == Special.maxTimestamp
            ? local.log.maxTimestampOffset() : local.log.offset(forTimestamp: wanted.timestamp)
        local.consult(lookup) { outcome in
            switch outcome {
            case .success(let place?) where place.offset < bound:
                var row = row
                row.timestamp = place.timestamp
                row.offset = place.offset
                row.leaderEpoch = place.leaderEpoch.rawValue
                reply(row)
            case .success: reply(row)
            case .failure: reply(failed(wanted, .kafkaStorageError))
            }
        }
    }
}
