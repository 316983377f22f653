import Authorization
import Bytes
import KafkaMessages
import KafkaProtocol
import LogStorage
import Metadata
import Partitions
import Replication

/// OffsetForLeaderEpoch, versions 2 to 4. Finds the newest leader epoch that is not above the requested one, and the
/// offset at which it ended. Version 3 added the ID of the replica that asks; 4 flexible encoding.
enum OffsetForLeaderEpochHandler {
    typealias Row = OffsetForLeaderEpochResponse.EpochEndOffset

    static func handle(_ context: RequestContext) throws {
        let body = try context.decode(
            OffsetForLeaderEpochRequest.self, maximumElements: context.limits.partitions)
        context.gather(body.topics) { topic, gathering in
            guard context.may(.describe, .topic(topic.topic), orOnCluster: .clusterAction) else {
                return gathering.add(all: topic.partitions.map { failed($0.partition, .topicAuthorizationFailed) })
            }
            find(topic, gathering)
        } response: { topics in
            var response = OffsetForLeaderEpochResponse()
            response.topics = topics.map { topic, rows in
                var row = OffsetForLeaderEpochResponse.OffsetForLeaderTopicResult()
                row.topic = topic.topic
                row.partitions = rows
                return row
            }
            return response
        }
    }

    private static func find(
        _ topic: OffsetForLeaderEpochRequest.OffsetForLeaderTopic, _ gathering: ResponseCollector<Row>
    ) {
        for wanted in topic.partitions {
            let index = wanted.partition
            gathering.call(topic.topic, index, mustLead: false, failed: { failed(index, $0) }) { local, reply in
                let epoch = LeaderEpoch(wanted.currentLeaderEpoch)
                if let error = PartitionReader.refusal(by: local, epoch: epoch, mustLead: true) {
                    return reply(failed(index, error))
                }
                var row = Row()
                row.partition = index
                if let end = local.end(ofLeaderEpoch: LeaderEpoch(wanted.leaderEpoch)) {
                    row.leaderEpoch = end.epoch.rawValue
                    row.endOffset = end.endOffset
                }
                reply(row)
            }
        }
    }

    private static func failed(_ index: Int32, _ error: ErrorCode) -> Row {
        var row = Row()
        row.partition = index
        row.errorCode = error
        return row
    }
}
