import Authorization
import BrokerCore
import Bytes
import Coordination
import KafkaMessages
import KafkaProtocol
import Metadata
import Runtime
import TransactionCoordinator

/// WriteTxnMarkers, versions 1 and 2: from the coordinators of other brokers, and from tools that abort a hanging
/// transaction. Version 2 added the transaction version (KIP-1228).
enum WriteTxnMarkersHandler {
    static func handle(_ context: RequestContext, _ transactions: TransactionManager) throws {
        // Each partition may come with a leader epoch.
        let limit = context.limits.transactions
        let body = try context.decode(WriteTxnMarkersRequest.self, maximumElements: 2 * limit)
        let rows = body.markers.lazy.flatMap(\.topics).reduce(body.markers.count) { $0 + 1 + $1.partitionIndexes.count }
        guard rows <= limit else { throw DecodeError.tooManyElements }
        guard context.may(.clusterAction, .cluster, orOnCluster: .alter) else {
            return context.respond(WriteTxnMarkersResponse(body, .clusterAuthorizationFailed))
        }
        let isStale = body.markers.contains { transactions.isStale(MarkerOrder($0), on: context.session) }
        if isStale { return context.respondStale(WriteTxnMarkersResponse(body, .replicaNotAvailable)) }
        let pending = PendingMarkers(body, context)
        for (markerPlace, marker) in body.markers.enumerated() {
            var order = MarkerOrder(marker)
            for (topicPlace, topic) in marker.topics.enumerated() {
                for (place, index) in topic.partitionIndexes.enumerated() {
                    order.leaderEpoch =
                        place < topic.leaderEpochs.count ? LeaderEpoch(topic.leaderEpochs[place]) : .unknown
                    pending.outstanding += 1
                    transactions.markers.write(order, to: TopicPartition(topic: topic.name, partition: index)) {
                        error in
                        pending.response.markers[markerPlace].topics[topicPlace].partitions[place].errorCode =
                            error
                        pending.outstanding -= 1
                    }
                }
            }
        }
        pending.outstanding -= 1
    }
}

/// A response that leaves when all markers are committed, or after two seconds with those that are: the request has the
/// markers of many transactions, which must not all wait for one partition.
private final class PendingMarkers {
    var response: WriteTxnMarkersResponse
    /// The markers without an outcome, and one more until all of them are under way.
    var outstanding = 1 { didSet { if outstanding == 0 { finish() } } }
    private let loop: EventLoop
    private var respond: ((WriteTxnMarkersResponse) -> Void)?
    private var timer: DeadlineToken?

    init(_ request: WriteTxnMarkersRequest, _ context: RequestContext) {
        response = WriteTxnMarkersResponse(request, .requestTimedOut)
        loop = context.shard.loop
        respond = context.respondLater()
        timer = loop.schedule(after: .seconds(2), finish)
    }

    private func finish() {
        if let timer = timer.take() { loop.cancel(timer) }
        respond.take()?(response)
    }
}

extension MarkerOrder {
    fileprivate init(_ row: WriteTxnMarkersRequest.WritableTxnMarker) {
        let producer = ProducerIDAndEpoch(id: row.producerId, epoch: row.producerEpoch)
        self.init(
            marker: TransactionMarker(
                producer: producer, isCommit: row.transactionResult, coordinatorEpoch: row.coordinatorEpoch),
            version: row.transactionVersion >= 2 ? .two : .one,
            decisionOffset: row.decisionOffset < 0 ? nil : row.decisionOffset, isOfTool: row.decisionOffset < 0)
    }
}

extension WriteTxnMarkersResponse {
    fileprivate init(_ request: WriteTxnMarkersRequest, _ error: ErrorCode) {
        self.init()
        markers = request.markers.map { marker in
            var result = WritableTxnMarkerResult()
            result.producerId = marker.producerId
            result.topics = marker.topics.map { topic in
                var result = WritableTxnMarkerTopicResult()
                result.name = topic.name
                result.partitions = topic.partitionIndexes.map { index in
                    var result = WritableTxnMarkerPartitionResult()
                    (result.partitionIndex, result.errorCode) = (index, error)
                    return result
                }
                return result
            }
            return result
        }
    }
}
