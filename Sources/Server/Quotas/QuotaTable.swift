public import MartletBytes
public import MartletMetadata
import MartletNetworking

/// The quotas of clients and addresses, for fast look-ups. A table never changes: new quotas make a new table.
public struct QuotaTable: Sendable {
    private enum Part: Hashable {
        case named(Name)
        case others

        init(_ name: Name?) { self = name.map(Part.named) ?? .others }
    }

    /// A part is nil if the entity does not have it.
    private struct Scope: Hashable {
        var user: Part?
        var clientID: Part?
    }

    private var limits: [QuotaKind: [Scope: Double]] = [:]
    private var connectionRates: [Part: Double] = [:]

    /// A table without quotas.
    public init() {}

    public init(_ image: ClusterImage) {
        for (entity, values) in image.allClientQuotas {
            if let address = entity[.address] {
                guard let rate = values["connection_creation_rate"] else { continue }
                // Each spelling of an address is an entity of its own. The lowest of their quotas applies.
                let part = Part(address.name.map { Name(canonicalHost($0.text)) })
                connectionRates[part] = min(rate, connectionRates[part] ?? rate)
                continue
            }
            let scope = Scope(
                user: entity[.user].map { Part($0.name) }, clientID: entity[.clientId].map { Part($0.name) })
            for kind in QuotaKind.allCases {
                if let limit = values[kind.quotaName], limit > 0 { limits[kind, default: [:]][scope] = limit }
            }
        }
    }

    /// Whether any client has a quota.
    public var limitsClients: Bool { !limits.isEmpty }

    /// Whether any address has a quota.
    public var limitsConnections: Bool { !connectionRates.isEmpty }

    /// The most specific quota of a client, in Kafka's order: users come before client ids, and names before defaults.
    public func quota(_ kind: QuotaKind, user: Name, clientID: Name) -> ClientQuota? {
        guard let limits = limits[kind] else { return nil }
        let users: [Part?] = [.named(user), .others, nil]
        let clients: [Part?] = [.named(clientID), .others, nil]
        for scope in users.flatMap({ user in clients.map { Scope(user: user, clientID: $0) } }) {
            guard let limit = limits[scope] else { continue }
            let key = QuotaKey(
                kind, user: scope.user == nil ? nil : user, clientID: scope.clientID == nil ? nil : clientID)
            return ClientQuota(key: key, limit: limit)
        }
        return nil
    }

    /// How many connections per second an address may make; nil if there is no limit.
    ///
    /// - Parameter address: the `hostText` of a client.
    public func connectionRate(of address: String) -> Double? {
        connectionRates[.named(Name(address))] ?? connectionRates[.others]
    }
}
