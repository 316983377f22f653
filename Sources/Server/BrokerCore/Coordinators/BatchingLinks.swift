import MartletBytes
import MartletCollections
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletMetadata
import MartletRuntime

/// A request between brokers that is a list of rows, each of which has a row at the same index of the response.
package protocol BatchedRequest: KafkaRequest {
    associatedtype Row
    associatedtype RowResponse

    init(_ rows: [Row])
    static func rowResponses(in response: Response) -> [RowResponse]
}

/// Sends rows of one kind of request to other brokers. Rows that come while the connections to a broker are busy share
/// the next request.
package final class BatchingLinks<Request: BatchedRequest> {
    private struct QueuedRow {
        let row: Request.Row
        let weight: Int
        let completion: (Request.RowResponse?) -> Void
    }

    /// A broker serves one request of a connection at a time. With several, a slow partition does not stop all others.
    private static var connectionsPerBroker: Int { 4 }
    private static var rowsPerRequest: Int { 250 }
    /// A partition weighs one, and so does a kilobyte. Only a row that is alone in its request has more.
    private static var weightPerRequest: Int { 5_000 }

    private let view: ClusterView
    private let writer: PartitionWriter
    private let connections: PeerConnections
    /// The rows that have not been sent yet. No queue is empty.
    private var queues: [NodeID: Deque<QueuedRow>] = [:]
    /// The brokers that were demoted at the last change.
    private var demoted: Set<NodeID> = []

    /// - Parameter purpose: a word for the client id.
    package init(view: ClusterView, writer: PartitionWriter, purpose: String) {
        self.view = view
        self.writer = writer
        connections = PeerConnections(
            purpose: purpose, connectionsPerBroker: Self.connectionsPerBroker, context: view.context, loop: writer.loop)
    }

    /// Queues a row for a broker. The rows of a tick are sent together.
    ///
    /// - Parameter completion: runs once; with nil if the broker has not responded, whether or not it has got the row.
    package func send(
        _ row: Request.Row, weight: Int, to broker: NodeID, completion: @escaping (Request.RowResponse?) -> Void
    ) {
        guard connections.canConnect(to: view.image.brokers[broker]) else {
            completion(nil)
            return
        }
        // If rows are queued already, a flush is due, or follows the next response.
        if queues[broker] == nil { writer.beforeWrites { [self] in flush(to: broker) } }
        queues[broker, default: []].append(QueuedRow(row: row, weight: weight, completion: completion))
    }

    /// Gives up the requests to brokers whose registrations have ended, without waiting for their responses.
    ///
    /// It does the same once for a broker that has just been demoted. That one may be silent, and others lead its partitions now.
    package func brokersChanged() {
        connections.update(view.image)
        failUnsendableRows()
        let known = demoted
        demoted = Set(view.image.brokers.values.filter { $0.demotion != nil }.map(\.id))
        for broker in demoted.subtracting(known).sorted() {
            failQueuedRows(for: broker)
            connections.disconnect(from: broker)
        }
    }

    package func end() {
        connections.end()
        failUnsendableRows()
    }

    private func failUnsendableRows() {
        for broker in queues.keys.sorted() where !connections.canConnect(to: view.image.brokers[broker]) {
            failQueuedRows(for: broker)
        }
    }

    private func failQueuedRows(for broker: NodeID) {
        let unsent = queues.removeValue(forKey: broker) ?? []
        for queued in unsent { queued.completion(nil) }
    }

    private func flush(to broker: NodeID) {
        while queues[broker] != nil {
            let connection = connections.connection(to: view.image.brokers[broker])
            guard let connection, connection.load == 0 else { return }
            let batch = takeBatch(for: broker)
            connection.send(Request(batch.map(\.row)), deadline: writer.loop.now + .seconds(5)) { [self] result in
                var rowResponses: [Request.RowResponse] = []
                if case .success(let response) = result { rowResponses = Request.rowResponses(in: response) }
                // Rows are matched by their index, so a response with another number of rows counts as none.
                let isComplete = rowResponses.count == batch.count
                for (index, queued) in batch.enumerated() {
                    queued.completion(isComplete ? rowResponses[index] : nil)
                }
                if queues[broker] != nil { writer.beforeWrites { [self] in flush(to: broker) } }
            }
        }
    }

    /// Removes the rows of one request from the queue: as many as fit, and at least one.
    private func takeBatch(for broker: NodeID) -> [QueuedRow] {
        var queue = queues.removeValue(forKey: broker) ?? []
        var batch: [QueuedRow] = []
        var remainingWeight = Self.weightPerRequest
        while let next = queue.first {
            let fits = next.weight <= remainingWeight && batch.count < Self.rowsPerRequest
            guard fits || batch.isEmpty else { break }
            _ = queue.popFirst()
            batch.append(next)
            remainingWeight -= next.weight
        }
        if !queue.isEmpty { queues[broker] = queue }
        return batch
    }
}
