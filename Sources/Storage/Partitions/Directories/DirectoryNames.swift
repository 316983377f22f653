import MartletBytes
import MartletRuntime

/// The partitions whose names are taken in one log directory.
///
/// A new topic may have the name of a deleted one. Its partition gets the name when the directory of the old one has
/// another name and no checkpoint file speaks of the old one any more: neither says of which topic it is.
struct DirectoryNames {
    struct Claim {
        let name: NameClaim
        /// Receives the result if the claim has to wait.
        let claimant: Mailbox<ClaimResult>
    }

    private var holders: [TopicPartition: UUID]
    /// The names of removed partitions that the checkpoint files on the disk may still have.
    private var released: Set<TopicPartition> = []
    private var waiting: [TopicPartition: [Claim]] = [:]

    init(holders: [TopicPartition: UUID]) { self.holders = holders }

    /// Whether a name waits for the checkpoint files to be written.
    var isReleasing: Bool { !released.isEmpty }
    var waitingClaims: [Claim] { waiting.values.flatMap { $0 } }

    /// Claims the name for a partition of the topic. False if another one still has it: the claim waits then.
    mutating func acquire(_ claim: Claim) -> Bool {
        if takeNow(claim.name) { return true }
        waiting[claim.name.id, default: []].append(claim)
        return false
    }

    /// Claims the name if it is free. False if it is not; nothing waits then.
    mutating func takeNow(_ name: NameClaim) -> Bool {
        let holder = holders[name.id]
        guard holder == name.topicID || holder == nil && !released.contains(name.id) else { return false }
        holders[name.id] = name.topicID
        return true
    }

    /// The topic's partition has no directory of this name any more, or does not want one.
    mutating func release(_ id: TopicPartition, of topicID: UUID) {
        waiting[id]?.removeAll { $0.name.topicID == topicID }
        guard holders[id] == topicID else { return }
        holders[id] = nil
        released.insert(id)
    }

    /// A line of the checkpoint files that belongs to no partition is to go before its name is used.
    mutating func release(stray id: TopicPartition) { released.insert(id) }

    /// The checkpoint files on the disk no longer list the released names. Returns the claims that are granted now.
    mutating func forgotten() -> [Claim] {
        var granted: [Claim] = []
        for id in released {
            guard let next = waiting[id]?.first else { continue }
            waiting[id]?.removeFirst()
            if waiting[id]?.isEmpty == true { waiting[id] = nil }
            holders[id] = next.name.topicID
            granted.append(next)
        }
        released.removeAll()
        return granted
    }
}
