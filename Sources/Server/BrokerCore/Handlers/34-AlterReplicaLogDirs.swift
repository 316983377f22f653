import Authorization
import Bytes
import Controller
import KafkaMessages
import KafkaProtocol
import Metadata
import Partitions

/// AlterReplicaLogDirs, versions 1 and 2. Version 2 added flexible encoding. The response is sent when the moves have
/// begun; DescribeLogDirs shows their progress.
///
/// Any replica can be moved. For one that this broker does not have yet, the directory is remembered and the response is
/// REPLICA_NOT_AVAILABLE, after which `kafka-reassign-partitions.sh` asks again (KIP-113).
enum AlterReplicaLogDirsHandler {
    typealias Row = AlterReplicaLogDirsResponse.AlterReplicaLogDirPartitionResult

    private struct Move {
        let id: TopicPartition
        let path: String
    }

    static func handle(_ context: RequestContext) throws {
        let body = try context.decode(
            AlterReplicaLogDirsRequest.self, maximumElements: context.limits.partitions)
        let moves = body.dirs.flatMap { directory in
            directory.topics.flatMap { topic in
                topic.partitions.map {
                    Move(id: TopicPartition(topic: topic.name, partition: $0), path: directory.path)
                }
            }
        }
        let topics = Dictionary(grouping: moves) { Name($0.id.topic) }.sorted { $0.key < $1.key }
        let denial = context.denial(.alter, .cluster)
        context.gather(topics) { topic, gathering in
            for move in topic.value.lastOfEach(\.id.partition) {
                if let denial {
                    gathering.add(row(move.id.partition, denial.code))
                } else {
                    begin(move, gathering, context)
                }
            }
        } response: { topics in
            var response = AlterReplicaLogDirsResponse()
            response.results = topics.map { topic, rows in
                var result = AlterReplicaLogDirsResponse.AlterReplicaLogDirTopicResult()
                result.topicName = topic.key.text
                result.partitions = rows
                return result
            }
            return response
        }
    }

    private static func begin(_ move: Move, _ gathering: ResponseCollector<Row>, _ context: RequestContext) {
        let (host, index, path) = (context.shard.partitions, move.id.partition, move.path)
        guard let place = host.environment.directories.firstIndex(where: { $0.path == path }) else {
            return gathering.add(row(index, .logDirNotFound))
        }
        PreferredDirectory.set(DirectoryIndex(place), for: move.id, on: host)
        gathering.call(
            move.id.topic, index, mustLead: false,
            failed: { row(index, $0 == .notLeaderOrFollower ? .replicaNotAvailable : $0) },
            { hosted, reply in reply(row(index, hosted.move(to: path))) })
    }

    private static func row(_ index: Int32, _ error: ErrorCode) -> Row {
        var row = Row()
        row.partitionIndex = index
        row.errorCode = error
        return row
    }
}
