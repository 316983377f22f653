import Authorization
import KafkaMessages
import KafkaProtocol
import Metadata
import Partitions
import Runtime

/// DeleteRecords, versions 0 to 2. Version 2 added flexible encoding. The offset -1 stands for the high watermark.
enum DeleteRecordsHandler {
    typealias Row = DeleteRecordsResponse.DeleteRecordsPartitionResult

    static func handle(_ context: RequestContext) throws {
        let body = try context.decode(
            DeleteRecordsRequest.self, maximumElements: context.limits.partitions)
        try context.limits.check(body.topics) { ($0.name, $0.partitions.count) }
        let timeout = Interval.milliseconds(Int64(max(body.timeoutMs, 0)))
        var topics = body.topics.merged
        for place in topics.indices { topics[place].partitions = topics[place].partitions.lastOfEach(\.partitionIndex) }
        context.gather(topics) { topic, gathering in
            guard context.may(.delete, .topic(topic.name)) else {
                return gathering.add(all: topic.partitions.map { failed($0.partitionIndex, .topicAuthorizationFailed) })
            }
            delete(topic, timeout, gathering)
        } response: { topics in
            var response = DeleteRecordsResponse()
            response.topics = topics.map { topic, rows in
                var row = DeleteRecordsResponse.DeleteRecordsTopicResult()
                row.name = topic.name
                row.partitions = rows
                return row
            }
            return response
        }
    }

    private static func delete(
        _ topic: DeleteRecordsRequest.DeleteRecordsTopic, _ timeout: Interval, _ gathering: ResponseCollector<Row>
    ) {
        for partition in topic.partitions {
            let index = partition.partitionIndex
            guard !TopicName.isInternal(topic.name) else {
                gathering.add(failed(index, .invalidTopicException))
                continue
            }
            gathering.call(topic.name, index, failed: { failed(index, $0) }) { local, reply in
                local.retention.deleteRecords(before: partition.offset, timeout: timeout) { result in
                    switch result {
                    case .success(let start): reply(deleted(index, start))
                    case .failure(let refusal): reply(failed(index, refusal.error))
                    }
                }
            }
        }
    }

    private static func deleted(_ index: Int32, _ logStartOffset: Int64) -> Row {
        var row = Row()
        row.partitionIndex = index
        row.lowWatermark = logStartOffset
        return row
    }

    private static func failed(_ index: Int32, _ error: ErrorCode) -> Row {
        var row = Row()
        row.partitionIndex = index
        row.lowWatermark = -1
        row.errorCode = error
        return row
    }
}
