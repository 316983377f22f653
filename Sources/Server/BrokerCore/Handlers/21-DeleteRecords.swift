import MartletAuthorization
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletPartitions
import MartletRuntime

/// DeleteRecords, versions 0 to 2. Version 2 added flexible encoding. The offset -1 stands for the high watermark.
enum DeleteRecordsHandler {
    typealias Row = DeleteRecordsResponse.DeleteRecordsPartitionResult

    static func handle(_ context: RequestContext) throws {
        let body = try context.decode(DeleteRecordsRequest.self, maximumElements: context.limits.partitions)
        try context.limits.check(body.topics) { ($0.name, $0.partitions.count) }
        let timeout = Interval.milliseconds(Int64(max(body.timeoutMs, 0)))
        var topics = body.topics.merged
        for index in topics.indices { topics[index].partitions = topics[index].partitions.lastOfEach(\.partitionIndex) }
        context.gather(topics) { topic, collector in
            guard context.may(.delete, on: .topic(topic.name)) else {
                collector.add(all: topic.partitions.map { failed($0.partitionIndex, with: .topicAuthorizationFailed) })
                return
            }
            delete(topic, timeout: timeout, collector: collector)
        } response: { topics in
            DeleteRecordsResponse(topics: topics.map { topic, rows in .init(name: topic.name, partitions: rows) })
        }
    }

    private static func delete(
        _ topic: DeleteRecordsRequest.DeleteRecordsTopic, timeout: Interval, collector: ResponseCollector<Row>
    ) {
        for partition in topic.partitions {
            let index = partition.partitionIndex
            guard !TopicName.isInternal(topic.name) else {
                collector.add(failed(index, with: .invalidTopicException))
                continue
            }
            collector.call(topic: topic.name, partition: index, failed: { failed(index, with: $0) }) { local, reply in
                local.retention.deleteRecords(before: partition.offset, timeout: timeout) { result in
                    switch result {
                    case .success(let start): reply(Row(partitionIndex: index, lowWatermark: start))
                    case .failure(let refusal): reply(failed(index, with: refusal.error))
                    }
                }
            }
        }
    }

    private static func failed(_ index: Int32, with error: ErrorCode) -> Row {
        Row(partitionIndex: index, lowWatermark: -1, errorCode: error)
    }
}
