import Authorization
import Bytes
import Controller
import Files
import KafkaMessages
import KafkaProtocol
import Metadata
import Partitions
import Runtime

/// DescribeLogDirs, versions 1 to 5: the sizes of partitions, by log directory. Version 2 added flexible encoding; 4
/// the disks' size and free space; 5 whether a directory takes new partitions.
///
/// Martlet has tagged fields that Kafka does not have. They name damaged offsets, and partitions that cannot be
/// compacted.
enum DescribeLogDirsHandler {
    typealias Result = DescribeLogDirsResponse.DescribeLogDirsResult

    static func handle(_ context: RequestContext) throws {
        let body = try context.decode(
            DescribeLogDirsRequest.self, maximumElements: context.limits.partitions)
        if let denial = context.denial(.describe, .cluster) {
            var response = DescribeLogDirsResponse()
            response.errorCode = denial.code
            return context.respond(response)
        }
        try context.limits.check(body.topics ?? []) { ($0.topic, $0.partitions.count) }
        let wanted = body.topics.map { topics in
            Set(
                topics.flatMap { topic in
                    topic.partitions.map { TopicPartition(topic: topic.topic, partition: $0) }
                })
        }
        let respond: (DescribeLogDirsResponse) -> Void = context.respondLater()
        let (host, loop) = (context.shard.partitions, context.shard.loop)
        host.peers.callAll(
            { $0.storedPartitions(wanted) },
            then: { partitions in
                let (directories, fileSystem) = (host.environment.directories, host.environment.fileSystem)
                loop.run(
                    patientlyOn: host.environment.pool, job: { directories.map { try? fileSystem.space($0.path) } },
                    then: { spaces in respond(describe(partitions, spaces, host)) })
            })
    }

    private static func describe(
        _ partitions: [[StoredPartition]], _ spaces: [(total: Int64, usable: Int64)?], _ host: PartitionHost
    ) -> DescribeLogDirsResponse {
        var response = DescribeLogDirsResponse()
        response.results = host.environment.directories.indices.map { index in
            let directory = DirectoryIndex(index)
            var result = Result(partitions.lazy.joined().filter { $0.directory == directory })
            result.logDir = host.environment.directories[index].path
            if host.isFailed(directory) { result.errorCode = ErrorCode.kafkaStorageError }
            if let space = spaces[index] { (result.totalBytes, result.usableBytes) = space }
            result.isCordoned = host.isCordoned(directory)
            return result
        }
        return response
    }
}

extension DescribeLogDirsResponse.DescribeLogDirsResult {
    fileprivate init(_ partitions: some Sequence<StoredPartition>) {
        self.init()
        topics = Dictionary(grouping: partitions, by: { $0.id.topic }).sorted { $0.key < $1.key }.map {
            name, partitions in
            var topic = DescribeLogDirsResponse.DescribeLogDirsTopic()
            topic.name = name
            topic.partitions = partitions.sorted { $0.id.partition < $1.id.partition }.map { partition in
                var row = DescribeLogDirsResponse.DescribeLogDirsPartition()
                row.partitionIndex = partition.id.partition
                row.partitionSize = partition.size
                row.offsetLag = partition.lag ?? 0
                row.isFutureKey = partition.lag != nil
                row.isUncleanable = partition.isUncleanable
                row.corruptOffsets = partition.corruptOffsets.map { offsets in
                    var range = DescribeLogDirsResponse.OffsetRange()
                    (range.first, range.last) = (offsets.lowerBound, offsets.upperBound - 1)
                    return range
                }
                return row
            }
            return topic
        }
    }
}
