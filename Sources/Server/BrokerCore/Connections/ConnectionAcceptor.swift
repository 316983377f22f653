import MartletBytes
import MartletConfiguration
import MartletHTTPServer
import MartletMetadata
import MartletPartitions
import MartletQuotas
import MartletRuntime
import MartletSASL

/// Accepts the connections of all shards, counts them, and refuses those beyond the limits. It works on the first shard.
package final class ConnectionAcceptor {
    private struct Candidate {
        let session: ClientSession
        /// What refuses the connection unless it is that of a broker or an administrator.
        let refusal: ConnectionLimits.Refusal
        let deadline: DeadlineToken
    }

    /// How many refused connections may wait to be closed. Any further one is closed at once.
    private static let maximumDelayed = 1_000
    /// How long a candidate may take for its handshake, its login and its first request.
    private static let candidateTimeout = Interval.seconds(10)
    /// The same where it needs no handshake and no login, and cannot be a broker.
    private static let plainCandidateTimeout = Interval.seconds(1)

    let refusals: RefusedConnectionMonitor
    private unowned let manager: ConnectionManager
    private let view: ClusterView
    private let loop: EventLoop
    private let brokerListeners: InterBrokerListeners
    private var limits: ConnectionLimits
    private var reserve: ConnectionReserve<Candidate>
    private var acceptedCount: UInt64 = 0
    /// The number of refused connections that wait to be closed.
    private var delayedCount = 0
    /// How many candidates the tick of that time has displaced. Their descriptors are open until it ends.
    private var displaced = (tick: MonotonicTime.distantPast, count: 0)

    init(for manager: ConnectionManager, view: ClusterView) {
        self.manager = manager
        self.view = view
        loop = manager.environment.loop
        refusals = RefusedConnectionMonitor(loop: loop)
        let configuration = view.configurationAtStart
        brokerListeners = InterBrokerListeners(configuration)
        let reserve = ConnectionReserve<Candidate>(descriptors: view.context.connectionLimit)
        self.reserve = reserve
        limits = ConnectionLimits(
            configuration.network, maximum: view.context.connectionLimit - reserve.capacity,
            window: QuotaWindow(configuration.quotas.clients))
    }

    /// Applies changed settings and quotas to new connections.
    func reconfigure() {
        limits.network = view.configuration.current.network
        limits.quotas = manager.environment.quotas.table
    }

    /// Opens a listener on an address. Connections are accepted after `EventLoop.startAccepting`.
    package func listen(on address: SocketAddress, as listener: ListenerInfo) throws(SystemError)
        -> MartletRuntime.Listener
    {
        let backlog = Int32(clamping: view.configurationAtStart.network.listenBacklog)
        let socket = try loop.listen(
            on: address, backlog: backlog, isAccepting: false, handoff: { [unowned self] in accept($0, on: listener) })
        view.context.gate.add(socket)
        return socket
    }

    /// Reports the refusals of the HTTP servers with those of the listeners, from now on.
    package func reportRefusals(of servers: HTTPRefusals) {
        loop.repeat(every: .seconds(1)) { [unowned self] in
            for (client, count) in servers.take() {
                let limit: ConnectionLimit = client.limit == .connections ? .httpConnections : .httpMemory
                refusals.record(host: client.host, limit: limit, count: count)
            }
        }
    }

    /// Whether other brokers may connect to this listener.
    func isUsedByBrokers(_ listener: ListenerInfo) -> Bool {
        view.image.isShared && listener.user == nil && brokerListeners.names.contains(listener.name)
    }

    // MARK: Accepting

    /// Gives a connection to the shards in turn, unless a limit refuses it.
    package func accept(_ handoff: ConnectionHandoff, on listener: ListenerInfo) {
        let isAdmitted = view.context.gate.admit(handoff)
        guard isAdmitted else { return }
        guard let refusal = limits.opened(handoff.peer, now: loop.now) else {
            return distribute(handoff, on: listener)
        }
        if mayBeCandidate(on: listener, despite: refusal) {
            admitCandidate(handoff, on: listener, despite: refusal)
        } else {
            refuse(handoff, because: refusal)
        }
    }

    private func distribute(_ handoff: ConnectionHandoff, on listener: ListenerInfo) {
        acceptedCount += 1
        let state = SessionState(listener: listener, ordinal: acceptedCount, connectedAt: loop.wallTime, seat: .client)
        let shard = ShardIndex(Int(acceptedCount % UInt64(view.context.shardCount)))
        if shard == manager.peers.index {
            manager.adopt(handoff, with: state)
        } else {
            manager.peers.send(shard) { $0.adopt(handoff, with: state) }
        }
    }

    /// Releasing the last reference to a handoff closes its connection.
    private func refuse(_ handoff: ConnectionHandoff, because refusal: ConnectionLimits.Refusal) {
        refusals.record(host: handoff.peer.hostText, limit: refusal.limit)
        guard case .quota(let delay) = refusal, delayedCount < Self.maximumDelayed else { return }
        delayedCount += 1
        loop.schedule(after: delay) { [weak self] in
            self?.delayedCount -= 1
            withExtendedLifetime(handoff) {}
        }
    }

    /// - Parameter isReclaimed: whether the broker has closed the connection for the memory that it held.
    func connectionEnded(from peer: SocketAddress, seat: ConnectionSeat, isReclaimed: Bool) {
        if isReclaimed { refusals.record(host: peer.hostText, limit: .memory) }
        switch seat {
        case .client: limits.closed(peer)
        case .broker: reserve.brokerDisconnected()
        case .administrator(let ordinal): reserve.administratorDisconnected(ordinal)
        case .candidate(let ordinal):
            if let candidate = reserve.removeCandidate(ordinal) { dismiss(candidate) }
        }
    }

    // MARK: Candidates

    private func mayBeCandidate(on listener: ListenerInfo, despite refusal: ConnectionLimits.Refusal) -> Bool {
        guard refusal != .bannedAddress, listener.user == nil, !reserve.isFullOfBrokers else { return false }
        guard refusal.isForLackOfRoom || isUsedByBrokers(listener) else { return false }
        // Otherwise a burst of connections could take the descriptors of the logs for a moment.
        return !reserve.isCrowded || displaced.tick != loop.now || displaced.count <= reserve.capacity / 8
    }

    private func admitCandidate(
        _ handoff: ConnectionHandoff, on listener: ListenerInfo, despite refusal: ConnectionLimits.Refusal
    ) {
        if let leaving = reserve.makeRoom() {
            dismiss(leaving)
            displaced = (tick: loop.now, count: displaced.tick == loop.now ? displaced.count + 1 : 1)
        }
        acceptedCount += 1
        let state = SessionState(
            listener: listener, ordinal: acceptedCount, connectedAt: loop.wallTime,
            seat: .candidate(ordinal: acceptedCount))
        guard let session = manager.adopt(handoff, with: state) else { return }
        let isPlain = listener.securityProtocol == .plaintext && !isUsedByBrokers(listener)
        let timeout = isPlain ? Self.plainCandidateTimeout : Self.candidateTimeout
        let deadline = loop.schedule(after: timeout) { session.connection.close(afterFlush: false) }
        let candidate = Candidate(session: session, refusal: refusal, deadline: deadline)
        reserve.add(candidate, ordinal: state.ordinal, host: handoff.peer.hostText)
    }

    /// Gives a seat to a candidate that has shown whose it is, or refuses it.
    ///
    /// - Returns: whether the connection stays.
    func decideOnCandidate(_ session: ClientSession, kind: PeerKind) -> Bool {
        let ordinal = session.identity.ordinal
        guard let candidate = reserve.candidate(ordinal) else { return false }
        switch kind {
        case .broker:
            _ = reserve.removeCandidate(ordinal)
            reserve.brokerConnected()
            session.seat = .broker
        case .administrator where candidate.refusal.isForLackOfRoom:
            if let leaving = reserve.seatAdministrator(ordinal) { dismiss(leaving) }
            session.seat = .administrator(ordinal: ordinal)
        case .administrator, .client:
            refuseCandidate(session)
            return false
        }
        loop.cancel(candidate.deadline)
        return true
    }

    /// Closes a candidate that has turned out to be a client, without a response.
    func refuseCandidate(_ session: ClientSession) {
        let connection = session.connection
        guard case .quota(let delay)? = reserve.candidate(session.identity.ordinal)?.refusal else {
            return connection.close(afterFlush: false)
        }
        connection.stopReceiving()
        loop.schedule(after: delay) { connection.close(afterFlush: false) }
    }

    private func dismiss(_ candidate: Candidate) {
        let connection = candidate.session.connection
        loop.cancel(candidate.deadline)
        refusals.record(host: connection.peer.hostText, limit: candidate.refusal.limit)
        connection.close(afterFlush: false)
    }
}
