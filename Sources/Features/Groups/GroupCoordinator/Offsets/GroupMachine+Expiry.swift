import Bytes
import Coordination

/// Deletes expired offsets, and with its last offset a group that is empty.
extension GroupMachine {
    /// Deletes the expired offsets of all groups, and schedules the next check. Each deletion is a decision of its own,
    /// since all of them together may be too many for one batch.
    mutating func expireOffsets(_ effects: inout Effects<GroupMachine>) {
        effects.schedule(.offsetExpiry, after: rules.offsetExpiryInterval)
        let inTransactions = Set(offsets.pending.keys.map(\.group))
        for (name, group) in groups.current {
            for (topic, partitions) in offsets.groups[name] ?? [:] {
                if group.isSubscribed(to: topic), !group.isEmpty { continue }
                for (partition, offset) in partitions where isExpired(offset, of: group, at: effects.now.wall) {
                    if offsets.pending.contains(.init(group: name, topic: topic, partition: partition)) { continue }
                    effects.separate()
                    deleteOffset(name, topic, partition, &effects)
                }
            }
            effects.separate()
            if group.isEmpty, !offsets.has(name), !inTransactions.contains(name), isDisposable(group) {
                remove(name, group, &effects)
            }
        }
    }

    private func isExpired(_ offset: CommittedOffset, of group: Group, at now: Int64) -> Bool {
        guard let base = group.expiryBase(of: offset) else { return false }
        if offset.expireTimestamp >= 0 { return now >= offset.expireTimestamp }
        let (expiry, overflow) = base.addingReportingOverflow(rules.offsetRetention)
        return !overflow && now >= expiry
    }

    /// Whether an empty group may be removed with its last offset. It may not while a member is about to join.
    private func isDisposable(_ group: Group) -> Bool {
        switch group {
        case .classic(let group): group.pendingMembers.isEmpty
        case .consumer: true
        }
    }
}

extension Group {
    /// The time from which the retention of an offset counts, in milliseconds since 1970; nil while the offset cannot
    /// expire.
    ///
    /// That is the commit, or the time at which the last member of a classic group left, if that is later.
    func expiryBase(of offset: CommittedOffset) -> Int64? {
        switch self {
        case .classic(let group):
            if group.protocolType == nil { return offset.commitTimestamp }
            if group.state == .empty {
                return max(group.stateTimestamp ?? offset.commitTimestamp, offset.commitTimestamp)
            }
            return group.protocolType == "consumer" && group.state == .stable ? offset.commitTimestamp : nil
        case .consumer: return offset.commitTimestamp
        }
    }
}
