public import MartletBytes

/// The resources that a quota limits.
public enum QuotaKind: UInt8, CaseIterable, Sendable {
    /// Bytes of produce requests per second.
    case produce
    /// Bytes of fetched records per second.
    case fetch
    /// Percent of the time of one thread.
    case request
    /// Partitions that are created and deleted per second.
    case controllerMutation

    /// Kafka's name of the quota.
    public var quotaName: String {
        switch self {
        case .produce: "producer_byte_rate"
        case .fetch: "consumer_byte_rate"
        case .request: "request_percentage"
        case .controllerMutation: "controller_mutation_rate"
        }
    }
}

/// Identifies a measure that several clients may share. If the quota is set for users, all clients of a user share one
/// measure, whatever their client ids. If it is set for client ids, all users with the same client id do.
public struct QuotaKey: Hashable, Sendable {
    public let kind: QuotaKind
    /// nil for all users.
    public let user: Name?
    /// nil for all client ids.
    public let clientID: Name?

    public init(_ kind: QuotaKind, user: Name?, clientID: Name?) {
        self.kind = kind
        self.user = user
        self.clientID = clientID
    }
}

/// The quota that applies to a client.
public struct ClientQuota: Equatable, Sendable {
    public let key: QuotaKey
    /// Per second, above 0.
    public let limit: Double

    public init(key: QuotaKey, limit: Double) {
        self.key = key
        self.limit = limit
    }
}
