import BrokerCore
import Bytes
import KafkaMessages
import KafkaProtocol
import Partitions
import Runtime
import ShareDelivery

/// ShareFetch, versions 1 and 2 (KIP-932). Version 2 added the acquire mode (KIP-1206) and renewing locks (KIP-1222).
/// MinBytes is taken as 1.
enum ShareFetchHandler {
    static func handle(_ context: RequestContext, _ manager: ShareManager) throws {
        let body = try context.decode(ShareFetchRequest.self, maximumElements: context.limits.acknowledgements)
        var response = ShareFetchResponse()
        do throws(ShareError) {
            let request = try request(body, context)
            try ShareOperation.start(request, context, manager) { [reply = context.reply] rows in
                response.acquisitionLockTimeoutMs = Int32(
                    clamping: manager.environment.settings.rules(of: request.group).lockDuration)
                fill(&response, rows, context)
                context.session.respond(
                    reply, response,
                    throttle: FetchingClient(context).countSent(bytes: rows.reduce(0) { $0 + $1.records.batches.count })
                )
            }
        } catch {
            response.errorCode = error.code
            context.respond(response)
        }
    }

    private static func request(_ body: ShareFetchRequest, _ context: RequestContext) throws(ShareError) -> ShareRequest
    {
        guard let group = body.groupId, (0...1).contains(body.shareAcquireMode),
            !body.isRenewAck || [body.maxWaitMs, body.minBytes, body.maxBytes, body.maxRecords] == [0, 0, 0, 0]
        else { throw ShareError(.invalidRequest) }
        let partitions = body.topics.flatMap { topic in
            topic.partitions.map {
                (
                    PartitionKey(topicID: topic.topicId, partition: $0.partitionIndex),
                    $0.acknowledgementBatches.map {
                        AcknowledgementRun.Batch(first: $0.firstOffset, last: $0.lastOffset, types: $0.acknowledgeTypes)
                    }
                )
            }
        }
        let demand = Acquisition.Demand(
            maxRecords: body.maxRecords, batchSize: body.batchSize, cutsBatches: body.shareAcquireMode == 1)
        return ShareRequest(
            group: Name(group), member: Name(body.memberId ?? ""), epoch: body.shareSessionEpoch,
            isSessionless: body.isSessionless, mayRenew: body.isRenewAck,
            partitions: partitions,
            forgotten: body.forgottenTopicsData.flatMap { topic in
                topic.partitions.map { PartitionKey(topicID: topic.topicId, partition: $0) }
            },
            fetch: (
                demand, FetchingClient(context).largestFetch(of: body.maxBytes), .milliseconds(Int64(body.maxWaitMs))
            ), skipsGaps: body.skipsGaps)
    }

    private static func fill(
        _ response: inout ShareFetchResponse, _ rows: [ShareOperation.Row], _ context: RequestContext
    ) {
        var hints = context.session.leaderHints
        for (id, rows) in Dictionary(grouping: rows, by: \.records.key.topicID) {
            var topic = ShareFetchResponse.ShareFetchableTopicResponse()
            (topic.topicId, topic.partitions) = (id, rows.map { row($0, context.topics[id], &hints) })
            response.responses.append(topic)
            for row in rows {
                FetchingClient(context).countFetch(of: id, bytes: row.records.batches.count, row.records.error)
            }
        }
        response.nodeEndpoints = hints.endpoints.map {
            var node = ShareFetchResponse.NodeEndpoint()
            (node.nodeId, node.host, node.port, node.rack) = ($0.nodeId, $0.host, $0.port, $0.rack)
            return node
        }
    }

    private static func row(_ outcome: ShareOperation.Row, _ topic: TopicEntry?, _ hints: inout LeaderHints)
        -> ShareFetchResponse.PartitionData
    {
        var row = ShareFetchResponse.PartitionData()
        (row.partitionIndex, row.errorCode, row.records) = (
            outcome.records.key.partition, outcome.records.error, outcome.records.batches
        )
        (row.acknowledgeErrorCode, row.acknowledgeErrorMessage) = (
            outcome.acknowledgeError?.code ?? .none, outcome.acknowledgeError?.message
        )
        (row.currentLeader.leaderId, row.currentLeader.leaderEpoch) = hints.fields(
            of: row.partitionIndex, topic, because: outcome.records.error)
        row.acquiredRecords = (outcome.records.acquisition?.ranges ?? []).map {
            var range = ShareFetchResponse.AcquiredRecords()
            (range.firstOffset, range.lastOffset, range.deliveryCount) = (
                $0.offsets.lowerBound, $0.offsets.upperBound - 1, $0.deliveries
            )
            return range
        }
        return row
    }
}

extension LeaderHints {
    /// The id and the epoch for a response that always has them: as in Kafka zeros where they are not due, and -1 where they are not known.
    mutating func fields(of partition: Int32, _ topic: TopicEntry?, because error: ErrorCode) -> (Int32, Int32) {
        leader(of: partition, topic, because: error).map { ($0.leaderId, $0.leaderEpoch) }
            ?? (Self.areDue(after: error) ? (-1, -1) : (0, 0))
    }
}

extension RequestLimits {
    /// A request may have a batch and a type for each record of some fetches.
    var acknowledgements: Int { 2 * partitions + 8 * InFlightRecords.maximumRanges }
}
