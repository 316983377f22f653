import MartletBugInjection
import MartletClocks
import MartletMetadata

/// Brings one proposal at a time into the log, and finds out what has become of it.
///
/// The log itself decides: the first entry behind the predecessor is either the proposal, which is *stored* then, or another
/// one, and the proposal is *overtaken* and can never be stored. Until such an entry is seen, the transaction may be
/// sent again, since it stores the entry at most once.
final class Proposer {
    /// How long a proposal may take, in milliseconds.
    static let timeout: Int64 = 10_000
    private static let pause: Int64 = 50

    private struct Proposal {
        let predecessor: AppliedEntry
        /// With all its records. A proposal without records only asks whether `predecessor` is the newest entry.
        let entry: StoredEntry
        let isUrgent: Bool
        let madeAt: MonotonicTime
        /// The value under the entry's key; nil until everything is stored that it names.
        var value: [UInt8]?
        /// The keys of the records, if they are too large for the entry.
        var body: EtcdKeys?
        var bodyIsPresent: [EtcdTransaction.Condition] = []
        /// Whether etcd has left the transaction without a response, so that it may have been carried out, or may still be.
        var isUncertain = false
        let completion: (ProposalOutcome) -> Void
    }

    private let reader: LogReader
    private let turn: FairnessLease
    /// The proposal under way. No entry behind its predecessor has been delivered.
    private var current: Proposal?

    private var client: RepeatingClient { reader.client }
    var isBusy: Bool { current != nil }

    init(_ reader: LogReader) {
        self.reader = reader
        turn = FairnessLease(reader.client, reader.keys)
    }

    /// Proposes records behind the newest entry that the reader has delivered.
    func propose(_ records: [MetadataRecord], now: WallTime, completion: @escaping (ProposalOutcome) -> Void) {
        precondition(current == nil, "one proposal at a time")
        let predecessor = reader.newest
        let id = client.makeID()
        let bytes = RecordList.encode(records)
        let entry = StoredEntry(
            id: id, predecessor: predecessor.id, firstOffset: predecessor.endOffset,
            controllerEpoch: max(predecessor.position.controllerEpoch, 1), time: now.timestamp,
            recordCount: UInt32(records.count), content: .records(bytes))
        current = Proposal(
            predecessor: predecessor, entry: entry, isUrgent: records.allSatisfy(\.isUrgent), madeAt: client.timers.now,
            completion: completion)
        client.timers.schedule(afterMilliseconds: Proposer.timeout) { [self] in
            let reason = client.problem.map { "\($0)" } ?? "etcd has not responded for \(Proposer.timeout / 1_000) s"
            end(id, .failed(reason))
        }
        if records.isEmpty {
            confirm(id)
        } else if bytes.count <= client.partSize {
            begin(storing: entry)
        } else {
            storeBody(of: entry, bytes)
        }
    }

    /// Ends the proposal that an entry has decided.
    func resolve(_ entries: [MetadataEntry]) {
        guard let current, let next = entries.first(where: { $0.predecessor == current.predecessor.id }) else { return }
        let isStored = next.id == current.entry.id
        end(current.entry.id, isStored ? .stored(current.entry.applied.position) : .overtaken)
    }

    func fail(_ reason: String) {
        if let current { end(current.entry.id, .failed(reason)) }
    }

    // MARK: The transaction

    private func storeBody(of entry: StoredEntry, _ bytes: [UInt8]) {
        let parts = StoredParts(of: bytes, partSize: client.partSize)
        let prefix = reader.keys.body(of: entry.id, at: entry.firstOffset)
        current?.body = .under(prefix)
        current?.bodyIsPresent = parts.arePresent(under: prefix)
        client.store(bytes, as: parts, under: prefix) { [self] error in
            if let error { return end(entry.id, Proposer.outcome(of: error)) }
            var short = entry
            short.content = .parts(parts)
            begin(storing: short)
        }
    }

    private func begin(storing entry: StoredEntry) {
        guard let proposal = current, proposal.entry.id == entry.id else { return }
        current?.value = entry.encoded
        turn.acquire(now: proposal.madeAt) { [self] in send(entry.id) }
    }

    private func transaction(_ proposal: Proposal, _ value: [UInt8]) -> EtcdTransaction {
        let keys = reader.keys
        var conditions = [keys.headIs(proposal.predecessor)] + proposal.bodyIsPresent
        // A broker that was alone may be about to bring its log here.
        if proposal.predecessor == .none { conditions.append(.absent(key: keys.origin)) }
        if let mayAppend = turn.condition(isUrgent: proposal.isUrgent) { conditions.append(mayAppend) }
        return EtcdTransaction(
            if: conditions,
            [
                .put(key: keys.head, value: proposal.entry.applied.encoded),
                .put(key: keys.entry(at: proposal.entry.firstOffset), value: value),
            ],
            otherwise: LogView.operations(behind: proposal.predecessor.endOffset, limit: 16, keys))
    }

    private func send(_ id: ProposalID) {
        guard let proposal = current, proposal.entry.id == id, let value = proposal.value else { return }
        client.etcd.run(transaction(proposal, value)) { [self] result in
            guard let proposal = current, proposal.entry.id == id else { return }
            switch result {
            case .success(let response): handle(response, proposal)
            case .failure(.noResponse), .failure(.tlsRefused):
                if PlantedBug.unknownProposalTakenForStored.isOn {
                    return end(id, .stored(proposal.entry.applied.position))
                }
                current?.isUncertain = true
                settle(id)
            case .failure(let error):
                // An earlier attempt may still be carried out.
                end(id, proposal.isUncertain ? .failed("\(error)") : Proposer.outcome(of: error))
            }
        }
    }

    private func handle(_ response: EtcdResponse, _ proposal: Proposal) {
        if response.conditionsHeld {
            // The follower gets the entry from here, unless the watch or a snapshot was faster.
            _ = reader.accept([proposal.entry])
            end(proposal.entry.id, .stored(proposal.entry.applied.position))
        } else if let view = reader.view(response, behind: proposal.predecessor) {
            // If no other entry was written first, another broker holds the fairness lease, or ours has expired.
            if view.head == proposal.predecessor { turn.expire() }
            _ = reader.accept(view.entries)
            settle(proposal.entry.id)
        }
    }

    /// Reads the log up to its end. If no entry behind the predecessor appears, the transaction is sent again.
    private func settle(_ id: ProposalID) {
        guard current?.entry.id == id else { return }
        reader.catchUp { [self] in
            guard let proposal = current, proposal.entry.id == id else { return }
            guard reader.newest == proposal.predecessor else {
                // A snapshot has replaced the entry that would show the outcome.
                let reason = "it is unknown whether the change was stored"
                return end(id, proposal.isUncertain ? .failed(reason) : .overtaken)
            }
            client.timers.schedule(afterMilliseconds: client.spread(Proposer.pause)) { [self] in send(id) }
        }
    }

    private func confirm(_ id: ProposalID) {
        reader.catchUp { [self] in
            guard let proposal = current, proposal.entry.id == id else { return }
            let isNewest = reader.newest == proposal.predecessor
            end(id, isNewest ? .stored(proposal.predecessor.position) : .overtaken)
        }
    }

    // MARK: The end

    private func end(_ id: ProposalID, _ outcome: ProposalOutcome) {
        guard let proposal = current, proposal.entry.id == id else { return }
        current = nil
        if proposal.value != nil { turn.ended(outcome, madeAt: proposal.madeAt) }
        if outcome == .overtaken, let body = proposal.body {
            client.run(EtcdTransaction([.delete(body)]), attempts: 1) { _ in }
        }
        proposal.completion(outcome)
    }

    private static func outcome(of error: EtcdError) -> ProposalOutcome {
        switch error {
        case .full, .tooLarge: .refused("\(error)")
        case .noResponse, .tlsRefused, .loginRefused, .permissionDenied, .refused: .failed("\(error)")
        }
    }
}
