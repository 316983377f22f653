import MartletBrokerCore
import MartletBytes
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletPartitions
import MartletShareDelivery

/// ShareAcknowledge, versions 1 and 2 (KIP-932). Version 2 added renewing locks (KIP-1222).
enum ShareAcknowledgeHandler {
    private typealias Response = ShareAcknowledgeResponse

    static func handle(_ context: RequestContext, service: ShareGroupService) throws {
        let body = try context.decode(ShareAcknowledgeRequest.self, maximumElements: context.limits.acknowledgements)
        let request = makeRequest(from: body)
        let reply = context.reply
        do throws(ShareError) {
            try ShareOperation.start(request, context: context, service: service) { rows in
                var response = makeResponse(from: rows, context: context)
                response.acquisitionLockTimeoutMs = service.lockTimeoutMs(of: request.group)
                context.session.respond(to: reply, with: response)
            }
        } catch {
            context.respond(Response(errorCode: error.code))
        }
    }

    /// `ShareFetchHandler` has a similar loop over generated types of its own. Only the batches here have
    /// Martlet's own fields.
    private static func makeRequest(from body: ShareAcknowledgeRequest) -> ShareRequest {
        var partitions: [ShareRequest.Partition] = []
        for topic in body.topics {
            for partition in topic.partitions {
                let key = TopicIDPartition(topicID: topic.topicId, partition: partition.partitionIndex)
                let batches = partition.acknowledgementBatches.map {
                    AcknowledgementRun.Batch(
                        first: $0.firstOffset, last: $0.lastOffset, types: $0.acknowledgeTypes,
                        isUndelivered: $0.isUndelivered, releaseDelayMs: $0.releaseDelayMs,
                        failureReason: $0.failureReason)
                }
                partitions.append(ShareRequest.Partition(key: key, acknowledgements: batches))
            }
        }
        return ShareRequest(
            group: Name(body.groupId ?? ""), member: Name(body.memberId ?? ""), sessionEpoch: body.shareSessionEpoch,
            isSessionless: body.isSessionless, mayRenew: body.isRenewAck, partitions: partitions, fetch: nil)
    }

    private static func makeResponse(from rows: [ShareOperation.Row], context: RequestContext) -> Response {
        var response = Response()
        var hints = context.session.leaderHints
        for (topicID, rows) in Dictionary(grouping: rows, by: \.key.topicID) {
            var topic = Response.ShareAcknowledgeTopicResponse(topicId: topicID)
            for row in rows {
                let error = row.acknowledgeError ?? ShareError(.none)
                let leader = hints.currentLeader(of: row.key.partition, in: context.topics[topicID], after: error.code)
                let partition = Response.PartitionData(
                    partitionIndex: row.key.partition, errorCode: error.code, errorMessage: error.message,
                    currentLeader: Response.LeaderIdAndEpoch(leaderId: leader.id, leaderEpoch: leader.epoch))
                topic.partitions.append(partition)
            }
            response.responses.append(topic)
        }
        response.nodeEndpoints = hints.endpoints.map {
            Response.NodeEndpoint(nodeId: $0.nodeId, host: $0.host, port: $0.port, rack: $0.rack)
        }
        return response
    }
}
