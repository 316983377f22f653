import MartletModelSupport

/// What all clients know of transactions. Each has a number, which is also the offset that it commits.
struct TransactionHistory {
    private struct Transaction {
        var isCommitRequested = false
        /// With the first sign of it.
        var outcome: (isCommit: Bool, evidence: String)?
    }

    private var transactions: [Transaction] = []
    /// The transaction of each batch.
    var owners: [Int: Int] = [:]
    /// The transactions that commit an offset for each group, oldest first. They are of one transactional id.
    var groups: [String: [Int]] = [:]
    var ids: [String: ProducerInstances] = [:]
    /// By producer id, the highest in a marker that was read.
    var coordinatorEpochs: [Int64: Int32] = [:]
    /// Producers end what they have begun, and begin nothing.
    var isSettling = false
    /// Producers that have not ended what they have begun.
    var busyProducers: Set<Int> = []
    var inspection = Inspection()

    /// The groups of the last transactions.
    var recentGroups: [String] { groups.filter { $0.value.last ?? 0 >= transactions.count - 8 }.keys.sorted() }

    mutating func begin() -> Int {
        transactions.append(Transaction())
        return transactions.count - 1
    }

    func isCommitRequested(_ number: Int) -> Bool { transactions[number].isCommitRequested }

    mutating func commitRequested(_ number: Int) { transactions[number].isCommitRequested = true }

    /// Takes a sign of a transaction's outcome. All of them have to agree.
    mutating func learn(_ number: Int, isCommit: Bool, from evidence: @autoclosure () -> String) throws {
        guard !isCommit || isCommitRequested(number) else {
            throw ModelFailure("transaction \(number): \(evidence()), but no commit was requested")
        }
        let known = transactions[number].outcome ?? (isCommit, evidence())
        guard known.isCommit == isCommit else {
            throw ModelFailure("transaction \(number): \(evidence()), but \(known.evidence)")
        }
        transactions[number].outcome = known
    }

    /// A consumer of committed records has come to a batch.
    mutating func read(batch: Int, isAborted: Bool) throws {
        guard let number = owners[batch] else { return }
        try learn(number, isCommit: !isAborted, from: "batch \(batch) is \(isAborted ? "aborted" : "read")")
    }

    mutating func read(offset: Int, of group: String) throws {
        guard offset != -1 else { return }
        guard groups[group]?.contains(offset) == true else {
            throw ModelFailure("\(group): the committed offset is \(offset), and no client sent it")
        }
        try learn(offset, isCommit: true, from: "its offset is read")
    }

    /// The offset of the group's newest transaction that is known to be committed.
    func offset(of group: String) -> Int { groups[group]?.last { transactions[$0].outcome?.isCommit == true } ?? -1 }
}

/// The latest responses of the brokers about what is still open.
struct Inspection {
    /// By transactional id.
    var states: [String: String] = [:]
    /// By partition, the high watermark and the last stable offset.
    var ends: [String: Int64] = [:]
    var stableEnds: [String: Int64] = [:]
    /// The stable offset of each group.
    var offsets: [String: Int] = [:]
}

/// The instances of one transactional id. They are numbered from 1, in the order in which they got their epochs.
struct ProducerInstances {
    private var count = 0
    /// Instances up to this one are certain to be fenced.
    private(set) var lastFenced = 0
    /// The producers that wait for the response to InitProducerId, with `count` at the time when they asked.
    private var asking: [Int: Int] = [:]
    /// The producer that no other one can have fenced.
    private var unrivalled: Int?
    /// Requests without a response. Each may still arrive, and fence one instance.
    private var lostRequests = 0

    mutating func asked(by producer: Int) {
        unrivalled = asking.isEmpty ? producer : nil
        asking[producer] = count
    }

    mutating func failed(for producer: Int, isLost: Bool) {
        asking[producer] = nil
        if isLost { lostRequests += 1 }
    }

    /// Returns the number of the new instance.
    mutating func granted(to producer: Int) -> Int {
        lastFenced = max(lastFenced, asking.removeValue(forKey: producer) ?? 0)
        count += 1
        return count
    }

    /// Whether some InitProducerId can be the reason why the producer is fenced.
    mutating func explainFencing(of producer: Int) -> Bool {
        if unrivalled == producer, lostRequests > 0 { (unrivalled, lostRequests) = (nil, lostRequests - 1) }
        return unrivalled != producer
    }
}
