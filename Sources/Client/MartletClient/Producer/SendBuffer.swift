/// Admits the records of a `KafkaProducer`. Its tasks and its driver share this value under a lock.
///
/// A send has two stages, so that records cross to the client's thread in bulk. This first stage alone decides whether
/// a valid record is accepted: it counts its memory, and knows whether the producer has failed or is closed. The
/// second, the core's `Producer`, makes batches of what was accepted, sends them, and reports each record once.
///
/// | a record is | until                                  | if its task is cancelled | if the process crashes |
/// |-------------|----------------------------------------|--------------------------|------------------------|
/// | waiting     | there is memory for it                 | it is withdrawn          | it is not written      |
/// | staged      | the driver collects it                 | it is sent all the same  | it is not written      |
/// | collected   | it has succeeded or failed             | it is sent all the same  | it may be written      |
/// | reported    | (its memory is free, its result given) |                          | its result holds       |
///
/// *Collected* covers the core's states *unrouted*, *batched* and *in flight*. `acks` defines what success promises.
///
/// The buffer has states too. When its transaction has `failed`, it refuses new records. The core then becomes
/// `stopped`, and does not send the records behind the failed one.
///
/// After a crash the coordinator aborts an open transaction, with its reported records. If a broker crashes, collected
/// records are sent again until `deliveryTimeout`; an idempotent producer writes them only once.
struct SendBuffer {
    /// Whether records are accepted. Each state leads only to later ones, except that a new transaction leads from
    /// any state but `closed` back to `open`.
    private enum State {
        case open
        /// A record of the transaction has failed for good (`firstLoss`). Later records get this error.
        case failed(KafkaError)
        /// The body of the producer's scope, or of its transaction, has ended. What was accepted still gets its result.
        case draining
        /// The driver is gone.
        case closed
    }

    enum Admission {
        case staged(wakesLoop: Bool)
        case waiting(Wait)
        case refused(KafkaError)
    }

    /// A task's wait for memory.
    struct Wait {
        /// Succeeds when the record is staged. If it fails, the record never is.
        let promise: Promise<Void>
        let ticket: Int
    }

    /// What the driver has to know after it has collected or released records.
    struct DriverUpdate {
        /// Whether it has to collect again without being woken.
        let mustCollect: Bool
        /// Whether the collected records take all of the memory, so that their batches need not wait for more.
        let isFull: Bool
    }

    private struct Waiter {
        let records: StagedRecords
        let promise: Promise<Void>
    }

    /// When the driver comes for the staged records.
    private enum Collection {
        case whenWoken
        /// Within a millisecond, which saves a system call for each record.
        case byTimer
        case now
    }

    private var state = State.open
    /// The number of the newest transaction; nil without transactions.
    private var transaction: Int?
    /// The error of the first lost record that had no handler. In a transaction it is that of the first of any. Only a new
    /// transaction clears it. If a flush did:
    ///
    /// 1. Task A enqueues a record, which is lost.
    /// 2. The flush of task B throws the error, and clears it.
    /// 3. The flush of task A succeeds, and A commits the input of its record.
    private var firstLoss: KafkaError?
    /// `buffer.memory` in bytes. The last record or list that is accepted may exceed it.
    private let limit: Int
    private var collectedBytes = 0
    private var staged = StagedRecords()
    private var collection = Collection.whenWoken
    /// By ticket, so that a cancelled task leaves the queue without a search.
    private var waiters: [Int: Waiter] = [:]
    /// The tickets that were given out and not served, including withdrawn ones.
    private var tickets = 0..<0

    init(limit: Int) { self.limit = limit }

    private var usedBytes: Int { staged.size + collectedBytes }

    // MARK: Admitting

    /// Stages valid records, makes them wait for memory, or refuses them. It is inlined, since it runs for each record.
    ///
    /// - Parameters:
    ///   - transaction: the one that the caller's producer was made for.
    ///   - isAwaited: whether the caller waits for the result. On an idle producer such a record does not linger.
    ///   - append: adds the records to its argument.
    @inline(__always)
    mutating func admit(transaction: Int?, isAwaited: Bool, append: (inout StagedRecords) -> Void) -> Admission {
        guard transaction == self.transaction else { return .refused(.closed) }
        switch state {
        case .open: break
        case .failed(let refusal): return .refused(refusal)
        case .draining, .closed: return .refused(.closed)
        }
        guard usedBytes < limit else {
            let wait = Wait(promise: Promise(), ticket: tickets.upperBound)
            var records = StagedRecords()
            append(&records)
            waiters[wait.ticket] = Waiter(records: records, promise: wait.promise)
            tickets = tickets.lowerBound..<wait.ticket + 1
            return .waiting(wait)
        }
        if isAwaited, usedBytes == 0 { staged.isUrgent = true }
        append(&staged)
        let wakesLoop =
            switch collection {
            case .whenWoken: true
            case .byTimer: staged.isUrgent || staged.isLarge || usedBytes >= limit
            case .now: false
            }
        if wakesLoop { collection = .now }
        return .staged(wakesLoop: wakesLoop)
    }

    /// Forgets a record that still waits for memory.
    mutating func withdraw(ticket: Int) { waiters[ticket] = nil }

    // MARK: The driver's side

    /// Swaps the staged records with empty ones, whose memory is reused.
    ///
    /// - Parameter mayPoll: whether the next records can wait for the driver's timer.
    mutating func collect(into records: inout StagedRecords, mayPoll: Bool) -> DriverUpdate {
        collectedBytes += staged.size
        swap(&staged, &records)
        let polls = mayPoll && !records.isEmpty && !records.isUrgent
        collection = polls ? .byTimer : .whenWoken
        return DriverUpdate(mustCollect: polls, isFull: collectedBytes >= limit)
    }

    /// Frees the memory of reported records, and stages waiting ones in their order.
    mutating func release(bytes: Int) -> DriverUpdate {
        collectedBytes -= bytes
        precondition(collectedBytes >= 0, "a record is reported once")
        let bytesBefore = usedBytes
        while usedBytes < limit, let ticket = tickets.popFirst() {
            guard let waiter = waiters.removeValue(forKey: ticket) else { continue }
            // A cancellation may have come first. Its task was told that the record is not written.
            let isStillWanted = waiter.promise.resolve(.success(()))
            guard isStillWanted else { continue }
            staged.append(contentsOf: waiter.records)
        }
        if usedBytes == 0 { staged.shrink() }
        return DriverUpdate(mustCollect: usedBytes > bytesBefore, isFull: collectedBytes >= limit)
    }

    // MARK: Changes of the state

    /// Keeps a record's error for all later flushes, and fails the transaction if there is one. Returns the first loss, which
    /// in a transaction is the cause of later ones.
    @discardableResult
    mutating func recordLoss(_ error: KafkaError) -> KafkaError {
        if let firstLoss { return firstLoss }
        firstLoss = error
        guard case .open = state, transaction != nil else { return error }
        state = .failed(error)
        refuseWaiters(with: error)
        return error
    }

    /// The error for a flush to throw. The losses of an earlier transaction are forgotten, so its flush cannot succeed.
    ///
    /// - Parameter transaction: the one that the caller's producer was made for.
    func flushError(transaction: Int?) -> KafkaError? { transaction == self.transaction ? firstLoss : .closed }

    /// Fails a transaction that is still open because of an invalid record. Otherwise a caller that ignores the error
    /// would commit the transaction without that record.
    mutating func fail(transaction: Int, with error: KafkaError) {
        guard case .open = state, transaction == self.transaction else { return }
        recordLoss(error)
    }

    mutating func begin(transaction: Int) {
        if case .closed = state { return }
        state = .open
        self.transaction = transaction
        firstLoss = nil
    }

    mutating func beginDraining() {
        if case .closed = state { return }
        state = .draining
        refuseWaiters(with: .closed)
    }

    mutating func close() {
        state = .closed
        refuseWaiters(with: .closed)
    }

    private mutating func refuseWaiters(with error: KafkaError) {
        for waiter in waiters.values { waiter.promise.resolve(.failure(error)) }
        waiters = [:]
    }
}
