import MartletBytes
import MartletCoordination
import MartletKafkaMessages
import MartletQuotas

/// Stores against which user each group counts. Otherwise a user would get a new share with each new coordinator.
extension GroupStore {
    /// Makes a user the owner of a group that its request has added to, unless the group has one.
    ///
    /// The owner is stored by a decision of its own, after the request's. That one may be part of a transaction, and compaction
    /// would remove the record if the transaction was aborted.
    func assign(_ group: Name, to owner: StateOwner, effects: inout Effects<GroupMachine>) {
        guard owner != .anonymous, groups.owners[group] == nil else { return }
        ledger.assign(group, to: owner)
        effects.note(.ownerAssigned(group))
    }

    /// Does nothing if the group is gone, or its owner is stored already.
    func storeOwner(of group: Name, effects: inout Effects<GroupMachine>) {
        guard groups[group] != nil, groups.owners[group] == nil, let owner = ledger.owner(of: group) else { return }
        write(.owner(group, GroupOwnerValue(owner: owner.fingerprint)), effects: &effects)
    }

    func deleteOwner(of group: Name, effects: inout Effects<GroupMachine>) {
        if groups.owners[group] != nil { write(.owner(group, nil), effects: &effects) }
    }

    /// Deletes the owners of groups that the log does not have, such as a classic group that never completed a rebalance.
    func deleteOrphanedOwners(_ effects: inout Effects<GroupMachine>) {
        for group in groups.owners.current.keys where groups[group] == nil {
            effects.separate()
            deleteOwner(of: group, effects: &effects)
        }
    }
}
