import MartletLogStorage
import MartletQuotas
import MartletReplication

/// A producer in a shard's ledger. Clients choose their producer ids, so an id is an item only together with its user.
struct ChargedProducer: Hashable {
    let id: Int64
    let owner: StateOwner
}

extension HostedPartition {
    var producerAccounting: ProducerAccounting {
        ProducerAccounting(hosted: self, ledger: resources.producerLedger)
    }
}

/// Counts the producers that a partition's log remembers against the broker's budget, while the broker leads it.
///
/// A follower's producers do not count, because their leader has admitted them. Otherwise a user could use up the budget
/// of one broker by writing to the others.
struct ProducerAccounting {
    /// The memory of one producer in one partition, just after its dictionaries have doubled their size.
    private static let bytesPerProducer = 512

    let hosted: HostedPartition
    let ledger: StateLedger<ChargedProducer>

    /// Whether a client's batch may have this producer id. One that the log knows is never refused.
    func admits(producerID id: Int64, of owner: StateOwner) -> Bool {
        hosted.log.producer(id) != nil || ledger.admits(ChargedProducer(id: id, owner: owner), for: owner)
    }

    /// Counts the producer of a client's batch that was appended. That may have made the log forget others.
    @inline(never)
    func appended(producerID id: Int64, of owner: StateOwner) {
        if hosted.producerOwners[id] == nil { charge(id, to: owner) }
        if hosted.producerOwners.count > hosted.log.producerCount { reconcile() }
    }

    /// Catches up with all changes that no client's batch has made: an expiry, a new role, markers and mirrored batches.
    /// The users of producers that it finds are not known.
    func reconcile() {
        let isCounted = hosted.replica.isLeader && !hosted.replica.isClosed
        let isCurrent = isCounted ? matchesLog : hosted.producerOwners.isEmpty
        if isCurrent { return }
        let present = isCounted ? hosted.log.producerIDs : []
        for (id, owner) in hosted.producerOwners where !present.contains(id) {
            ledger.add(-Self.bytesPerProducer, to: ChargedProducer(id: id, owner: owner))
        }
        hosted.producerOwners = hosted.producerOwners.filter { present.contains($0.key) }
        for id in present where hosted.producerOwners[id] == nil { charge(id, to: .anonymous) }
    }

    /// Equal counts are not enough: one producer may have expired, while a marker has added another.
    private var matchesLog: Bool {
        hosted.producerOwners.count == hosted.log.producerCount
            && hosted.producerOwners.keys.allSatisfy { hosted.log.producer($0) != nil }
    }

    private func charge(_ id: Int64, to owner: StateOwner) {
        let producer = ChargedProducer(id: id, owner: owner)
        hosted.producerOwners[id] = owner
        ledger.add(Self.bytesPerProducer, to: producer)
        ledger.assign(producer, to: owner)
    }
}
