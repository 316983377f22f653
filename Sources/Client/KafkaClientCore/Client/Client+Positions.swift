import MartletBytes
import MartletKafkaConnections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletNetworking

extension Client {
    /// Looks up the positions that these offsets have in the present logs, with retries. It fails if it does for any of them.
    ///
    /// An offset beyond its log's end gets no leader epoch. Nor does any offset at a broker without OffsetForLeaderEpoch.
    package func positions(
        at offsets: [TopicPartition: Int64], completion: @escaping (Result<LogPositions, ClientError>) -> Void
    ) {
        let topics = Set(offsets.keys.map(\.topic)).sorted()
        retrying(
            round: { [self] done in
                describeCluster(topics: topics) { [self] result in
                    switch result {
                    case .success(let cluster): PositionLookup(of: offsets, in: cluster, client: self).run(done)
                    case .failure(let error): done(.failure(error))
                    }
                }
            }, completion: completion)
    }
}

/// One attempt to find leader epochs. Each request advances the searches in all partitions of one leader.
private final class PositionLookup {
    typealias Completion = (Result<LogPositions, ClientError>) -> Void

    private let offsets: [TopicPartition: Int64]
    private let cluster: ClusterMetadata
    private let client: Client
    private var searches: [TopicPartition: LeaderEpochSearch] = [:]

    init(of offsets: [TopicPartition: Int64], in cluster: ClusterMetadata, client: Client) {
        self.offsets = offsets
        self.cluster = cluster
        self.client = client
    }

    func run(_ completion: @escaping Completion) {
        for (partition, offset) in offsets {
            guard let described = cluster.partition(partition) else {
                let code = cluster.topicErrors[partition.topic] ?? .unknownTopicOrPartition
                return completion(.failure(ClientError(code, doing: "finding \(partition)")))
            }
            searches[partition] = LeaderEpochSearch(offset: offset, currentLeaderEpoch: described.leaderEpoch)
        }
        sendNextRequest(completion)
    }

    private func sendNextRequest(_ completion: @escaping Completion) {
        let epochs = searches.compactMapValues(\.nextEpoch)
        guard let first = epochs.keys.min() else { return completion(.success(positions)) }
        guard let leader = cluster.partition(first)?.leader else {
            return completion(.failure(ClientError(.leaderUnavailable, "the leader of \(first) is not known")))
        }
        let wanted = epochs.filter { cluster.partition($0.key)?.leader == leader }
        let timeout = min(client.configuration.requestTimeout, client.configuration.callTimeout)
        let route = Route.leader(of: Array(wanted.keys), isRepeatable: true)
        client.attempt(request(forEndsOf: wanted), to: .node(leader), route: route, timeout: timeout) { [self] result in
            do throws(ClientError) {
                try receive(result.get(), for: Array(wanted.keys))
            } catch {
                guard error.code == .unsupportedVersion else { return completion(.failure(error)) }
                for partition in wanted.keys { searches[partition] = nil }
            }
            sendNextRequest(completion)
        }
    }

    private func request(forEndsOf epochs: [TopicPartition: Int32]) -> OffsetForLeaderEpochRequest {
        let topics = Dictionary(grouping: epochs, by: \.key.topic).map { topic, entries in
            let rows = entries.map { partition, epoch in
                OffsetForLeaderEpochRequest.OffsetForLeaderPartition(
                    partition: partition.partition, currentLeaderEpoch: cluster.partition(partition)?.leaderEpoch ?? -1,
                    leaderEpoch: epoch)
            }
            return OffsetForLeaderEpochRequest.OffsetForLeaderTopic(topic: topic, partitions: rows)
        }
        return OffsetForLeaderEpochRequest(replicaId: -1, topics: topics)
    }

    private func receive(_ response: OffsetForLeaderEpochResponse, for partitions: [TopicPartition]) throws(ClientError)
    {
        var rows: [TopicPartition: OffsetForLeaderEpochResponse.EpochEndOffset] = [:]
        for topic in response.topics {
            for row in topic.partitions { rows[TopicPartition(topic: topic.topic, partition: row.partition)] = row }
        }
        for partition in partitions {
            guard let row = rows[partition] else { throw .leftOut(partition.description) }
            guard row.errorCode == .none else {
                throw ClientError(row.errorCode, doing: "looking up a leader epoch of \(partition)")
            }
            searches[partition]?.receive(endOffset: row.endOffset)
        }
    }

    private var positions: LogPositions {
        var positions = LogPositions()
        for (partition, offset) in offsets {
            positions[partition] = LogPosition(
                topicID: cluster.topics[partition.topic]?.id ?? .zero, offset: offset,
                leaderEpoch: searches[partition]?.leaderEpoch ?? -1)
        }
        return positions
    }
}
