import MartletAuthorization
import MartletBytes
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletLogStorage
import MartletMetadata
import MartletPartitions

/// DescribeProducers, version 0: the active producers of a partition, as its leader or a follower knows them.
enum DescribeProducersHandler {
    typealias Row = DescribeProducersResponse.PartitionResponse

    /// How many rows a partition gets that a request names again and again. Each may copy thousands of producers.
    private static let maximumRepeats = 8

    static func handle(_ context: RequestContext) throws {
        let body = try context.decode(DescribeProducersRequest.self, maximumElements: context.limits.partitions)
        try context.limits.check(body.topics) { ($0.name, $0.partitionIndexes.count) }
        var repeats: [TopicPartition: Int] = [:]
        context.gather(body.topics) { topic, collector in
            let problem = problem(with: topic.name, context: context)
            for index in topic.partitionIndexes {
                if let problem {
                    collector.add(Row(partitionIndex: index, errorCode: problem.code, errorMessage: problem.message))
                    continue
                }
                let partition = TopicPartition(topic: topic.name, partition: index)
                repeats[partition, default: 0] += 1
                guard repeats[partition, default: 0] <= maximumRepeats else { continue }
                collector.call(
                    topic: topic.name, partition: index, mustLead: false,
                    failed: { Row(partitionIndex: index, errorCode: $0, errorMessage: nil) },
                    work: { local, reply in reply(Row(partitionIndex: index, activeProducers: producers(of: local))) })
            }
        } response: { topics in
            DescribeProducersResponse(topics: topics.map { topic, rows in .init(name: topic.name, partitions: rows) })
        }
    }

    private static func producers(of local: HostedPartition) -> [DescribeProducersResponse.ProducerState] {
        local.log.activeProducers.map { producer in
            DescribeProducersResponse.ProducerState(
                producerId: producer.id, producerEpoch: Int32(producer.epoch), lastSequence: producer.lastSequence,
                lastTimestamp: producer.lastTimestamp, coordinatorEpoch: producer.coordinatorEpoch,
                currentTxnStartOffset: producer.transactionStart ?? -1)
        }
    }

    private static func problem(with topic: String, context: RequestContext) -> ControllerError? {
        if let problem = TopicName.problem(with: topic) { return ControllerError(.invalidTopicException, problem) }
        if let denial = context.denial(of: .read, on: .topic(topic)) { return denial }
        guard context.topics[topic] == nil else { return nil }
        return ControllerError(.unknownTopicOrPartition, "this server does not host this topic-partition")
    }
}
