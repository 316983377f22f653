import MartletConfiguration
import MartletQuotas
import MartletRuntime

/// Limits how many connections of clients there are, in all and from one address, and how fast new ones are accepted. Connections
/// from this machine are exempt from the limits for addresses and for the rate, but not from quotas.
struct ConnectionLimits {
    enum Refusal: Equatable {
        case total
        case address
        /// The address may have no connection at all.
        case bannedAddress
        case rate
        /// The address is over its quota. The connection is closed after `delay`, so that the client does not reconnect
        /// at once.
        case quota(delay: Interval)

        /// Whether the refusal lasts until other connections end. After the others, a client gets in by trying again.
        var isForLackOfRoom: Bool { self == .total || self == .address }

        var limit: ConnectionLimit {
            switch self {
            case .total: .total
            case .address, .bannedAddress: .address
            case .rate: .rate
            case .quota: .quota
            }
        }
    }

    /// The configured limits. A change applies to new connections.
    var network: BrokerConfiguration.Network { didSet { overrides = Self.overrides(in: network) } }
    /// `max.connections.per.ip.overrides`, by the `hostText` of a client.
    private var overrides: [String: Int]
    var quotas = QuotaTable()
    /// The rate of new connections, by address; for the quotas.
    private var rates: QuotaUsage<String>
    /// The most connections in all, even if `max.connections` is higher.
    private let maximum: Int
    private var total = 0
    private var byAddress: [String: Int] = [:]
    /// How many connections the rate limit allows at this moment. Grows with time, up to the connections of one second.
    private var tokens: Double
    private var lastRefill: MonotonicTime?

    /// Creates the limits of a broker that has no connection yet.
    init(_ network: BrokerConfiguration.Network, maximum: Int, window: QuotaWindow) {
        self.network = network
        overrides = Self.overrides(in: network)
        rates = QuotaUsage(window: window)
        self.maximum = maximum
        tokens = Double(network.maximumConnectionRate)
    }

    private static func overrides(in network: BrokerConfiguration.Network) -> [String: Int] {
        Dictionary(network.connectionOverrides.map { (canonicalHost($0.key), $0.value) }, uniquingKeysWith: min)
    }

    /// Counts a new connection, or returns the limit that refuses it. A refused connection is not counted.
    mutating func opened(_ peer: SocketAddress, now: MonotonicTime) -> Refusal? {
        guard peer.isLoopback || limit(of: peer) > 0 else { return .bannedAddress }
        guard total < min(maximum, network.maximumConnections) else { return .total }
        if peer.isLoopback {
            if let refusal = chargeQuota(of: peer, now: now) { return refusal }
        } else {
            let address = peer.hostText
            guard byAddress[address, default: 0] < limit(of: peer) else { return .address }
            if let refusal = chargeQuota(of: peer, now: now) { return refusal }
            refillTokens(now: now)
            guard tokens >= 1 else { return .rate }
            tokens -= 1
            byAddress[address, default: 0] += 1
        }
        total += 1
        return nil
    }

    mutating func closed(_ peer: SocketAddress) {
        total -= 1
        guard !peer.isLoopback, let count = byAddress[peer.hostText] else { return }
        byAddress[peer.hostText] = count > 1 ? count - 1 : nil
    }

    private func limit(of peer: SocketAddress) -> Int {
        overrides[peer.hostText] ?? network.maximumConnectionsPerAddress
    }

    /// Counts a connection against its address's quota, or returns the refusal if it would exceed that.
    private mutating func chargeQuota(of peer: SocketAddress, now: MonotonicTime) -> Refusal? {
        guard quotas.limitsConnections, let limit = quotas.connectionRate(of: peer.hostText) else { return nil }
        let pause = rates.record(1, of: peer.hostText, limit: limit, now: now)
        guard pause > 0 else { return nil }
        _ = rates.record(-1, of: peer.hostText, limit: limit, now: now)
        return .quota(delay: .milliseconds(min(pause, rates.window.sampleMs)))
    }

    private mutating func refillTokens(now: MonotonicTime) {
        let rate = Double(network.maximumConnectionRate)
        if let lastRefill {
            tokens = min(rate, tokens + rate * Double((now - lastRefill).nanoseconds) / 1e9)
        }
        lastRefill = now
    }
}
