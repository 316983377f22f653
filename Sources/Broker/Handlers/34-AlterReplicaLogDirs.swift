import Authorization
import Bytes
import Controller
import KafkaProtocol
import KafkaProtocolMore
import Metadata
import Partitions

/// AlterReplicaLogDirs, versions 1 and 2. Version 2 added flexible encoding. The answer is sent when the moves have
/// begun; DescribeLogDirs shows their progress.
enum AlterReplicaLogDirsHandler {
    typealias Row = AlterReplicaLogDirsResponse.AlterReplicaLogDirPartitionResult

    private struct Move {
        let path: String
        let topic: AlterReplicaLogDirsRequest.AlterReplicaLogDirTopic
    }

    static func handle(_ context: RequestContext) throws {
        let body = try context.decode(
            AlterReplicaLogDirsRequest.self, maximumElements: context.limits.partitions)
        let moves = body.dirs.flatMap { directory in directory.topics.map { Move(path: directory.path, topic: $0) } }
        let paths = Set(context.view.context.directories.map(\.path))
        let denial = context.denial(.alter, .cluster)
        context.gather(moves) { move, gathering in
            if let denial { return gathering.add(all: move.topic.partitions.map { row($0, denial.code) }) }
            begin(move, gathering, paths)
        } response: { moves in
            var byName: [Name: [Row]] = [:]
            for (move, rows) in moves { byName[Name(move.topic.name), default: []] += rows }
            var response = AlterReplicaLogDirsResponse()
            response.results = byName.sorted { $0.key < $1.key }.map { name, rows in
                var result = AlterReplicaLogDirsResponse.AlterReplicaLogDirTopicResult()
                result.topicName = name.text
                result.partitions = rows
                return result
            }
            return response
        }
    }

    private static func begin(_ move: Move, _ gathering: Gathering<Row>, _ paths: Set<String>) {
        for index in move.topic.partitions {
            guard paths.contains(move.path) else {
                gathering.add(row(index, .logDirNotFound))
                continue
            }
            let path = move.path
            gathering.ask(move.topic.name, index, failed: { row(index, $0) }) { hosted, reply in
                reply(row(index, hosted.move(to: path)))
            }
        }
    }

    private static func row(_ index: Int32, _ error: ErrorCode) -> Row {
        var row = Row()
        row.partitionIndex = index
        row.errorCode = error.rawValue
        return row
    }
}
