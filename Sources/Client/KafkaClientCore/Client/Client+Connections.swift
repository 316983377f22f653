import MartletBytes
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletNetworking

extension Client {
    /// Sends a request once, to the broker that `destination` means now.
    ///
    /// - Parameter route: nil if the request is to wait for that broker even while it is silent.
    /// - Throws: what kept it from being sent; `request.complete` is not called then.
    func transmit(
        _ request: OutgoingRequest, to destination: Destination, route: Route?, purpose: ConnectionPurpose = .general
    ) throws(ClientError) {
        guard !isClosed else { throw ClientError(.closed, "the client is closed") }
        guard let connection = connection(for: destination, purpose) else {
            refreshMetadata()
            throw ClientError(.leaderUnavailable, "\(destination.name) is not known")
        }
        var routed = request
        routed.route = route
        silenceMonitor.start()
        connection.send(routed)
    }

    // MARK: The choice of a broker

    private func connection(for destination: Destination, _ purpose: ConnectionPurpose) -> BrokerConnection? {
        switch destination {
        case .any: return best(of: candidates(for: purpose))
        case .controller:
            guard let controller = metadata.controllerId.flatMap({ metadata.brokers[$0] }),
                !endpoints(where: \.isSilent).contains(controller.endpoint)
            else { return connection(for: .any, purpose) }
            return connection(to: controller, purpose)
        case .node(let id): return metadata.brokers[id].map { connection(to: $0, purpose) }
        case .leader(let partition): return metadata.leader(of: partition).map { connection(to: $0, purpose) }
        }
    }

    /// The connections to the known brokers. If none of them works, also those to the bootstrap servers.
    func candidates(for purpose: ConnectionPurpose) -> [BrokerConnection] {
        let known = metadata.brokers.values.map { connection(to: $0, purpose) }
        guard known.allSatisfy(\.isUnresponsive) else { return known }
        return known + configuration.bootstrapServers.map { connection(ConnectionKey(endpoint: $0, purpose: purpose)) }
    }

    /// Chooses a connection for a request that any broker can serve. The other connections to the same address count too.
    func best(of candidates: [BrokerConnection]) -> BrokerConnection? {
        let silent = endpoints(where: \.isSilent)
        let ready = endpoints(where: \.isReady)
        // Each criterion decides only among the connections that the earlier ones have left.
        var best = candidates.shuffled(using: &generator)
        best.prefer { !$0.isUnresponsive }
        best.prefer { !silent.contains($0.endpoint) }
        let bestRank = best.map(\.rank).min()
        best.prefer { $0.rank == bestRank }
        best.prefer { ready.contains($0.endpoint) }
        return best.min { $0.load < $1.load }
    }

    private func endpoints(where isIncluded: (BrokerConnection) -> Bool) -> Set<BrokerAddress> {
        Set(connections.values.filter(isIncluded).map(\.endpoint))
    }

    // MARK: Opening and closing

    private func key(of broker: ClusterMetadata.Broker, _ purpose: ConnectionPurpose) -> ConnectionKey {
        ConnectionKey(endpoint: broker.endpoint, purpose: purpose, node: broker.nodeId, clusterID: metadata.clusterId)
    }

    private func connection(to broker: ClusterMetadata.Broker, _ purpose: ConnectionPurpose) -> BrokerConnection {
        connection(key(of: broker, purpose))
    }

    private func connection(_ key: ConnectionKey) -> BrokerConnection {
        if let known = connections[key] { return known }
        let endpoint = key.endpoint
        let connection = BrokerConnection(
            endpoint: endpoint, expecting: key.expectedBroker, loop: loop, configuration: configuration.connection,
            seed: generator.next())
        var isReady = false
        connection.onReady = { [weak self] in
            isReady = true
            self?.onConnectionChange?(.ready(endpoint))
            if key.node != nil { self?.pruneConnections() }
        }
        connection.onRequestsLost = { [weak self] in self?.onConnectionChange?(.failed(endpoint, reason: $0)) }
        connection.onRefusal = { [weak self] in self?.onRefusal?(ClientError(.refused, "\(endpoint): \($0)")) }
        // The broker may have a new address, or another cluster may have taken the place of this one.
        connection.onMisrouted = { [weak self] in self?.refreshMetadata() }
        // A broker that goes away often takes leaderships with it.
        connection.onDisconnect = { [weak self] _ in
            if isReady, key.purpose == .fetch { self?.disconnectCount += 1 }
            isReady = false
            guard let self, !metadata.topics.isEmpty else { return }
            refreshMetadata()
        }
        connections[key] = connection
        return connection
    }

    /// Closes the idle connections to brokers that the metadata no longer has. It closes those to bootstrap servers when a known
    /// broker responds, except a silent one, which keeps requests away from its address.
    func pruneConnections() {
        let reachesKnownBroker = connections.contains { $0.key.node != nil && $0.value.isReady && !$0.value.isSilent }
        for (key, connection) in connections where connection.load == 0 {
            let isNeeded =
                if let node = key.node {
                    metadata.brokers[node].map { self.key(of: $0, key.purpose) } == key
                } else {
                    !reachesKnownBroker || connection.isSilent
                }
            guard !isNeeded else { continue }
            connection.shut()
            connections[key] = nil
        }
    }
}

extension BrokerConnection {
    fileprivate var isUnresponsive: Bool { hasFailed || isSilent }
}

extension [BrokerConnection] {
    /// Keeps only the connections that meet the condition, unless none does.
    fileprivate mutating func prefer(_ isPreferred: (BrokerConnection) -> Bool) {
        let preferred = filter(isPreferred)
        if !preferred.isEmpty { self = preferred }
    }
}
