import MartletRuntime

/// Checks of the name or address of a machine.
enum MachineHost {
    /// - Throws: unless other machines can use the host, and it is none of the `others` under a second name.
    static func check(_ host: String, besides others: [String]) throws {
        let address = SocketAddress(host, port: 0)
        let isName = host.allSatisfy { $0.isASCII && ($0.isLowercase || $0.isNumber || "-.".contains($0)) }
        guard address != nil || (isName && host.contains(where: \.isLetter)) else {
            throw SetupError("'\(host)' is neither a host name in lowercase nor an address. Give it without a port")
        }
        guard !SecuredListeners(host: host).isLoopback, address?.isUnspecified != true else {
            throw SetupError("other machines cannot reach \(host). 'make cluster' runs a cluster on one machine")
        }
        let found = Set(try addresses(of: host))
        // The name of a lost machine may have no address any more.
        for other in others where !found.isDisjoint(with: (try? addresses(of: other)) ?? []) {
            throw SetupError("\(other) and \(host) are the same machine")
        }
    }

    /// Whether this machine has an address of the host.
    static func isLocal(_ host: String) throws -> Bool { canListen(on: try addresses(of: host)) }

    static func isFree(port: UInt16) -> Bool {
        var address = SocketAddress.unspecified
        address.port = port
        return canListen(on: [address])
    }

    private static func addresses(of host: String) throws -> [SocketAddress] {
        try HostPort(host: host, port: 0).resolve()
    }

    private static func canListen(on addresses: [SocketAddress]) -> Bool {
        guard let sockets = try? ListeningSocket.listen(onAll: addresses).sockets else { return false }
        for socket in sockets { socket.close() }
        return true
    }
}
