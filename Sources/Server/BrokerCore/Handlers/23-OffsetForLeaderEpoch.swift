import MartletAuthorization
import MartletBytes
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletLogStorage
import MartletMetadata
import MartletPartitions
import MartletReplication

/// OffsetForLeaderEpoch, versions 2 to 4. Finds the newest leader epoch that is not above the requested one, and the
/// offset at which it ended. Version 3 added the ID of the replica that asks; 4 flexible encoding.
enum OffsetForLeaderEpochHandler {
    typealias Row = OffsetForLeaderEpochResponse.EpochEndOffset

    static func handle(_ context: RequestContext) throws {
        let body = try context.decode(OffsetForLeaderEpochRequest.self, maximumElements: context.limits.partitions)
        context.gather(body.topics) { topic, collector in
            guard context.may(.describe, on: .topic(topic.topic), orOnCluster: .clusterAction) else {
                collector.add(all: topic.partitions.map { failed($0.partition, with: .topicAuthorizationFailed) })
                return
            }
            addRows(of: topic, to: collector)
        } response: { topics in
            OffsetForLeaderEpochResponse(
                topics: topics.map { topic, rows in .init(topic: topic.topic, partitions: rows) })
        }
    }

    private static func addRows(
        of topic: OffsetForLeaderEpochRequest.OffsetForLeaderTopic, to collector: ResponseCollector<Row>
    ) {
        for wanted in topic.partitions {
            let index = wanted.partition
            collector.call(topic: topic.topic, partition: index, mustLead: false, failed: { failed(index, with: $0) }) {
                local, reply in
                let epoch = LeaderEpoch(wanted.currentLeaderEpoch)
                if let error = PartitionReader.refusal(by: local, epoch: epoch, mustLead: true) {
                    reply(failed(index, with: error))
                    return
                }
                if let end = local.end(ofLeaderEpoch: LeaderEpoch(wanted.leaderEpoch)) {
                    reply(Row(partition: index, leaderEpoch: end.epoch.rawValue, endOffset: end.endOffset))
                } else {
                    reply(Row(partition: index))
                }
            }
        }
    }

    private static func failed(_ index: Int32, with error: ErrorCode) -> Row {
        Row(errorCode: error, partition: index)
    }
}
