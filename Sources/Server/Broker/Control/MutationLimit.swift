import Quotas

/// The quota on creating and removing partitions that applies to a request.
struct MutationLimit: Sendable {
    let quota: ClientQuota
    /// Whether changes over the quota are refused (KIP-599). Otherwise they are made, and the client has to pause
    /// afterwards.
    let isStrict: Bool
}
