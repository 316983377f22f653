import MartletBytes
import MartletCollections
import MartletConfiguration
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

    private final class Link {
        let address: BrokerAddress
        var connections: [BrokerConnection] = []
        var queue: Deque<QueuedRow> = []

        init(_ address: BrokerAddress) { self.address = address }

        func shut() {
            let unsent = exchange(&queue, with: [])
            for queued in unsent { queued.completion(nil) }
            for connection in connections { connection.shut() }
        }
    }

    /// A broker serves one request of a connection at a time. With several, a slow partition does not stop all others.
    private static var connectionsPerBroker: Int { 4 }
    private static var rowsPerRequest: Int { 250 }
    /// A partition weighs one, and so does a kilobyte. Only a row that is alone in its request has more.
    private static var weightPerRequest: Int { 5_000 }

    private let view: ClusterView
    private let writer: PartitionWriter
    /// A word for the client id.
    private let purpose: String
    private let listeners: InterBrokerListeners
    private lazy var loop = SocketClientLoop(writer.loop, context: view.context)
    private var links: [NodeID: Link] = [:]
    private var hasEnded = false

    package init(view: ClusterView, writer: PartitionWriter, purpose: String) {
        self.view = view
        self.writer = writer
        self.purpose = purpose
        listeners = InterBrokerListeners(view.configurationAtStart)
    }

    /// Queues a row for a broker. The rows of a tick are sent together.
    ///
    /// - Parameter completion: runs once; with nil if the broker has not responded, whether or not it has got the row.
    package func send(
        _ row: Request.Row, weight: Int, to broker: NodeID, completion: @escaping (Request.RowResponse?) -> Void
    ) {
        if links[broker] == nil, let address = address(of: broker) { links[broker] = Link(address) }
        guard let link = links[broker] else {
            completion(nil)
            return
        }
        // If rows are queued already, a flush is due, or follows the next response.
        if link.queue.isEmpty { writer.beforeWrites { [self] in flush(link) } }
        link.queue.append(QueuedRow(row: row, weight: weight, completion: completion))
    }

    /// Gives up brokers that have moved or were fenced, without waiting for their responses.
    package func brokersChanged() {
        for broker in links.keys.sorted() where links[broker]?.address != address(of: broker) {
            links.removeValue(forKey: broker)?.shut()
        }
    }

    package func end() {
        hasEnded = true
        brokersChanged()
    }

    private func address(of broker: NodeID) -> BrokerAddress? {
        guard !hasEnded, let broker = view.image.brokers[broker], !broker.isFenced else { return nil }
        return listeners.address(of: broker)
    }

    private func flush(_ link: Link) {
        while !link.queue.isEmpty, let connection = idleConnection(of: link) {
            let batch = takeBatch(from: link)
            connection.send(Request(batch.map(\.row)), deadline: loop.now + .seconds(5)) { [self] result in
                var rowResponses: [Request.RowResponse] = []
                if case .success(let response) = result { rowResponses = Request.rowResponses(in: response) }
                // Rows are matched by their index, so a response with another number of rows counts as none.
                let isComplete = rowResponses.count == batch.count
                for (index, queued) in batch.enumerated() {
                    queued.completion(isComplete ? rowResponses[index] : nil)
                }
                if !link.queue.isEmpty { writer.beforeWrites { [self] in flush(link) } }
            }
        }
    }

    /// Removes the rows of one request from the queue: as many as fit, and at least one.
    private func takeBatch(from link: Link) -> [QueuedRow] {
        var batch: [QueuedRow] = []
        var remainingWeight = Self.weightPerRequest
        while let next = link.queue.first {
            let fits = next.weight <= remainingWeight && batch.count < Self.rowsPerRequest
            guard fits || batch.isEmpty else { break }
            _ = link.queue.popFirst()
            batch.append(next)
            remainingWeight -= next.weight
        }
        return batch
    }

    /// Returns a connection without a request in flight, and opens one if need be; nil if all are busy.
    private func idleConnection(of link: Link) -> BrokerConnection? {
        if let idle = link.connections.first(where: { $0.load == 0 }) { return idle }
        guard link.connections.count < Self.connectionsPerBroker else { return nil }
        let connection = BrokerConnection(
            endpoint: link.address, loop: loop, configuration: .init(clientId: "broker-\(view.nodeID)-\(purpose)"),
            seed: UInt64(link.connections.count))
        link.connections.append(connection)
        return connection
    }
}
