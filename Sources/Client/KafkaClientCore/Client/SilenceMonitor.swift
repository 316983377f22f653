import MartletBytes
import MartletKafkaConnections
import MartletNetworking

/// What a `SilenceMonitor` needs of the client that owns it.
protocol SilenceMonitorHost: AnyObject {
    var loop: any ClientLoop { get }
    var connections: [ConnectionKey: BrokerConnection] { get }
    var metadata: ClusterMetadata { get }

    func knownCoordinator(of key: CoordinatorKey) -> Int32?
    /// Returns an idle connection to a broker that can be asked about one of the silent ones.
    func connectionForProbe(ofSilent endpoints: [BrokerAddress]) -> BrokerConnection?
    /// Asks where the routes lead now, and calls `abandonMovedRequests` after each response that says so.
    func probe(_ routes: [Route], on connection: BrokerConnection)
}

/// Frees the requests that wait at a silent broker, once another broker can serve them.
///
/// A paused broker neither responds nor closes its connections. While requests wait there, the monitor *probes*: it asks another
/// broker for their leaders and coordinators. A request whose `Route` leads elsewhere by then is abandoned. It fails as after a
/// time-out, so its sender retries it in the usual way. All other requests keep waiting, and the connection stays open.
final class SilenceMonitor {
    /// A connection counts as silent when a response has been due for this long.
    static let threshold = Interval.seconds(1)
    /// Also the shortest time between two probes.
    private static let checkInterval = Interval.milliseconds(500)
    private static let maximumProbeInterval = Interval.seconds(5)
    /// After this time without a silent connection, an episode is over.
    private static let episodeGap = Interval.seconds(10)

    /// A time in which connections are silent again and again. The longer it lasts, the likelier the cluster is merely slow.
    private struct Episode {
        /// When it began, or when a leader or coordinator last moved.
        var start: MonotonicTime
        var lastSilence: MonotonicTime
        var lastProbe: MonotonicTime?
        /// The silence after which a sent request for any broker is abandoned. It doubles each time, or a request that takes
        /// every broker two seconds would be passed around for ever.
        var resendThreshold = SilenceMonitor.threshold

        func isProbeDue(at now: MonotonicTime) -> Bool {
            guard let lastProbe else { return true }
            return now - lastProbe >= min(.milliseconds((now - start).milliseconds / 4), maximumProbeInterval)
        }
    }

    /// A silent connection with requests that have routes.
    private struct Stall {
        let connection: BrokerConnection
        let silence: Interval
        /// Whether the requests were sent, or still wait for the handshake.
        let isSent: Bool
        /// Nil for a bootstrap server.
        let node: Int32?
        let routes: [Route]
    }

    private unowned let client: any SilenceMonitorHost
    private var timer: ClientTimer?
    private var episode: Episode?

    init(of client: any SilenceMonitorHost) { self.client = client }

    /// Checks the connections from now on, until none has a request.
    func start() {
        guard timer == nil else { return }
        timer = client.loop.schedule(after: Self.checkInterval) { [weak self] in self?.check() }
    }

    func stop() {
        if let timer { client.loop.cancel(timer) }
        timer = nil
    }

    private var stalls: [Stall] {
        client.connections.filter(\.value.isSilent).compactMap { key, connection in
            let routes = connection.requests.compactMap { $0.route as? Route }
            guard !routes.isEmpty else { return nil }
            return Stall(
                connection: connection, silence: connection.silence, isSent: connection.isReady, node: key.node,
                routes: routes)
        }
    }

    private func check() {
        timer = nil
        if client.connections.values.contains(where: { $0.load > 0 }) { start() }
        let stalls = stalls
        guard !stalls.isEmpty else { return }
        let now = client.loop.now
        if let episode, now - episode.lastSilence < Self.episodeGap {
            self.episode?.lastSilence = now
        } else {
            episode = Episode(start: now, lastSilence: now)
        }
        if episode?.isProbeDue(at: now) == true { probe(for: stalls) }
    }

    private func probe(for stalls: [Stall]) {
        guard let connection = client.connectionForProbe(ofSilent: stalls.map(\.connection.endpoint)) else { return }
        episode?.lastProbe = client.loop.now
        client.probe(stalls.flatMap(\.routes), on: connection)
    }

    // MARK: Abandoning

    /// Abandons the requests that another broker can serve, by what the client knows now.
    func abandonMovedRequests(afterResponseFrom responder: BrokerAddress) {
        var isResending = false
        for stall in stalls where stall.connection.endpoint != responder {
            let abandoned = stall.connection.abandonRequests { request in
                guard let route = request.route as? Route else { return false }
                return canGoElsewhere(route, from: stall)
            }
            for route in abandoned.compactMap({ $0.route as? Route }) {
                switch route.role {
                case .anyBroker: isResending = isResending || stall.isSent
                case .leader, .coordinator: episode?.start = client.loop.now
                }
            }
        }
        if isResending, let threshold = episode?.resendThreshold { episode?.resendThreshold = threshold + threshold }
    }

    /// A request that is not repeatable is abandoned only if the silent broker can execute no part of it. Otherwise:
    ///
    /// 1. A producer without idempotence sends one request for two partitions, and only the first of them moves.
    /// 2. It abandons the request, and sends the batch of the second partition to the same broker again.
    /// 3. The broker wakes up, and writes that batch twice.
    private func canGoElsewhere(_ route: Route, from stall: Stall) -> Bool {
        func isAnother(_ node: Int32?) -> Bool { node != nil && node != stall.node }
        switch route.role {
        case .anyBroker:
            guard stall.isSent else { return true }
            if let node = stall.node, client.metadata.brokers[node] == nil { return true }
            let resendThreshold = episode?.resendThreshold ?? Self.threshold
            return route.isRepeatable && stall.silence >= resendThreshold
        case .leader(let partitions):
            let movedCount = partitions.count { isAnother(client.metadata.leader(of: $0)?.nodeId) }
            guard movedCount > 0 else { return false }
            let mayBeExecutedTwice = stall.isSent && movedCount < partitions.count
            return route.isRepeatable || !mayBeExecutedTwice
        case .coordinator(let key):
            return isAnother(client.knownCoordinator(of: key))
        }
    }
}

extension BrokerConnection {
    var isSilent: Bool { silence >= SilenceMonitor.threshold }
}
