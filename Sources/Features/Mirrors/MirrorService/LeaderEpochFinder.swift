import MartletBrokerCore
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletPartitions
import MartletRuntime

/// Asks the leaders of this cluster in which leader epochs they have written mirrored records.
final class LeaderEpochFinder {
    private typealias Query = OffsetForLeaderEpochRequest.OffsetForLeaderPartition

    private unowned let manager: MirroringService
    private let links: BatchingLinks<OffsetForLeaderEpochRequest>

    init(_ manager: MirroringService) {
        self.manager = manager
        links = BatchingLinks(view: manager.view, writer: manager.writer, purpose: "mirrored-offsets")
    }

    func brokersChanged() { links.brokersChanged() }

    func end() { links.end() }

    /// The epoch of a partition's present leader; -1 if there is no such partition.
    func currentEpoch(of partition: TopicPartition) -> Int32 {
        manager.host.topics[partition.topic]?.route(partition.partition)?.leaderEpoch.rawValue ?? -1
    }

    /// - Parameter completion: gets the result of a `LeaderEpochSearch`, or -1 if the leader changes or does not respond.
    func findEpoch(at offset: Int64, of partition: TopicPartition, completion: @escaping (Int32) -> Void) {
        let current = currentEpoch(of: partition)
        func advance(_ search: LeaderEpochSearch) {
            guard let epoch = search.nextEpoch else { return completion(search.leaderEpoch) }
            let query = Query(partition: partition.partition, currentLeaderEpoch: current, leaderEpoch: epoch)
            requestEnd(query, topic: partition.topic) { endOffset in
                var next = search
                next.receive(endOffset: endOffset ?? -1)
                advance(next)
            }
        }
        advance(LeaderEpochSearch(offset: offset, currentLeaderEpoch: current))
    }

    private func requestEnd(_ query: Query, topic: String, completion: @escaping (Int64?) -> Void) {
        switch manager.destination(topic: topic, partition: query.partition) {
        case .nobody: completion(nil)
        case .here: completion(manager.localEnd(query, topic: topic))
        case .shard(let shard):
            manager.peers.call(shard) { manager, reply in
                reply(manager.localEnd(query, topic: topic))
            } completion: { (endOffset: Int64?) in
                completion(endOffset)
            }
        case .broker(let leader, _):
            let row = OffsetForLeaderEpochRequest.OffsetForLeaderTopic(topic: topic, partitions: [query])
            links.send(row, weight: 1, to: leader) { response in
                guard let end = response?.partitions.first, end.errorCode == .none else { return completion(nil) }
                completion(end.endOffset)
            }
        }
    }
}

extension MirroringService {
    fileprivate func destination(topic name: String, partition: Int32) -> RequestDestination {
        guard let topic = host.topics[name] else { return .nobody(.unknownTopicOrPartition) }
        return host.topics.destination(topic, partition)
    }

    /// Where an epoch ends; nil unless this shard leads the partition in the query's current epoch.
    fileprivate func localEnd(_ query: OffsetForLeaderEpochRequest.OffsetForLeaderPartition, topic: String) -> Int64? {
        guard case .here(let hosted) = destination(topic: topic, partition: query.partition),
            PartitionReader.refusal(by: hosted, epoch: LeaderEpoch(query.currentLeaderEpoch), mustLead: true) == nil
        else { return nil }
        return hosted.end(ofLeaderEpoch: LeaderEpoch(query.leaderEpoch))?.endOffset
    }
}

extension OffsetForLeaderEpochRequest: BatchedRequest {
    package init(_ rows: [OffsetForLeaderTopic]) { self.init(topics: rows) }

    package static func rowResponses(in response: Response) -> [Response.OffsetForLeaderTopicResult] { response.topics }
}
