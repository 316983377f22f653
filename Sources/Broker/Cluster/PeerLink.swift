import Bytes
import KafkaProtocol
import Metadata
import Runtime

/// A connection to another broker that is only there to show when that broker's process ends, or when its machine refuses to
/// talk.
final class PeerLink {
    /// The broker as it is registered. Another registration needs another link.
    struct Peer: Equatable {
        let id: NodeID
        let epoch: BrokerEpoch
        let address: HostPort

        /// - Parameter listener: the name of the listener for connections between brokers.
        init?(_ broker: BrokerImage, listener: String?) {
            let endpoint = listener.flatMap(broker.endpoint) ?? broker.registration.endpoints.first
            guard let endpoint else { return nil }
            id = broker.id
            epoch = broker.epoch
            address = HostPort(host: endpoint.host, port: endpoint.port)
        }
    }

    private static let connectTimeout = Interval.seconds(2)
    /// The time between two requests. Without them nobody would notice that a firewall has begun to refuse.
    private static let requestInterval = Interval.seconds(1)

    let peer: Peer
    private let loop: Shard
    private let resolvers: BlockingPool
    private let clientID: String
    private let judged: (PeerHealth.Judgement) -> Void
    private let doubted: () -> Void
    private var health = PeerHealth()
    /// Whether the broker's process may have ended a moment ago.
    var isInDoubt: Bool { health.isInDoubt }
    /// Where the last attempt went to. After a loss the name is not resolved again, as that would take time.
    private var address: SocketAddress?
    private var attempt: ConnectionAttempt?
    private var connection: Connection?
    private var isClosed = false
    /// Whether the broker can be reached.
    var isOpen: Bool { connection != nil }

    /// - Parameters:
    ///   - judged: gets what the connection shows about the broker.
    ///   - doubted: runs when `isInDoubt` has changed.
    init(
        to peer: Peer, from nodeID: NodeID, on loop: Shard, resolvers: BlockingPool,
        judged: @escaping (PeerHealth.Judgement) -> Void, doubted: @escaping () -> Void
    ) {
        self.peer = peer
        self.loop = loop
        self.resolvers = resolvers
        self.judged = judged
        self.doubted = doubted
        clientID = "broker-\(nodeID)-watch"
    }

    func open() {
        guard !isClosed else { return }
        if let address { return connect(to: address) }
        let host = peer.address
        loop.run(patientlyOn: resolvers, job: { (try? host.resolve())?.first }) { [self] found in
            address = found
            if let found { connect(to: found) } else { take(.failed) }
        }
    }

    func close() {
        isClosed = true
        attempt?.cancel()
        attempt = nil
        connection?.close(afterFlush: false)
        connection = nil
    }

    private func connect(to address: SocketAddress) {
        guard !isClosed else { return }
        var options = ConnectionOptions()
        options.idleTimeout = nil
        attempt = loop.connect(to: address, timeout: PeerLink.connectTimeout, options: options) { [weak self] result in
            guard let self else { return nil }
            attempt = nil
            switch result {
            case .success(let connection):
                self.connection = connection
                keepAsking(connection)
                take(.opened)
                return PeerLinkHandler { [weak self] in self?.lost() }
            case .failure(let error):
                if !error.isRefused { self.address = nil }
                take(error.isRefused ? .refused : .failed)
                return nil
            }
        }
    }

    private func keepAsking(_ connection: Connection) {
        guard self.connection === connection else { return }
        ask(connection)
        loop.schedule(after: PeerLink.requestInterval) { [weak self, weak connection] in
            if let connection { self?.keepAsking(connection) }
        }
    }

    private func ask(_ connection: Connection) {
        let header = RequestHeader(apiKey: .apiVersions, version: 0, correlationId: 0, clientId: clientID)
        connection.withOutput { writer in
            let start = writer.count
            writer.write(Int32(0))
            do throws(EncodeError) {
                try header.encode(into: &writer)
            } catch {
                preconditionFailure("the header of ApiVersions can be written: \(error)")
            }
            writer.overwrite(Int32(writer.count - start - 4), at: start)
        }
    }

    private func lost() {
        connection = nil
        if !isClosed { take(.closed) }
    }

    private func take(_ event: PeerHealth.Event) {
        let wasInDoubt = isInDoubt
        let reaction = health.take(event)
        if isInDoubt != wasInDoubt { doubted() }
        if let wait = reaction.connectAfter {
            if wait == 0 { open() } else { loop.schedule(after: .milliseconds(wait)) { [weak self] in self?.open() } }
        }
        if let judgement = reaction.judgement { judged(judgement) }
    }
}

/// Reports the end of a connection. Answers are ignored.
private final class PeerLinkHandler: ConnectionHandler {
    private let ended: () -> Void

    init(ended: @escaping () -> Void) { self.ended = ended }

    func received(_ frame: UnsafeMutableRawBufferPointer) -> FrameDisposition { .consumed }

    func closed(_ reason: CloseReason) { ended() }
}
