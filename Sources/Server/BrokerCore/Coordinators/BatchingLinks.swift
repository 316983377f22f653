import Bytes
import KafkaConnections
import KafkaProtocol
import MartletCollections
import MartletConfiguration
import Metadata
import Runtime

/// A request between brokers that is a list of rows, each of which has a row at the same place of the response.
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
        let then: (Request.RowResponse?) -> Void
    }

    private final class Link {
        let address: BrokerAddress
        var connections: [BrokerConnection] = []
        var queue: Deque<QueuedRow> = []

        init(_ address: BrokerAddress) { self.address = address }

        func shut() {
            for queued in exchange(&queue, with: []) { queued.then(nil) }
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
    private lazy var loop = SocketClientLoop(writer.loop, view.context)
    private var links: [NodeID: Link] = [:]
    private var hasEnded = false

    package init(_ view: ClusterView, _ writer: PartitionWriter, purpose: String) {
        (self.view, self.writer, self.purpose) = (view, writer, purpose)
        let configuration = view.context.configuration
        listeners = InterBrokerListeners(configuration)
    }

    /// `then` runs once; with nil if the broker has not responded, whether or not it has got the row.
    package func send(
        _ row: Request.Row, weight: Int, to broker: NodeID, then: @escaping (Request.RowResponse?) -> Void
    ) {
        guard let link = links[broker] ?? address(of: broker).map(Link.init) else { return then(nil) }
        links[broker] = link
        if link.queue.isEmpty { writer.beforeWrites { [self] in flush(link) } }
        link.queue.append(QueuedRow(row: row, weight: weight, then: then))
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
            let batch = takeRequests(of: link)
            connection.send(Request(batch.map(\.row)), deadline: loop.now + .seconds(5)) { [self] result in
                let rowResponses = (try? result.get()).map(Request.rowResponses) ?? []
                for (place, queued) in batch.enumerated() {
                    queued.then(rowResponses.count == batch.count ? rowResponses[place] : nil)
                }
                if !link.queue.isEmpty { writer.beforeWrites { [self] in flush(link) } }
            }
        }
    }

    private func takeRequests(of link: Link) -> [QueuedRow] {
        var (batch, remaining) = ([QueuedRow](), Self.weightPerRequest)
        while let next = link.queue.first,
            batch.isEmpty || next.weight <= remaining && batch.count < Self.rowsPerRequest
        {
            _ = link.queue.popFirst()
            batch.append(next)
            remaining -= next.weight
        }
        return batch
    }

    private func idleConnection(of link: Link) -> BrokerConnection? {
        if let idle = link.connections.first(where: { $0.load == 0 }) { return idle }
        guard link.connections.count < Self.connectionsPerBroker else { return nil }
        link.connections.append(
            BrokerConnection(
                endpoint: link.address, loop: loop,
                configuration: .init(clientId: "broker-\(view.nodeID)-\(purpose)"),
                seed: UInt64(link.connections.count)))
        return link.connections.last
    }
}
