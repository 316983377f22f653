import MartletBrokerCore
import MartletBytes
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletPartitions
import MartletReplication
import MartletRuntime

/// Asks the leaders of partitions where their logs end, and when a record was written.
final class LogInspector {
    typealias Query = DescribeLagRequest.LogQuery
    typealias Answer = DescribeLagResponse.LogPosition

    /// So many timestamps are read from the disk at a time, so that other requests do not wait for all of them.
    private static let readsAtATime = 16

    private let loop: EventLoop
    private let topics: TopicTable
    private let peers: Peers<LogInspector>
    private let links: BatchingLinks<DescribeLagRequest>

    init(shard: ShardContext, peers: Peers<LogInspector>) {
        loop = shard.loop
        topics = shard.topics
        self.peers = peers
        links = BatchingLinks(view: shard.view, writer: shard.writer, purpose: "lag")
    }

    func brokersChanged() { links.brokersChanged() }

    func stop() { links.end() }

    /// Finds the high watermarks of partitions, on any broker. Those whose leader does not respond are left out.
    func findEnds(of partitions: Set<TopicPartition>, completion: @escaping ([TopicPartition: Int64]) -> Void) {
        let queries = partitions.map { Query(topic: $0.topic, partition: $0.partition) }
        answer(queries, asksOtherBrokers: true) { answers in
            var ends: [TopicPartition: Int64] = [:]
            for (query, answer) in zip(queries, answers) where answer.errorCode == .none {
                ends[TopicPartition(topic: query.topic, partition: query.partition)] = answer.highWatermark
            }
            completion(ends)
        }
    }

    /// Has each query answered by the leader of its partition.
    ///
    /// - Parameters:
    ///   - asksOtherBrokers: if false, a partition that another broker leads gets NOT_LEADER_OR_FOLLOWER.
    ///   - completion: gets the answers in the order of the queries.
    func answer(_ queries: [Query], asksOtherBrokers: Bool, completion: @escaping ([Answer]) -> Void) {
        let answers = ResultCollector<Answer>(count: queries.count, completion: completion)
        var indicesByShard: [ShardIndex: [Int]] = [:]
        for (index, query) in queries.enumerated() {
            switch destination(of: query) {
            case .here: indicesByShard[peers.index, default: []].append(index)
            case .shard(let shard): indicesByShard[shard, default: []].append(index)
            case .nobody(let error): answers.put(Answer(errorCode: error), at: index)
            case .broker(let leader, _) where asksOtherBrokers:
                links.send(query, weight: 1, to: leader) { answer in
                    answers.put(answer ?? Answer(errorCode: .leaderNotAvailable), at: index)
                }
            case .broker: answers.put(Answer(errorCode: .notLeaderOrFollower), at: index)
            }
        }
        for (shard, indices) in indicesByShard {
            let own = indices.map { queries[$0] }
            peers.call(shard) { inspector, reply in
                inspector.answerHere(own[...], after: [], completion: reply)
            } completion: { (found: [Answer]) in
                for (index, answer) in zip(indices, found) { answers.put(answer, at: index) }
            }
        }
    }

    private func destination(of query: Query) -> RequestDestination {
        guard let topic = topics[query.topic] else { return .nobody(.unknownTopicOrPartition) }
        return topics.destination(topic, query.partition)
    }

    /// Answers queries about this shard's partitions. If they ask for timestamps, it takes a few in each tick.
    private func answerHere(
        _ queries: ArraySlice<Query>, after earlier: [Answer], completion: @escaping ([Answer]) -> Void
    ) {
        let readsRecords = queries.contains { $0.offset >= 0 }
        let batch = readsRecords ? queries.prefix(Self.readsAtATime) : queries
        let rest = queries.dropFirst(batch.count)
        let answers = ResultCollector<Answer>(count: batch.count) { [self] found in
            guard !rest.isEmpty else { return completion(earlier + found) }
            loop.scheduleInLaterTick { [self] in answerHere(rest, after: earlier + found, completion: completion) }
        }
        for (index, query) in batch.enumerated() {
            answerHere(query) { answers.put($0, at: index) }
        }
    }

    private func answerHere(_ query: Query, completion: @escaping (Answer) -> Void) {
        guard case .here(let hosted) = destination(of: query) else {
            return completion(Answer(errorCode: .notLeaderOrFollower))
        }
        // KIP-207: a new leader's high watermark may still be below one that consumers have seen.
        guard hosted.replica.isHighWatermarkCurrent else { return completion(Answer(errorCode: .offsetNotAvailable)) }
        let end = hosted.replica.highWatermark
        guard query.offset >= 0, query.offset < end else { return completion(Answer(highWatermark: end)) }
        hosted.tiering.findTimestamp(from: query.offset) { outcome in
            let timestamp = try? outcome.get()
            completion(Answer(highWatermark: end, timestamp: timestamp ?? -1))
        }
    }
}

extension DescribeLagRequest: BatchedRequest {
    package init(_ rows: [LogQuery]) { self.init(logs: rows) }

    package static func rowResponses(in response: Response) -> [Response.LogPosition] { response.logs }
}
