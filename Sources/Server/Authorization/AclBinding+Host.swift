import MartletBytes
public import MartletMetadata
import MartletNetworking

extension AclBinding {
    /// Whether the host is meant as a range of addresses (KIP-1276). It may still be malformed.
    public var isForSubnet: Bool { host.text.utf8.contains(UInt8(ascii: "/")) }

    /// Whether the host is `*`, a subnet, or an address in a spelling that requests have.
    public var hasMatchableHost: Bool {
        if isForSubnet { return Subnet(host.text) != nil }
        return host == "*" || SocketAddress(host.text, port: 0)?.hostSpellings.contains(host.text) == true
    }

    /// Whether the rule is for a client whose address has these spellings.
    func covers(hosts: [Name]) -> Bool {
        if host == "*" || hosts.contains(host) { return true }
        guard isForSubnet, let subnet = Subnet(host.text) else { return false }
        guard let spelling = hosts.first, let address = SocketAddress(spelling.text, port: 0) else { return false }
        return subnet.contains(address)
    }
}
