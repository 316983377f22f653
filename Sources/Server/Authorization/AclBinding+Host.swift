import MartletBytes
public import MartletMetadata
import MartletNetworking

extension AclBinding {
    /// Whether the host is meant as a range of addresses (KIP-1276). It may still be malformed.
    public var isForSubnet: Bool { host.text.utf8.contains(UInt8(ascii: "/")) }

    /// Whether the host is `*`, a subnet, or an address in a spelling that requests have.
    public var hasMatchableHost: Bool {
        if isForSubnet { return Subnet(host.text) != nil }
        guard let address = SocketAddress(host.text, port: 0) else { return host == "*" }
        return !address.isUnspecified && address.hostSpellings.contains(host.text)
    }

    /// Whether this is a denial whose host matches no client. It is no spelling of a denial that works. Otherwise:
    ///
    /// 1. Another tool stores a denial for `::ffff:10.0.0.7`, which never matches.
    /// 2. An operator adds one for `10.0.0.7`, and removes the first.
    /// 3. Both are gone, and the client has access.
    public var deniesNoHost: Bool { permission == .deny && !hasMatchableHost }

    /// Equal for all rules that differ only in how they spell one address or subnet.
    public var canonical: AclBinding { deniesNoHost ? self : with(host: canonicalHost(host.text)) }

    /// The rule as Martlet's tools store it. An address has Java's spelling, which is the only one that Kafka matches.
    public var portable: AclBinding { with(host: SocketAddress(host.text, port: 0)?.hostSpellings.last ?? host.text) }

    private func with(host: String) -> AclBinding {
        AclBinding(permission, principal, operation, pattern, host: Name(host))
    }

    /// The spellings of one address that the rule is for; empty for `*`.
    var sampleHosts: [Name] {
        let address = SocketAddress(String(host.text.prefix { $0 != "/" }), port: 0)
        return address?.hostSpellings.map { Name($0) } ?? []
    }

    /// Whether the rule is for a client whose address has these spellings.
    func covers(hosts: [Name]) -> Bool {
        if host == "*" || hosts.contains(host) { return true }
        guard isForSubnet, let subnet = Subnet(host.text) else { return false }
        guard let spelling = hosts.first, let address = SocketAddress(spelling.text, port: 0) else { return false }
        return subnet.contains(address)
    }
}

extension AclsImage {
    /// The stored rules that are this rule, however they spell its host.
    public func spellings(of rule: AclBinding) -> [AclBinding] {
        let canonical = rule.canonical
        return rules(of: rule.principal, with: rule.pattern).filter { $0.canonical == canonical }
    }
}
