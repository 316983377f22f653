import Quotas

/// The quota on creating and removing partitions that applies to a request.
package struct MutationLimit: Sendable {
    package let quota: ClientQuota
    /// Whether changes over the quota are refused (KIP-599). Otherwise they are made, and the client has to pause
    /// afterwards.
    package let isStrict: Bool

    package init(quota: ClientQuota, isStrict: Bool) {
        self.quota = quota
        self.isStrict = isStrict
    }
}
