import Authorization
import Bytes
import Controller
import KafkaMessages
import KafkaProtocol
import LogStorage
import Metadata
import Partitions

/// DescribeProducers, version 0: the active producers of a partition, as its leader or a follower knows them.
enum DescribeProducersHandler {
    typealias Row = DescribeProducersResponse.PartitionResponse

    static func handle(_ context: RequestContext) throws {
        let body = try context.decode(
            DescribeProducersRequest.self, maximumElements: context.limits.partitions)
        try context.limits.check(body.topics) { ($0.name, $0.partitionIndexes.count) }
        var repeats: [TopicPartition: Int] = [:]
        context.gather(body.topics) { topic, gathering in
            let problem = problem(with: topic.name, context)
            for index in topic.partitionIndexes {
                if let problem {
                    gathering.add(failed(index, problem.code, problem.message))
                } else {
                    // A partition may have thousands of producers, which each repetition would copy.
                    let partition = TopicPartition(topic: topic.name, partition: index)
                    repeats[partition, default: 0] += 1
                    if repeats[partition, default: 0] > 8 { continue }
                    gathering.call(topic.name, index, mustLead: false, failed: { failed(index, $0) }) { local, reply in
                        reply(describe(local, index))
                    }
                }
            }
        } response: { topics in
            var response = DescribeProducersResponse()
            response.topics = topics.map { topic, rows in
                var row = DescribeProducersResponse.TopicResponse()
                row.name = topic.name
                row.partitions = rows
                return row
            }
            return response
        }
    }

    private static func describe(_ local: HostedPartition, _ index: Int32) -> Row {
        var row = Row()
        row.partitionIndex = index
        row.activeProducers = local.log.activeProducers.map { producer in
            var state = DescribeProducersResponse.ProducerState()
            state.producerId = producer.id
            state.producerEpoch = Int32(producer.epoch)
            state.lastSequence = producer.lastSequence
            state.lastTimestamp = producer.lastTimestamp
            state.coordinatorEpoch = producer.coordinatorEpoch
            state.currentTxnStartOffset = producer.transactionStart ?? -1
            return state
        }
        return row
    }

    private static func problem(with topic: String, _ context: RequestContext) -> ControllerError? {
        if let problem = TopicName.problem(with: topic) { return ControllerError(.invalidTopicException, problem) }
        if let denial = context.denial(.read, .topic(topic)) { return denial }
        guard context.topics[topic] == nil else { return nil }
        return ControllerError(.unknownTopicOrPartition, "this server does not host this topic-partition")
    }

    private static func failed(_ index: Int32, _ error: ErrorCode, _ message: String? = nil) -> Row {
        var row = Row()
        row.partitionIndex = index
        row.errorCode = error
        row.errorMessage = message
        return row
    }
}
