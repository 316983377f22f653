import MartletBytes
import MartletMetadata
import MartletRuntime

/// Why a client that has reached the broker will not reach the address that the broker advertises to it.
enum AdvertisingMistake: Sendable {
    /// The client is on another machine, or in another container, and is sent to itself.
    case loopback
    /// The client has come through a published port, and is sent to an address within the container network.
    case containerAddress

    /// Guesses the mistake from the addresses; nil if the client will probably reach `host`.
    ///
    /// - Parameter local: where the client's connection has arrived.
    init?(advertising host: String, to peer: SocketAddress, at local: SocketAddress) {
        guard !peer.isLoopback, peer.hostText != local.hostText else { return nil }
        // Published ports are forwarded by the container network's gateway, which has its first address, except with
        // slirp4netns.
        let isForwarded = [".1", "::1"].contains(where: peer.hostText.hasSuffix) || peer.hostText == "10.0.2.2"
        let isLoopback = host == "localhost" || SocketAddress(host, port: 0)?.isLoopback == true
        let isUnqualifiedName = !host.contains { $0 == "." || $0 == ":" }
        if isLoopback, !isForwarded {
            self = .loopback
        } else if isForwarded, !isLoopback, isUnqualifiedName {
            self = .containerAddress
        } else {
            return nil
        }
    }

    var message: String {
        switch self {
        case .loopback:
            "a client on another machine or in another container is told to connect to localhost, which is itself"
        case .containerAddress:
            "a client that seems to be outside the container network is told a name that may be known only inside"
        }
    }
}

extension RequestContext {
    /// Logs a warning if the client will probably not reach the address that this broker advertises to it. The
    /// addresses are compared once for a connection, and again if the advertised host changes.
    func warnOfUnreachableAddress() {
        // A connection of the HTTP API may have its user's address, but it is a broker that connects.
        guard access.listener != Access.httpListener else { return }
        guard let own = image.brokers[view.nodeID]?.endpoint(listener.name) else { return }
        if session.advertised?.host != own.host {
            let connection = session.connection
            let mistake = AdvertisingMistake(advertising: own.host, to: connection.peer, at: connection.local)
            session.advertised = (own.host, mistake)
        }
        guard let mistake = session.advertised?.mistake else { return }
        warn(of: .address(mistake, HostPort(host: own.host, port: own.port), listener: listener.name))
    }
}
