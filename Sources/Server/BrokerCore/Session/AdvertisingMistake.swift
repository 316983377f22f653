import Runtime

/// Why a client that has reached the broker will not reach the address that the broker advertises to it.
enum AdvertisingMistake: Sendable {
    /// The client is on another machine, or in another container, and is sent to itself.
    case loopback
    /// The client has come through a published port, and is sent to an address within the container network.
    case containerAddress

    /// - Parameter local: where the client's connection has arrived.
    init?(advertising host: String, to peer: SocketAddress, at local: SocketAddress) {
        guard !peer.isLoopback, peer.hostText != local.hostText else { return nil }
        // Published ports are forwarded by the container network's gateway, which has its first address, except with slirp4netns.
        let isForwarded = [".1", "::1"].contains(where: peer.hostText.hasSuffix) || peer.hostText == "10.0.2.2"
        let isLoopback = host == "localhost" || SocketAddress(host, port: 0)?.isLoopback == true
        if isLoopback, !isForwarded {
            self = .loopback
        } else if isForwarded, !isLoopback, !host.contains(where: ".:".contains) {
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
