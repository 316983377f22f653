import MartletBytes
import MartletClientMessages
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletNetworking

extension Client {
    /// Looks up the positions that these offsets have in the present logs, with retries. It fails if it does for any of them.
    ///
    /// An offset beyond its log's end gets no leader epoch. Nor does any offset at a broker without OffsetForLeaderEpoch.
    package func positions(
        at offsets: [TopicPartition: Int64], completion: @escaping (Result<LogPositions, ClientError>) -> Void
    ) {
        runSearches(in: Array(offsets.keys)) { partition, leaderEpoch in
            LeaderEpochSearch(offset: offsets[partition] ?? 0, currentLeaderEpoch: leaderEpoch)
        } completion: { result in
            completion(result.map { searches, cluster in Self.positions(at: offsets, found: searches, in: cluster) })
        }
    }

    private static func positions(
        at offsets: [TopicPartition: Int64], found searches: [TopicPartition: LeaderEpochSearch],
        in cluster: ClusterMetadata
    ) -> LogPositions {
        var positions = LogPositions()
        for (partition, offset) in offsets {
            positions[partition] = LogPosition(
                topicID: cluster.topics[partition.topic]?.id ?? .zero, offset: offset,
                leaderEpoch: searches[partition]?.leaderEpoch ?? -1)
        }
        return positions
    }

    /// Finds the logs that have lost records before these positions, with retries. A position without a leader epoch shows no loss.
    ///
    /// - Parameter completion: gets the offset at which each of these logs was truncated.
    package func truncations(
        before positions: LogPositions, completion: @escaping (Result<[TopicPartition: Int64], ClientError>) -> Void
    ) {
        let searches = positions.filter { $0.value.leaderEpoch >= 0 }.mapValues(TruncationSearch.init)
        guard !searches.isEmpty else { return completion(.success([:])) }
        runSearches(in: Array(searches.keys)) { partition, _ in
            searches[partition]
        } completion: { result in
            completion(result.map { searches, _ in searches.compactMapValues(\.truncatedAt) })
        }
    }

    /// - Parameter makeSearch: gets a partition with its present leader epoch.
    private func runSearches<Search: EpochSearch>(
        in partitions: [TopicPartition], makeSearch: @escaping (TopicPartition, Int32) -> Search?,
        completion: @escaping EpochLookup<Search>.Completion
    ) {
        let topics = Set(partitions.map(\.topic)).sorted()
        retrying(
            round: { [self] done in
                describeCluster(topics: topics) { [self] result in
                    switch result {
                    case .success(let cluster):
                        EpochLookup<Search>(in: cluster, client: self).run(in: partitions, makeSearch, done)
                    case .failure(let error): done(.failure(error))
                    }
                }
            }, completion: completion)
    }
}

/// A question about a log that the ends of its leader epochs settle.
private protocol EpochSearch {
    /// The epoch whose end has to be requested; nil when the search has ended.
    var nextEpoch: Int32? { get }
    /// - Parameter endOffset: where `nextEpoch` ends; negative if the leader does not know.
    mutating func receive(endOffset: Int64)
}

extension LeaderEpochSearch: EpochSearch {}

/// Finds out whether the epoch of a position ends before its offset.
private struct TruncationSearch: EpochSearch {
    private let offset: Int64
    private(set) var nextEpoch: Int32?
    private(set) var truncatedAt: Int64?

    init(before position: LogPosition) {
        offset = position.offset
        nextEpoch = position.leaderEpoch
    }

    mutating func receive(endOffset: Int64) {
        nextEpoch = nil
        if endOffset >= 0, endOffset < offset { truncatedAt = endOffset }
    }
}

/// One attempt to finish searches. Each request advances those in all partitions of one leader.
private final class EpochLookup<Search: EpochSearch> {
    /// The searches at brokers without OffsetForLeaderEpoch are left out.
    typealias Outcome = (searches: [TopicPartition: Search], cluster: ClusterMetadata)
    typealias Completion = (Result<Outcome, ClientError>) -> Void

    private let cluster: ClusterMetadata
    private let client: Client
    private var searches: [TopicPartition: Search] = [:]

    init(in cluster: ClusterMetadata, client: Client) {
        self.cluster = cluster
        self.client = client
    }

    func run(
        in partitions: [TopicPartition], _ makeSearch: (TopicPartition, Int32) -> Search?,
        _ completion: @escaping Completion
    ) {
        for partition in partitions {
            guard let described = cluster.partition(partition) else {
                let code = cluster.topicErrors[partition.topic] ?? .unknownTopicOrPartition
                return completion(.failure(ClientError(code, doing: "finding \(partition)")))
            }
            searches[partition] = makeSearch(partition, described.leaderEpoch)
        }
        sendNextRequest(completion)
    }

    private func sendNextRequest(_ completion: @escaping Completion) {
        let epochs = searches.compactMapValues(\.nextEpoch)
        guard let first = epochs.keys.min() else { return completion(.success((searches, cluster))) }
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
}
