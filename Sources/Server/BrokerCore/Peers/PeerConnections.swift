import MartletBytes
import MartletKafkaConnections
import MartletMetadata
import MartletRuntime

/// The connections of one event loop to the other brokers, for one purpose. A broker serves one request of a connection
/// at a time, so each purpose has its own instance: a slow backup then delays no acknowledgement.
///
/// A connection belongs to one registration of a broker. It is closed when that registration is fenced, replaced or
/// removed. Its requests then fail at once, and do not wait for their deadlines.
package final class PeerConnections {
    private struct Registration: Equatable {
        let node: NodeID
        let epoch: BrokerEpoch
        let incarnation: UUID
        let address: BrokerAddress
    }

    private final class Peer {
        let registration: Registration
        var connections: [BrokerConnection] = []

        init(_ registration: Registration) { self.registration = registration }

        func shut() {
            for connection in connections { connection.shut() }
        }
    }

    private let clientID: String
    private let cluster: ClusterIdentity
    private let listeners: InterBrokerListeners
    private let connectionsPerBroker: Int
    private let makeLoop: () -> any ClientLoop
    /// Made for the first connection, because it adds work to each tick.
    private lazy var loop = makeLoop()
    private var peers: [NodeID: Peer] = [:]
    private var hasEnded = false

    init(
        clientID: String, cluster: ClusterIdentity, listeners: InterBrokerListeners, connectionsPerBroker: Int,
        makeLoop: @escaping () -> any ClientLoop
    ) {
        self.clientID = clientID
        self.cluster = cluster
        self.listeners = listeners
        self.connectionsPerBroker = connectionsPerBroker
        self.makeLoop = makeLoop
    }

    /// The owner has to keep the instance as long as `loop` runs, and to call `update` when brokers change.
    ///
    /// - Parameter purpose: a word for the client id.
    package convenience init(purpose: String, connectionsPerBroker: Int = 1, context: BrokerContext, loop: EventLoop) {
        self.init(
            clientID: "broker-\(context.nodeID)-\(purpose)", cluster: context.identity,
            listeners: InterBrokerListeners(context.configuration),
            connectionsPerBroker: connectionsPerBroker, makeLoop: { SocketClientLoop(loop, context: context) })
    }

    /// Returns a connection to a broker. It is a busy one only if all are busy, and there may be no more of them.
    ///
    /// - Returns: nil if the broker is nil or fenced, or has no listener for other brokers, and after `end`.
    package func connection(to broker: BrokerImage?) -> BrokerConnection? {
        guard let broker, let registration = usableRegistration(of: broker) else { return nil }
        if let peer = peers[broker.id], peer.registration == registration { return connection(of: peer) }
        let peer = Peer(registration)
        let first = connection(of: peer)
        let replaced = peers.updateValue(peer, forKey: broker.id)
        replaced?.shut()
        return first
    }

    /// Whether `connection(to:)` would return a connection.
    func canConnect(to broker: BrokerImage?) -> Bool { usableRegistration(of: broker) != nil }

    /// Closes the connections whose registrations have ended. The completions of their requests run in this call.
    package func update(_ image: ClusterImage) {
        for id in peers.keys.sorted() {
            let broker = image.brokers[id]
            guard let peer = peers[id], peer.registration != usableRegistration(of: broker) else { continue }
            // The backup learns of registrations from the controller, which may be ahead of this image.
            if let broker, broker.epoch < peer.registration.epoch { continue }
            disconnect(from: id)
        }
    }

    /// Closes the connections to a broker. The completions of their requests run in this call.
    func disconnect(from broker: NodeID) { peers.removeValue(forKey: broker)?.shut() }

    /// Closes all connections, and opens no more.
    package func end() {
        hasEnded = true
        update(.empty)
    }

    private func usableRegistration(of broker: BrokerImage?) -> Registration? {
        guard !hasEnded, let broker, !broker.isFenced, let address = listeners.address(of: broker) else { return nil }
        return Registration(
            node: broker.id, epoch: broker.epoch, incarnation: broker.registration.incarnationId, address: address)
    }

    private func connection(of peer: Peer) -> BrokerConnection {
        if let idle = peer.connections.first(where: { $0.load == 0 }) { return idle }
        guard peer.connections.count < connectionsPerBroker else { return peer.connections[0] }
        let expected = cluster.broker(peer.registration.node, incarnation: peer.registration.incarnation)
        let connection = BrokerConnection(
            endpoint: peer.registration.address, expecting: expected, loop: loop,
            configuration: .init(clientId: clientID),
            seed: UInt64(peer.connections.count))
        peer.connections.append(connection)
        return connection
    }
}
