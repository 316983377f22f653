import MartletAuthorization
import MartletBrokerCore
import MartletBytes
import MartletCoordination
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletRuntime
import MartletTransactionCoordinator

/// WriteTxnMarkers, versions 1 and 2: from the coordinators of other brokers, and from tools that abort a hanging
/// transaction. Version 2 added the transaction version (KIP-1228).
enum WriteTxnMarkersHandler {
    static func handle(_ context: RequestContext, transactions: TransactionCoordinatorService) throws {
        // Each partition may come with a leader epoch.
        let limit = context.limits.transactions
        let body = try context.decode(WriteTxnMarkersRequest.self, maximumElements: 2 * limit)
        var rows = body.markers.count
        for marker in body.markers {
            for topic in marker.topics { rows += 1 + topic.partitionIndexes.count }
        }
        guard rows <= limit else { throw DecodeError.tooManyElements }
        guard context.may(.clusterAction, on: .cluster, orOnCluster: .alter) else {
            context.respond(WriteTxnMarkersResponse(to: body, error: .clusterAuthorizationFailed))
            return
        }
        let isStale = body.markers.contains { transactions.isStale(MarkerOrder($0), on: context.session) }
        if isStale {
            context.respondStale(WriteTxnMarkersResponse(to: body, error: .replicaNotAvailable))
            return
        }
        let pending = PendingMarkers(body, context: context)
        pending.writeMarkers(of: body, with: transactions.markers)
    }
}

/// A response that is sent when all markers are committed, or after two seconds with REQUEST_TIMED_OUT for the others.
/// The request has the markers of many transactions, which must not all wait for one partition.
private final class PendingMarkers {
    private var response: WriteTxnMarkersResponse
    /// The number of markers without an outcome, plus one while `writeMarkers` runs: an outcome may come at once, and
    /// must not send the response before the other markers are under way.
    private var outstanding = 1
    private let loop: EventLoop
    private var respond: ((WriteTxnMarkersResponse) -> Void)?
    private var timer: DeadlineToken?

    init(_ request: WriteTxnMarkersRequest, context: RequestContext) {
        response = WriteTxnMarkersResponse(to: request, error: .requestTimedOut)
        loop = context.shard.loop
        respond = context.respondLater()
        timer = loop.schedule(after: .seconds(2), finish)
    }

    func writeMarkers(of request: WriteTxnMarkersRequest, with writer: MarkerWriter) {
        for (markerIndex, marker) in request.markers.enumerated() {
            var order = MarkerOrder(marker)
            for (topicIndex, topic) in marker.topics.enumerated() {
                for (index, partition) in topic.partitionIndexes.enumerated() {
                    let hasLeaderEpoch = index < topic.leaderEpochs.count
                    order.leaderEpoch = hasLeaderEpoch ? LeaderEpoch(topic.leaderEpochs[index]) : .unknown
                    outstanding += 1
                    writer.write(order, to: TopicPartition(topic: topic.name, partition: partition)) { [self] error in
                        response.markers[markerIndex].topics[topicIndex].partitions[index].errorCode = error
                        countDown()
                    }
                }
            }
        }
        countDown()
    }

    private func countDown() {
        outstanding -= 1
        if outstanding == 0 { finish() }
    }

    private func finish() {
        if let timer { loop.cancel(timer) }
        timer = nil
        guard let respond else { return }
        self.respond = nil
        respond(response)
    }
}

extension MarkerOrder {
    fileprivate init(_ row: WriteTxnMarkersRequest.WritableTxnMarker) {
        let producer = ProducerIDAndEpoch(id: row.producerId, epoch: row.producerEpoch)
        let marker = TransactionMarker(
            producer: producer, isCommit: row.transactionResult, coordinatorEpoch: row.coordinatorEpoch)
        // Only Martlet's coordinators send a decision offset.
        let isOfTool = row.decisionOffset < 0
        self.init(
            marker: marker, version: row.transactionVersion >= 2 ? .two : .one,
            decisionOffset: isOfTool ? nil : row.decisionOffset, isOfTool: isOfTool)
    }
}

extension WriteTxnMarkersResponse {
    /// Makes a response with the same error for each partition of the request.
    fileprivate init(to request: WriteTxnMarkersRequest, error: ErrorCode) {
        let markers = request.markers.map { marker in
            let topics = marker.topics.map { topic in
                let partitions = topic.partitionIndexes.map { index in
                    WritableTxnMarkerPartitionResult(partitionIndex: index, errorCode: error)
                }
                return WritableTxnMarkerTopicResult(name: topic.name, partitions: partitions)
            }
            return WritableTxnMarkerResult(producerId: marker.producerId, topics: topics)
        }
        self.init(markers: markers)
    }
}
