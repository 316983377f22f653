import MartletBrokerCore
import MartletBytes
import MartletController
import MartletMetadata
import MartletQuotas
import MartletRuntime

/// Counts the dead letters of one shard against their users' quotas.
///
/// All groups and partitions pause together, like one connection of a producer. If each had a pause of its own, a user
/// could multiply the quota by making more groups.
final class DeadLetterQuotas {
    private struct Pause {
        /// In bytes per second. The pause ends when the quota gets another limit.
        let limit: Double
        let end: MonotonicTime
    }

    private let quotas: ShardQuotas
    private let loop: EventLoop
    /// There is at most one for each author or worker.
    private var pauses: [QuotaKey: Pause] = [:]

    init(shard: ShardContext) {
        quotas = shard.environment.quotas
        loop = shard.loop
    }

    /// Returns why the letters of these users have to wait, or nil if they need not.
    func problem(of users: [ActingUser]) -> String? {
        for user in users {
            guard let quota = quota(.produce, of: user), let pause = pauses[quota.key] else { continue }
            guard pause.limit == quota.limit, pause.end > loop.now else { continue }
            return "\(user.principal) has used up the quota \(QuotaKind.produce.quotaName)"
        }
        return nil
    }

    /// The bytes that the users may write in a second. A larger batch would give their producers a long pause.
    func largestBatch(of users: [ActingUser]) -> Int {
        let limits = users.compactMap { quota(.produce, of: $0)?.limit }
        let lowest = limits.reduce(Double(Int32.max)) { min($0, $1) }
        return Int(lowest.rounded(.up))
    }

    /// Counts a batch once for each quota, even if several of the users share it.
    func charge(bytes: Int, to users: [ActingUser]) {
        var charged: Set<QuotaKey> = []
        for user in users {
            guard let quota = quota(.produce, of: user), !charged.contains(quota.key) else { continue }
            charged.insert(quota.key)
            let pauseMs = min(quotas.record(Double(bytes), of: quota), Int64(Int32.max))
            guard pauseMs > 0 else { continue }
            quotas.throttled(quota.key, ms: pauseMs)
            pauses[quota.key] = Pause(limit: quota.limit, end: loop.now + .milliseconds(pauseMs))
        }
    }

    /// The quota for creating a dead-letter topic: that of the first user who has one.
    func mutationLimit(of users: [ActingUser]) -> MutationLimit? {
        let found = users.compactMap { quota(.controllerMutation, of: $0) }
        return found.first.map { MutationLimit(quota: $0, isStrict: true) }
    }

    func removeEndedPauses() { pauses = pauses.filter { $0.value.end > loop.now } }

    private func quota(_ kind: QuotaKind, of user: ActingUser) -> ClientQuota? {
        quotas.table.quota(kind, user: user.principal.name, clientID: user.clientID)
    }
}
