import BrokerCore
import Bytes
import KafkaMessages
import KafkaProtocol
import Partitions
import ShareDelivery

/// ShareAcknowledge, versions 1 and 2 (KIP-932). Version 2 added renewing locks (KIP-1222).
enum ShareAcknowledgeHandler {
    static func handle(_ context: RequestContext, _ manager: ShareManager) throws {
        let body = try context.decode(ShareAcknowledgeRequest.self, maximumElements: context.limits.acknowledgements)
        let partitions = body.topics.flatMap { topic in
            topic.partitions.map {
                (
                    PartitionKey(topicID: topic.topicId, partition: $0.partitionIndex),
                    $0.acknowledgementBatches.map {
                        AcknowledgementRun.Batch(
                            first: $0.firstOffset, last: $0.lastOffset, types: $0.acknowledgeTypes,
                            isUndelivered: $0.isUndelivered)
                    }
                )
            }
        }
        let request = ShareRequest(
            group: Name(body.groupId ?? ""), member: Name(body.memberId ?? ""), epoch: body.shareSessionEpoch,
            isSessionless: body.isSessionless,
            mayRenew: body.isRenewAck, partitions: partitions)
        var response = ShareAcknowledgeResponse()
        do throws(ShareError) {
            try ShareOperation.start(request, context, manager) { [reply = context.reply] rows in
                response.acquisitionLockTimeoutMs = Int32(
                    clamping: manager.environment.settings.rules(of: request.group).lockDuration)
                fill(&response, rows, context)
                context.session.respond(reply, response)
            }
        } catch {
            response.errorCode = error.code
            context.respond(response)
        }
    }

    private static func fill(
        _ response: inout ShareAcknowledgeResponse, _ rows: [ShareOperation.Row], _ context: RequestContext
    ) {
        var hints = context.session.leaderHints
        for (id, rows) in Dictionary(grouping: rows, by: \.records.key.topicID) {
            var topic = ShareAcknowledgeResponse.ShareAcknowledgeTopicResponse()
            topic.topicId = id
            topic.partitions = rows.map {
                var row = ShareAcknowledgeResponse.PartitionData()
                let error = $0.acknowledgeError ?? ShareError(.none)
                (row.partitionIndex, row.errorCode, row.errorMessage) = (
                    $0.records.key.partition, error.code, error.message
                )
                (row.currentLeader.leaderId, row.currentLeader.leaderEpoch) = hints.fields(
                    of: row.partitionIndex, context.topics[id], because: error.code)
                return row
            }
            response.responses.append(topic)
        }
        response.nodeEndpoints = hints.endpoints.map {
            var node = ShareAcknowledgeResponse.NodeEndpoint()
            (node.nodeId, node.host, node.port, node.rack) = ($0.nodeId, $0.host, $0.port, $0.rack)
            return node
        }
    }
}
