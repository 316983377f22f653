import MartletBytes
import MartletKafkaMessages
import MartletKafkaProtocol

/// The coordinator of one transactional id. It writes no markers.
final class FakeTransactionCoordinator {
    /// The finalized `transaction.version`.
    var version: Int16 = 2
    /// The broker that FindCoordinator names.
    var node: Int32 = 1
    /// Raising it fences the producer.
    var epoch: Int16 = -1
    /// Whether responses to AddPartitionsToTxn have no rows.
    var leavesOutPartitions = false
    private(set) var partitions: Set<TopicPartition> = []
    /// For each transaction that has ended, whether it was committed.
    private(set) var outcomes: [Bool] = []
    private var lastEnd: (request: Int16, result: Int16)?

    func find(_ request: FindCoordinatorRequest) -> FindCoordinatorResponse {
        var found = FindCoordinatorResponse.Coordinator()
        found.nodeId = node
        var response = FindCoordinatorResponse()
        response.coordinators = [found]
        return response
    }

    func initialize(_ code: ErrorCode) -> InitProducerIdResponse {
        if code == .none { epoch += 1 }
        var response = InitProducerIdResponse()
        (response.errorCode, response.producerId, response.producerEpoch) = (code, 7, epoch)
        return response
    }

    func add(_ request: AddPartitionsToTxnRequest, _ code: ErrorCode) -> AddPartitionsToTxnResponse {
        var response = AddPartitionsToTxnResponse()
        guard !leavesOutPartitions else { return response }
        for asked in request.v3AndBelowTopics {
            var topic = AddPartitionsToTxnResponse.AddPartitionsToTxnTopicResult()
            topic.name = asked.name
            for index in asked.partitions {
                if code == .none { partitions.insert(TopicPartition(topic: asked.name, partition: index)) }
                var row = AddPartitionsToTxnResponse.AddPartitionsToTxnPartitionResult()
                (row.partitionIndex, row.partitionErrorCode) = (index, code)
                topic.resultsByPartition.append(row)
            }
            response.resultsByTopicV3AndBelow.append(topic)
        }
        return response
    }

    func end(_ request: EndTxnRequest, _ code: ErrorCode) -> EndTxnResponse {
        var response = EndTxnResponse()
        response.errorCode = code == .none ? end(request) : code
        (response.producerId, response.producerEpoch) = (7, epoch)
        return response
    }

    private func end(_ request: EndTxnRequest) -> ErrorCode {
        if let lastEnd, lastEnd == (request.producerEpoch, epoch), partitions.isEmpty {
            return outcomes.last == request.committed ? .none : .invalidTxnState
        }
        guard request.producerEpoch == epoch else { return .producerFenced }
        guard version == 2 || !partitions.isEmpty else { return .invalidTxnState }
        if version == 2 { epoch += 1 }
        lastEnd = (request.producerEpoch, epoch)
        outcomes.append(request.committed)
        partitions = []
        return .none
    }
}
