import MartletSASL

/// A named address. A client is told the addresses of the listener to which it is connected.
public struct Listener: Sendable, Equatable {
    /// The name in upper case.
    public let name: String
    public let securityProtocol: SecurityProtocol
    /// The host without brackets; empty for all addresses of this machine.
    public let host: String
    /// 0 for any free port.
    public let port: UInt16

    public init(name: String, securityProtocol: SecurityProtocol, host: String, port: UInt16) {
        self.name = name
        self.securityProtocol = securityProtocol
        self.host = host
        self.port = port
    }

    /// Whether the host stands for all addresses of this machine. Such a host cannot be advertised to clients.
    public var isWildcard: Bool { host.isEmpty || host == "0.0.0.0" || host == "::" }
}

/// One element of `listeners` or `advertised.listeners`, before its protocol is known.
struct ListenerAddress: Equatable {
    let name: String
    let host: String
    let port: UInt16

    /// Reads `NAME://host:port`, `NAME://[v6]:port` or `NAME://:port`.
    init?(_ text: String) {
        guard let mark = text.firstIndex(of: ":"), mark > text.startIndex, text[mark...].hasPrefix("://") else {
            return nil
        }
        let address = text[mark...].dropFirst(3)
        guard let colon = address.lastIndex(of: ":"), let port = UInt16(address[colon...].dropFirst()) else {
            return nil
        }
        guard let host = ListenerAddress.host(address[..<colon]) else { return nil }
        name = text[..<mark].uppercased()
        self.host = host
        self.port = port
    }

    /// Returns the host without brackets; nil if it is malformed. Only an IPv6 address may have brackets. As in
    /// Kafka it needs none, so that `PLAINTEXT://$(POD_IP):9092` works with either kind of address.
    private static func host(_ text: Substring) -> String? {
        var host = text
        if text.hasPrefix("["), text.hasSuffix("]") {
            host = text.dropFirst().dropLast()
            guard host.isIPv6 else { return nil }
        } else if text.isIPv6 {
            // An address without a port, such as `fd00::1`, has lost its last group to the port.
            let groups = text.split(separator: ":", omittingEmptySubsequences: false)
            guard groups.count == 8 || groups.dropFirst().dropLast().contains("") else { return nil }
        }
        let isPlain = host.utf8.allSatisfy { byte in
            switch byte {
            case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
                UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "-"), UInt8(ascii: "."), UInt8(ascii: "_"),
                UInt8(ascii: ":"), UInt8(ascii: "%"):
                true
            default: false
            }
        }
        return isPlain ? String(host) : nil
    }
}

extension StringProtocol {
    /// Whether the host can only be an IPv6 address.
    var isIPv6: Bool { utf8.contains(UInt8(ascii: ":")) }
}
