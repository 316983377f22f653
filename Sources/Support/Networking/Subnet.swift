/// A range of IP addresses in CIDR notation (RFC 4632), such as `10.0.0.0/8` or `2001:db8::/32`.
public struct Subnet: Sendable {
    private let network: AddressBits
    /// How many leading bits the addresses in the range have in common.
    private let prefixLength: Int

    /// Reads `ADDRESS/LENGTH`; nil for any other text. The address may have bits after the prefix, which are ignored.
    ///
    /// An IPv4 range has to be written as one. `::ffff:10.0.0.0/104` is refused, because it would contain nothing.
    public init?(_ text: String) {
        let parts = text.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false)
        guard parts.count == 2, !text.utf8.contains(0) else { return nil }
        guard let address = SocketAddress(String(parts[0]), port: 0) else { return nil }
        guard parts[1].allSatisfy(\.isNumber), let length = Int(parts[1]) else { return nil }
        let bits = AddressBits(address)
        guard bits.isIPv6 == address.isIPv6, length <= bits.count else { return nil }
        network = bits
        prefixLength = length
    }

    /// Whether the address is in the range. An IPv4 address is in no IPv6 range, and the other way round.
    public func contains(_ address: SocketAddress) -> Bool {
        let bits = AddressBits(address)
        let ignored = network.count - prefixLength
        return bits.isIPv6 == network.isIPv6 && bits.value >> ignored == network.value >> ignored
    }

    /// The range without the ignored bits; for a range of one address, that address.
    var canonicalText: String {
        let ignored = network.count - prefixLength
        let bits = (network.value >> ignored) << ignored
        let host: SocketAddress.Host =
            network.isIPv6
            ? .v6(high: UInt64(bits >> 64), low: UInt64(truncatingIfNeeded: bits), scope: 0) : .v4(UInt32(bits))
        let first = SocketAddress(host: host, port: 0).hostText
        return ignored == 0 ? first : "\(first)/\(prefixLength)"
    }
}

/// An IP address as a number.
private struct AddressBits: Sendable {
    let value: UInt128
    let isIPv6: Bool

    var count: Int { isIPv6 ? 128 : 32 }

    init(_ address: SocketAddress) {
        switch address.host.unmapped {
        case .v4(let bits):
            value = UInt128(bits)
            isIPv6 = false
        case .v6(let high, let low, _):
            value = UInt128(high) << 64 | UInt128(low)
            isIPv6 = true
        }
    }
}
