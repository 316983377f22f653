import MartletAuthorization
import MartletBytes
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletPartitions
import MartletRuntime

/// DescribeLogDirs, versions 1 to 5: the sizes of partitions, by log directory. Version 2 added flexible encoding; 4
/// the disks' size and free space; 5 whether a directory takes new partitions.
///
/// Martlet has tagged fields that Kafka does not have. They name damaged offsets, and partitions that cannot be
/// compacted.
enum DescribeLogDirsHandler {
    private typealias Response = DescribeLogDirsResponse

    static func handle(_ context: RequestContext) throws {
        let body = try context.decode(DescribeLogDirsRequest.self, maximumElements: context.limits.partitions)
        if let denial = context.denial(of: .describe, on: .cluster) {
            context.respond(Response(errorCode: denial.code))
            return
        }
        try context.limits.check(body.topics ?? []) { ($0.topic, $0.partitions.count) }
        let wanted = requestedPartitions(body)
        let respond: (Response) -> Void = context.respondLater()
        let host = context.shard.partitions
        let loop = context.shard.loop
        let broker = context.view.context
        host.peers.callAll {
            $0.storedPartitions(wanted)
        } completion: { partitionsByShard in
            loop.run(on: broker.pool, job: broker.readDirectorySpaces) { spaces in
                respond(response(partitionsByShard, spaces: spaces, host: host))
            }
        }
    }

    /// The partitions that the request names; nil if it is for all.
    private static func requestedPartitions(_ request: DescribeLogDirsRequest) -> Set<TopicPartition>? {
        guard let topics = request.topics else { return nil }
        let partitions = topics.flatMap { topic in
            topic.partitions.map { TopicPartition(topic: topic.topic, partition: $0) }
        }
        return Set(partitions)
    }

    private static func response(
        _ partitionsByShard: [[StoredPartition]], spaces: [DirectorySpaces.Space?], host: PartitionHost
    ) -> Response {
        let results = host.environment.directories.indices.map { index in
            let directory = DirectoryIndex(index)
            let partitions = partitionsByShard.lazy.joined().filter { $0.directory == directory }
            var result = Response.DescribeLogDirsResult(
                errorCode: host.isFailed(directory) ? .kafkaStorageError : .none,
                logDir: host.environment.directories[index].path, topics: topics(of: partitions),
                isCordoned: host.isCordoned(directory))
            if let space = spaces[index] {
                result.totalBytes = space.total
                result.usableBytes = space.usable
            }
            return result
        }
        return Response(results: results)
    }

    private static func topics(of partitions: some Sequence<StoredPartition>) -> [Response.DescribeLogDirsTopic] {
        let byTopic = Dictionary(grouping: partitions, by: \.id.topic).sorted { $0.key < $1.key }
        return byTopic.map { name, partitions in
            let sorted = partitions.sorted { $0.id.partition < $1.id.partition }
            return Response.DescribeLogDirsTopic(name: name, partitions: sorted.map(describe))
        }
    }

    private static func describe(_ partition: StoredPartition) -> Response.DescribeLogDirsPartition {
        let corrupt = partition.corruptOffsets.map {
            Response.OffsetRange(first: $0.lowerBound, last: $0.upperBound - 1)
        }
        return Response.DescribeLogDirsPartition(
            partitionIndex: partition.id.partition, partitionSize: partition.size, offsetLag: partition.lag ?? 0,
            isFutureKey: partition.lag != nil, corruptOffsets: corrupt, isUncleanable: partition.isUncleanable)
    }
}
