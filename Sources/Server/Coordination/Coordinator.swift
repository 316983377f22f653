public import MartletBytes
import MartletClocks
public import MartletCollections

/// Runs one machine over one partition of a replicated log, without touching the log itself.
///
/// Decisions are applied at once, and their records are collected. The owner of the coordinator takes them with
/// `takeRecords`, appends one batch each time, and reports how each append ended, in order. A reply is sent only when
/// everything decided before it is committed, so that no client sees what a crash could undo. When a write fails,
/// the machine returns to the state that the log has, and every later decision fails too.
public final class Coordinator<Machine: CoordinatorMachine> {
    public typealias Response = (token: ReplyToken, outcome: Result<Machine.Reply, CoordinatorFailure>)

    @usableFromInline var state: Machine
    @inlinable public var machine: Machine { state }
    @usableFromInline var timers = DeadlineTable<Machine.Timer>()
    @usableFromInline let ids: () -> UUID
    /// Returns the deadline of a timer, for `Effects.deadline(of:)`. Stored, so that decisions do not allocate the
    /// closure again.
    @usableFromInline var deadline: (Machine.Timer) -> MonotonicTime? = { _ in nil }
    @usableFromInline var isLoaded = false
    @usableFromInline var isReleasing = false

    @usableFromInline let limits: () -> CoordinatorLimits

    /// Encoded records that `takeRecords` has not returned yet, and the decisions that they belong to.
    @usableFromInline var records: [(key: [UInt8], value: [UInt8]?)] = []
    @usableFromInline var untaken: Deque<Decision> = []
    /// The version of the last decision that has records.
    @usableFromInline var decided = StateVersion.loaded
    @usableFromInline var committed = StateVersion.loaded
    /// Writes that are neither committed nor failed, each named by the version of its last decision.
    @usableFromInline var underWay: Deque<StateVersion> = []
    /// Replies and notes that wait until a version is committed, in order.
    @usableFromInline var waiting: Deque<(version: StateVersion, outcome: Waiting)> = []
    @usableFromInline var responses: [Response] = []

    @usableFromInline struct Decision {
        @usableFromInline var version: StateVersion
        @usableFromInline var recordCount = 0
        /// The most bytes that the decision's records can take in a batch.
        @usableFromInline var byteCount = 0
        @usableFromInline let transaction: TransactionPart?

        @inlinable init(version: StateVersion, _ transaction: TransactionPart?) {
            self.version = version
            self.transaction = transaction
        }

        @inlinable mutating func add(recordCount: Int, byteCount: Int) {
            self.recordCount += recordCount
            self.byteCount += byteCount
        }
    }

    @usableFromInline enum Waiting {
        case reply(ReplyToken, Machine.Reply)
        case note(Machine.Note)
    }

    /// - Parameter limits: what the log accepts at the moment. A decision whose records exceed it is undone, and its
    ///   requests fail.
    @inlinable public init(
        _ machine: Machine, limits: @escaping () -> CoordinatorLimits = { CoordinatorLimits() },
        ids: @escaping () -> UUID
    ) {
        state = machine
        self.limits = limits
        self.ids = ids
        deadline = { [unowned self] in timers.deadline(of: $0) }
    }

    // MARK: Loading

    /// Applies a record that was read from the log.
    @inlinable public func load(_ record: Machine.Record) {
        precondition(!isLoaded, "records are loaded before the first command")
        state.apply(record, in: .loaded)
    }

    /// Applies a batch that was read from the log.
    @inlinable public func load(_ records: [Machine.Record], as transaction: TransactionPart?) {
        precondition(!isLoaded, "batches are loaded before the first command")
        switch transaction {
        case nil: for record in records { load(record) }
        case .records(let producer): for record in records { state.apply(record, pendingFor: producer.id, in: .loaded) }
        case .marker(let marker): state.apply(marker, in: .loaded)
        }
    }

    /// Ends loading, once the whole log has been read. Commands are handled from now on.
    @inlinable public func finishLoading(at now: CoordinatorTime) {
        precondition(!isLoaded, "the log is loaded only once")
        isLoaded = true
        decide(at: now) { $0.loaded(&$1) }
    }

    // MARK: Deciding

    @inlinable public func handle(_ command: Machine.Command, from token: ReplyToken, at now: CoordinatorTime) {
        precondition(isLoaded, "commands are handled only after the log is loaded")
        decide(at: now) { $0.handle(command, from: token, &$1) }
    }

    /// The earliest time at which `wake` can have something to do.
    @inlinable public var nextDeadline: MonotonicTime? { timers.next }

    /// Handles the deadlines that have passed, at most as many as are set now. So the call ends even if the machine
    /// sets new deadlines for the same moment; the next call handles those.
    @inlinable public func wake(at now: CoordinatorTime) {
        for _ in 0..<max(timers.count, 1) {
            guard let timer = timers.pop(at: now.clock) else { return }
            decide(at: now) { $0.expired(timer, &$1) }
        }
    }

    @inlinable func decide(at now: CoordinatorTime, _ decision: (inout Machine, inout Effects<Machine>) -> Void) {
        var effects = Effects<Machine>(now: now, version: decided.next, ids: ids, deadline: deadline)
        decision(&state, &effects)
        for (timer, deadline) in effects.timers {
            if let deadline { timers.set(timer, deadline) } else { timers.cancel(timer) }
        }
        guard keep(effects) else { return rollBack(effects, at: now) }
        let version = untaken.last?.version ?? underWay.last ?? committed
        for (token, reply) in effects.replies { wait(.reply(token, reply), for: version) }
        for note in effects.notes { wait(.note(note), for: version) }
        release(at: now)
    }

    /// Encodes the records of a decision. Returns false, and keeps none of them, if one of them cannot be stored.
    @inlinable func keep(_ effects: Effects<Machine>) -> Bool {
        if case .marker = effects.transaction {
            precondition(effects.records.isEmpty, "a marker is alone in its batch")
            decided = decided.next
            untaken.append(Decision(version: decided, effects.transaction))
        }
        guard !effects.records.isEmpty else { return true }
        let limits = limits()
        let recordCount = records.count
        let decisionCount = untaken.count
        var decision = Decision(version: decided.next, effects.transaction)
        var separations = effects.separations.makeIterator()
        var end = separations.next() ?? effects.records.count
        for (index, record) in effects.records.enumerated() {
            guard let size = keep(record, limits), decision.byteCount + size <= limits.decision else {
                records.removeLast(records.count - recordCount)
                while untaken.count > decisionCount { _ = untaken.popLast() }
                return false
            }
            decision.add(recordCount: 1, byteCount: size)
            guard index + 1 == end else { continue }
            untaken.append(decision)
            decision = Decision(version: decision.version.next, effects.transaction)
            end = separations.next() ?? effects.records.count
        }
        if let last = untaken.last { decided = last.version }
        return true
    }

    /// Encodes a record. Returns the bytes that it takes in a batch; nil if it cannot be stored.
    @inlinable func keep(_ record: Machine.Record, _ limits: CoordinatorLimits) -> Int? {
        guard let pair = try? record.encode() else { return nil }
        let size = pair.key.count + (pair.value?.count ?? 0)
        guard size <= limits.record else { return nil }
        records.append(pair)
        return size + CoordinatorLimits.recordOverhead
    }

    /// Undoes the newest decision: its records exceed what the log accepts.
    @usableFromInline func rollBack(_ effects: Effects<Machine>, at now: CoordinatorTime) {
        state.revert(to: decided)
        for (token, _) in effects.replies { responses.append((token, .failure(.tooLarge))) }
        for note in effects.notes { decide(at: now) { $0.ended(note, failure: .tooLarge, &$1) } }
        decide(at: now) { $0.reverted(because: .tooLarge, &$1) }
    }

    @inlinable func wait(_ outcome: Waiting, for version: StateVersion) { waiting.append((version, outcome)) }

    // MARK: Writing

    /// Whether the machine has nothing that a crash could undo, so that a reply would not have to wait.
    @inlinable public var isCommitted: Bool { untaken.isEmpty && underWay.isEmpty }

    /// Whether there is something to append.
    @inlinable public var hasRecords: Bool { !untaken.isEmpty }

    /// Returns the records of the next batch and the version that is committed with them. A decision is never split
    /// over two batches, since a crash could leave a part of it. A part of a transaction is alone in its batch.
    ///
    /// - Parameter size: the most bytes of records in the batch; a larger decision is returned alone.
    @inlinable public func takeRecords(upTo size: Int = .max) -> DecidedBatch {
        guard var batch = untaken.popFirst() else { preconditionFailure("there are no records to take") }
        while batch.transaction == nil, let next = untaken.first, next.transaction == nil,
            next.byteCount <= size - batch.byteCount
        {
            _ = untaken.popFirst()
            batch.version = next.version
            batch.add(recordCount: next.recordCount, byteCount: next.byteCount)
        }
        underWay.append(batch.version)
        guard batch.recordCount < records.count else {
            defer { records.removeAll() }
            return DecidedBatch(version: batch.version, records: records, transaction: batch.transaction)
        }
        defer { records.removeFirst(batch.recordCount) }
        return DecidedBatch(
            version: batch.version, records: Array(records.prefix(batch.recordCount)), transaction: batch.transaction)
    }

    /// Reports that the records of this version, and of all versions before it, are committed.
    @inlinable public func committed(_ version: StateVersion, at now: CoordinatorTime) {
        guard let first = underWay.first, first <= version else { return }
        while let first = underWay.first, first <= version { _ = underWay.popFirst() }
        committed = version
        state.commit(upTo: version)
        release(at: now)
    }

    /// Reports that the records of this version are not in the log. Everything that was decided after them fails too.
    @inlinable public func failed(_ version: StateVersion, because failure: CoordinatorFailure, at now: CoordinatorTime)
    {
        // This write may have failed together with an earlier one already; decisions made since then are not affected.
        guard underWay.contains(version) else { return }
        while let last = underWay.last, last >= version { _ = underWay.popLast() }
        let kept = underWay.last ?? committed
        state.revert(to: kept)
        untaken.removeAll()
        records.removeAll()
        var lost: [Waiting] = []
        while let last = waiting.last, last.version > kept {
            _ = waiting.popLast()
            lost.append(last.outcome)
        }
        for outcome in lost.reversed() {
            switch outcome {
            case .reply(let token, _): responses.append((token, .failure(failure)))
            case .note(let note): decide(at: now) { $0.ended(note, failure: failure, &$1) }
            }
        }
        decide(at: now) { $0.reverted(because: failure, &$1) }
    }

    @inlinable func release(at now: CoordinatorTime) {
        // Each note is a decision, which ends here again: thousands of notes would overflow the stack.
        guard !isReleasing else { return }
        isReleasing = true
        defer { isReleasing = false }
        while let first = waiting.first, first.version <= committed {
            _ = waiting.popFirst()
            switch first.outcome {
            case .reply(let token, let reply): responses.append((token, .success(reply)))
            case .note(let note): decide(at: now) { $0.ended(note, failure: nil, &$1) }
            }
        }
    }

    // MARK: Responses

    /// Returns the responses that became due since the last call, in order.
    @inlinable public func takeResponses() -> [Response] {
        defer { responses.removeAll() }
        return responses
    }
}
