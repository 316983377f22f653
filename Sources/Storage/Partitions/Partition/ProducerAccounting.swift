import MartletLogStorage
import MartletQuotas
import MartletRecords
import MartletReplication
import MartletRuntime

/// A producer in a shard's ledger. Clients choose their producer ids, so an id is an item only together with its user.
struct ChargedProducer: Hashable {
    let id: Int64
    let owner: StateOwner
}

/// What the producers of one replica count against the broker's budget.
struct ProducerCharges {
    /// The producers that are kept in full and whose users are known, because they have written through this broker.
    fileprivate(set) var owners: [Int64: StateOwner] = [:]
    /// The charge for all other producers together.
    fileprivate var ownerlessBytes = 0
    /// How many producers do not count: see `Log.countProbablySilentProducers`.
    fileprivate var exemptCount = 0
    fileprivate var replicaCount = 1
}

extension HostedPartition {
    var producerAccounting: ProducerAccounting {
        ProducerAccounting(hosted: self, ledger: resources.producerLedger)
    }
}

/// Counts the producers that a partition's log remembers against the broker's budget.
///
/// Each replica counts an equal part, whether it leads or follows. All of them hold the state, so a change of the leader
/// takes no memory, and must not take room from new producers either.
///
/// A finished producer has no owner here. Its user pays for it at the coordinator of its transactional id.
struct ProducerAccounting {
    /// The memory of a producer that is kept in full, just after its dictionaries have doubled their size.
    private static let bytesPerFullProducer = 512
    /// The average memory of a finished one.
    private static let bytesPerFinishedProducer = 96

    let hosted: HostedPartition
    let ledger: StateLedger<ChargedProducer>

    private var log: Log { hosted.log }
    private var bytesPerOwnedProducer: Int { max(Self.bytesPerFullProducer / hosted.producerCharges.replicaCount, 1) }

    /// Whether a client's batch may have its producer id. One that the log knows is never refused.
    func admits(_ header: RecordBatchHeader, of owner: StateOwner) -> Bool {
        if log.producer(header.producerId) != nil || hasRoom(for: header, of: owner) { return true }
        hosted.resources.host.sweepProducers()
        return hasRoom(for: header, of: owner)
    }

    private func hasRoom(for header: RecordBatchHeader, of owner: StateOwner) -> Bool {
        if ledger.admits(ChargedProducer(id: header.producerId, owner: owner), for: owner) { return true }
        // The ledger does not know a running producer between two transactions. Its coordinator has admitted it.
        return header.attributes.isTransactional && ledger.budget.hasRoom(for: bytesPerOwnedProducer, of: owner)
    }

    /// Counts the producer of a client's batch that was appended. That may have made the log forget others.
    @inline(never)
    func appended(producerID id: Int64, of owner: StateOwner) {
        if hosted.producerCharges.owners[id] == nil { charge(id, to: owner) }
        update()
    }

    /// Counts the producer of a coordinator's batch that was appended, which may have ended its transaction.
    func appendedByCoordinator(producerID id: Int64) {
        if ledger.budget.isShort { log.releaseMemory(ofProducer: id) }
        if !log.keepsInFull(producer: id) { discharge(id) }
        update()
    }

    /// Catches up with the number of the log's producers. As a rule it does not visit them.
    func update() {
        guard !hosted.replica.isClosed else { return }
        if hosted.producerCharges.owners.count > log.fullProducerCount { dischargeForgotten() }
        let unowned = log.fullProducerCount - hosted.producerCharges.owners.count
        let full = max(unowned - hosted.producerCharges.exemptCount, 0)
        let finished = log.producerCount - log.fullProducerCount
        let bytes = full * Self.bytesPerFullProducer + finished * Self.bytesPerFinishedProducer
        setOwnerlessBytes(bytes / hosted.producerCharges.replicaCount)
    }

    /// Visits all producers, and counts them anew. If the budget is short, the log forgets what it can do without.
    func review() {
        guard !hosted.replica.isClosed else { return }
        let now = hosted.resources.loop.expiryTime
        log.noteUnknownArrivals(at: hosted.resources.loop.wallTime)
        hosted.producerCharges.exemptCount = log.countProbablySilentProducers(now: now)
        update()
        if ledger.budget.isShort { log.releaseProducerMemory(now: now) }
        dischargeForgotten()
        update()
    }

    /// Lets this replica count its part of each producer.
    func share(among assignment: ReplicaAssignment) {
        let count = assignment.replicas.count - assignment.addingReplicas.count
        guard count > 0, count != hosted.producerCharges.replicaCount else { return }
        let owners = hosted.producerCharges.owners
        dischargeAll()
        hosted.producerCharges.replicaCount = count
        for (id, owner) in owners { charge(id, to: owner) }
        update()
    }

    func dischargeAll() {
        for id in hosted.producerCharges.owners.keys { discharge(id) }
        setOwnerlessBytes(0)
    }

    private func dischargeForgotten() {
        let forgotten = hosted.producerCharges.owners.keys.filter { !log.keepsInFull(producer: $0) }
        guard !forgotten.isEmpty else { return }
        for id in forgotten { discharge(id) }
        // A new dictionary frees the memory of a flood.
        hosted.producerCharges.owners = hosted.producerCharges.owners.filter { _ in true }
    }

    private func charge(_ id: Int64, to owner: StateOwner) {
        let producer = ChargedProducer(id: id, owner: owner)
        hosted.producerCharges.owners[id] = owner
        ledger.add(bytesPerOwnedProducer, to: producer)
        ledger.assign(producer, to: owner)
    }

    private func discharge(_ id: Int64) {
        guard let owner = hosted.producerCharges.owners.removeValue(forKey: id) else { return }
        ledger.add(-bytesPerOwnedProducer, to: ChargedProducer(id: id, owner: owner))
    }

    private func setOwnerlessBytes(_ bytes: Int) {
        ledger.budget.add(bytes - hosted.producerCharges.ownerlessBytes, for: .anonymous)
        hosted.producerCharges.ownerlessBytes = bytes
    }
}
