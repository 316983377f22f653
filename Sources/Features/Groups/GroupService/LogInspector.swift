import MartletBrokerCore
import MartletBytes
import MartletGroupCoordinator
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletLogStorage
import MartletMetadata
import MartletPartitions
import MartletReplication
import MartletRuntime

/// Asks the leaders of partitions where their logs begin and end, and when a record was written.
package final class LogInspector {
    package typealias Query = DescribeLagRequest.LogQuery
    package typealias Answer = DescribeLagResponse.LogPosition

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

    /// Finds the bounds of partitions, on any broker. Those whose leader does not respond are left out.
    package func findBounds(
        of partitions: Set<TopicPartition>, completion: @escaping ([TopicPartition: LagSampling.LogBounds]) -> Void
    ) {
        let queries = partitions.map { Query(topic: $0.topic, partition: $0.partition) }
        answer(queries, asksOtherBrokers: true) { answers in
            var bounds: [TopicPartition: LagSampling.LogBounds] = [:]
            for (query, answer) in zip(queries, answers) where answer.errorCode == .none {
                let start = answer.logStartOffset >= 0 ? answer.logStartOffset : nil
                let partition = TopicPartition(topic: query.topic, partition: query.partition)
                bounds[partition] = LagSampling.LogBounds(start: start, ends: answer.ends)
            }
            completion(bounds)
        }
    }

    /// Has each query answered by the leader of its partition.
    ///
    /// - Parameters:
    ///   - asksOtherBrokers: if false, a partition that another broker leads gets NOT_LEADER_OR_FOLLOWER.
    ///   - timeout: the queries that have no answer by then get REQUEST_TIMED_OUT.
    ///   - completion: gets the answers in the order of the queries.
    package func answer(
        _ queries: [Query], asksOtherBrokers: Bool, within timeout: Interval? = nil,
        completion: @escaping ([Answer]) -> Void
    ) {
        var answers = queries.map { _ in Answer(errorCode: .requestTimedOut) }
        let awaited = timeout.map { time in
            Awaited<[Answer]>(on: loop, within: time, else: { answers }, completion: completion)
        }
        let arrivals = ResultCollector<Void>(count: queries.count) { _ in
            if let awaited { awaited.finish(answers) } else { completion(answers) }
        }
        func put(_ answer: Answer, at index: Int) {
            answers[index] = answer
            arrivals.put((), at: index)
        }
        var indicesByShard: [ShardIndex: [Int]] = [:]
        for (index, query) in queries.enumerated() {
            switch destination(of: query) {
            case .here: indicesByShard[peers.index, default: []].append(index)
            case .shard(let shard): indicesByShard[shard, default: []].append(index)
            case .nobody(let error): put(Answer(errorCode: error), at: index)
            case .broker(let leader, _) where asksOtherBrokers:
                links.send(query, weight: 1, to: leader) { answer in
                    put(answer ?? Answer(errorCode: .leaderNotAvailable), at: index)
                }
            case .broker: put(Answer(errorCode: .notLeaderOrFollower), at: index)
            }
        }
        for (shard, indices) in indicesByShard {
            let own = indices.map { queries[$0] }
            peers.call(shard) { inspector, reply in
                inspector.answerHere(own, completion: reply)
            } completion: { (found: [Answer]) in
                for (index, answer) in zip(indices, found) { put(answer, at: index) }
            }
        }
    }

    private func destination(of query: Query) -> RequestDestination {
        guard let topic = topics[query.topic] else { return .nobody(.unknownTopicOrPartition) }
        return topics.destination(topic, query.partition)
    }

    /// Answers queries about this shard's partitions. One whose record cannot be read gets KAFKA_STORAGE_ERROR.
    private func answerHere(_ queries: [Query], completion: @escaping ([Answer]) -> Void) {
        let led = queries.compactMap { query -> HostedPartition? in
            guard case .here(let hosted) = destination(of: query) else { return nil }
            return hosted
        }
        RecordsEndSearch.run(in: led, loop: loop) { [self] in inspect(queries, completion: completion) }
    }

    private func inspect(_ queries: [Query], completion: @escaping ([Answer]) -> Void) {
        var answers = queries.map { _ in Answer(errorCode: .notLeaderOrFollower) }
        var lookups: [(index: Int, location: RecordLocation)] = []
        for (index, query) in queries.enumerated() {
            guard case .here(let hosted) = destination(of: query) else { continue }
            // KIP-207: a new leader's high watermark may still be below one that consumers have seen.
            guard hosted.replica.isHighWatermarkCurrent else {
                answers[index] = Answer(errorCode: .offsetNotAvailable)
                continue
            }
            let end = hosted.recordsEnd
            answers[index] = Answer(
                highWatermark: hosted.replica.highWatermark, logStartOffset: hosted.log.logStartOffset, recordsEnd: end)
            guard query.offset >= 0, query.offset < end else { continue }
            answers[index].isOnDisk = max(query.offset, hosted.log.logStartOffset) >= hosted.log.localStartOffset
            let location = RecordLocation(topicID: hosted.topicID, partition: query.partition, offset: query.offset)
            lookups.append((index, location))
        }
        RecordTimeSearch(at: lookups.map(\.location), in: topics, loop: loop).run { timestamps in
            for (index, location) in lookups {
                if let timestamp = timestamps[location] {
                    answers[index].timestamp = timestamp ?? -1
                    answers[index].hasRecord = timestamp != nil
                } else {
                    answers[index] = Answer(errorCode: .kafkaStorageError)
                }
            }
            completion(answers)
        }
    }
}

extension DescribeLagResponse.LogPosition {
    /// A leader of an earlier version tells only its high watermark.
    var ends: LogEnds { LogEnds(highWatermark: highWatermark, recordsEnd: recordsEnd < 0 ? highWatermark : recordsEnd) }
}

extension DescribeLagRequest: BatchedRequest {
    package init(_ rows: [LogQuery]) { self.init(logs: rows) }

    package static func rowResponses(in response: Response) -> [Response.LogPosition] { response.logs }
}
