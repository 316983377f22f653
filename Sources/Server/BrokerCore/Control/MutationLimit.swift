import MartletBytes
import MartletMetadata
import MartletQuotas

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

extension RequestContext {
    /// The quota on creating and removing partitions that applies to the client; nil if there is none.
    ///
    /// - Parameter version: the first version of the API whose clients know THROTTLING_QUOTA_EXCEEDED.
    package func mutationLimit(strictFrom version: Int16) -> MutationLimit? {
        let quotas = shard.environment.quotas
        guard quotas.isEnabled else { return nil }
        let quota = quotas.table.quota(.controllerMutation, user: principal.name, clientID: Name(request.clientID))
        guard let quota else { return nil }
        return MutationLimit(quota: quota, isStrict: self.version >= version)
    }
}
