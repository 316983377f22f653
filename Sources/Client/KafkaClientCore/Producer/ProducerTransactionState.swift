import MartletBytes
import MartletKafkaProtocol

/// Decides a transactional producer's next request to its coordinator, and interprets the responses. It does no I/O.
struct ProducerTransactionState {
    /// Kafka's `transaction.version`.
    enum Version {
        /// The client adds each partition before it writes there, and keeps its epoch.
        case one
        /// Brokers add partitions, and each transaction has its own epoch (KIP-890).
        case two

        // Brokers distinguish the two protocols by the versions of these requests.
        var produceVersions: ClosedRange<Int16> { self == .one ? 3...11 : 12...Int16.max }
        var endTxnVersions: ClosedRange<Int16> { self == .one ? 0...4 : 5...5 }
        /// Versions before 3 would accept the offsets of a former member.
        var offsetCommitVersions: ClosedRange<Int16> { self == .one ? 3...4 : 5...5 }
    }

    enum Outcome {
        case commit
        case abort
    }

    enum Step: Equatable {
        case wait
        case addPartitions([TopicPartition])
        case endTransaction(Outcome)
        /// InitProducerId with the present identity (KIP-360).
        case bumpEpoch
        /// The transaction has ended as requested.
        case succeed
        case fail(ClientError)
    }

    private enum State: Equatable {
        /// Records are accepted. Can become `draining`.
        case active
        /// Waits for outstanding requests. Can become `ending`, `abortable`, or `active` if nothing was sent.
        case draining(Outcome)
        /// EndTxn is under way. Can become `active`, `bumpingEpoch`, `abortable`, `fatal`.
        case ending(Outcome, isInDoubt: Bool)
        /// Can become `active`, `fatal`.
        case bumpingEpoch
        /// The transaction cannot be committed. Can become `draining`, by an abort.
        case abortable(ClientError)
        case fatal(ClientError)
    }

    let id: String
    let version: Version
    private(set) var identity: ProducerIdentity
    private var state = State.active
    /// Whether the coordinator may know of the transaction.
    private var hasBegun = false
    private var pendingOffsetCommits = 0
    private var wanted: Set<TopicPartition> = []
    private var adding: Set<TopicPartition> = []
    private var added: Set<TopicPartition> = []

    init(id: String, version: Version, identity: ProducerIdentity) {
        self.id = id
        self.version = version
        self.identity = identity
    }

    /// Why neither a record nor a commit is accepted now.
    var refusal: ClientError? {
        switch state {
        case .active: nil
        case .draining, .ending, .bumpingEpoch: ClientError(.invalidState, "the transaction is being ended")
        case .abortable(let error), .fatal(let error): ClientError(error.code, error.message)
        }
    }

    /// Whether a commit may be on its way to the coordinator.
    var isCommitting: Bool { if case .ending(.commit, _) = state { true } else { false } }

    /// Whether a batch may go to `partition` now. If not, a later step adds the partition.
    mutating func admit(_ partition: TopicPartition) -> Bool {
        if version == .two { hasBegun = true }
        if version == .two || added.contains(partition) { return true }
        if !adding.contains(partition) { wanted.insert(partition) }
        return false
    }

    mutating func beginOffsets() {
        hasBegun = true
        pendingOffsetCommits += 1
    }

    mutating func endOffsets() { pendingOffsetCommits -= 1 }

    mutating func endRequested(_ outcome: Outcome) throws(ClientError) {
        if case .abortable = state, outcome == .abort { state = .active }
        if let refusal { throw refusal }
        state = .draining(outcome)
    }

    /// - Parameters:
    ///   - isDrained: whether every record has been reported.
    ///   - hasLoss: whether a record of the transaction was not written.
    mutating func nextStep(isDrained: Bool, hasLoss: Bool) -> Step {
        defer { wanted = [] }
        guard adding.isEmpty else { return .wait }
        if !wanted.isEmpty {
            adding = wanted
            hasBegun = true
            return .addPartitions(adding.sorted())
        }
        guard case .draining(let outcome) = state, isDrained, pendingOffsetCommits == 0 else { return .wait }
        if outcome == .commit, hasLoss {
            let error = ClientError(.abandoned, "a record of the transaction could not be written")
            state = .abortable(error)
            return .fail(error)
        }
        state = hasBegun ? .ending(outcome, isInDoubt: false) : .active
        return hasBegun ? .endTransaction(outcome) : .succeed
    }

    mutating func handleAddResponse(isAdded: Bool) {
        if isAdded { added.formUnion(adding) }
        adding = []
    }

    /// An attempt to end the transaction has failed, and is repeated.
    mutating func endDelayed(by error: ClientError) {
        if isCommitting, error.leavesOutcomeOpen { state = .ending(.commit, isInDoubt: true) }
    }

    /// - Parameter result: has the identity in the response, which only version two fills in.
    mutating func handleEndResponse(_ result: Result<ProducerIdentity, ClientError>) -> Step {
        guard case .ending(let outcome, let wasInDoubt) = state else { preconditionFailure("no EndTxn is under way") }
        switch result {
        case .success(let next):
            if version == .two { identity = next }
            return ended(outcome)
        case .failure(let error) where outcome == .abort && version == .one && error.code == .broker(.invalidTxnState):
            // No partition was added, so the coordinator has nothing to abort.
            return added.isEmpty ? ended(outcome) : stop(error)
        case .failure(let error) where outcome == .abort:
            return stop(error)
        case .failure(let error) where wasInDoubt || error.leavesOutcomeOpen:
            // A refusal says nothing of an earlier attempt: the producer may have been fenced after its commit.
            return stop(error.inDoubt)
        case .failure(let error) where error.code == .broker(.transactionAbortable):
            state = .abortable(error)
            return .fail(error)
        case .failure(let error):
            return stop(error)
        }
    }

    /// The transaction is aborted in any case; without a new epoch no other can follow.
    mutating func handleBumpResponse(_ result: Result<ProducerIdentity, ClientError>) -> Step {
        switch result {
        case .success(let next):
            identity = next
            state = .active
        case .failure(let error): state = .fatal(error)
        }
        return .succeed
    }

    private mutating func ended(_ outcome: Outcome) -> Step {
        hasBegun = false
        added = []
        // Batches that were given up leave gaps in the sequences, and may still arrive.
        let needsEpoch = outcome == .abort && version == .one
        state = needsEpoch ? .bumpingEpoch : .active
        return needsEpoch ? .bumpEpoch : .succeed
    }

    private mutating func stop(_ error: ClientError) -> Step {
        state = .fatal(error)
        return .fail(error)
    }
}

extension ClientError {
    /// Whether a commit that failed so may take effect. A coordinator also responds with retriable codes when it has
    /// written its decision and could not wait for the replicas.
    fileprivate var leavesOutcomeOpen: Bool {
        guard case .broker(let error) = code else { return isInDoubt || code == .malformedResponse }
        return error == .unknownServerError
            || error.isRetriable && ![.coordinatorLoadInProgress, .concurrentTransactions].contains(error)
    }
}
