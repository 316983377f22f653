/// What a producer's tasks and its driver share: the staged records, the memory in use, and the tasks that wait for memory.
struct SendBuffer {
    enum Admission {
        case staged(wakesLoop: Bool)
        /// The promise succeeds when the record is staged. If it fails, the record never is.
        case waiting(Promise<Void>, ticket: Int)
        case refused(KafkaError)
    }

    /// When the driver comes for the staged records.
    private enum Collection {
        case whenWoken
        /// Within a millisecond, which saves a system call for each record.
        case byTimer
        case now
    }

    /// The transaction whose records are accepted, or 0 without transactions; nil for none.
    private(set) var session: Int? = 0
    /// The first lost record that nobody was told about; in a transaction, the first of any.
    private(set) var loss: KafkaError?
    private let limit: Int
    private var usedBytes = 0
    private var staged = StagedRecords()
    private var collection = Collection.whenWoken
    private var waiters: [Int: (entry: StagedRecords.Entry, record: ProducerRecord, promise: Promise<Void>)] = [:]
    private var tickets = 0..<0

    init(limit: Int) { self.limit = limit }

    @inline(__always)
    mutating func admit(_ entry: StagedRecords.Entry, _ record: ProducerRecord, session: Int, isAwaited: Bool)
        -> Admission
    {
        guard self.session == session else { return .refused(.closed) }
        if let loss { return .refused(refusal(after: loss)) }
        guard usedBytes < limit else {
            let promise = Promise<Void>()
            let ticket = tickets.upperBound
            waiters[ticket] = (entry, record, promise)
            tickets = tickets.lowerBound..<ticket + 1
            return .waiting(promise, ticket: ticket)
        }
        if isAwaited, usedBytes == 0 { staged.isUrgent = true }
        staged.append(entry, record)
        usedBytes += entry.size
        let wakes =
            collection == .whenWoken
            || collection == .byTimer && (staged.isUrgent || staged.isLarge || usedBytes >= limit)
        if wakes { collection = .now }
        return .staged(wakesLoop: wakes)
    }

    mutating func withdraw(ticket: Int) { waiters[ticket] = nil }

    /// Swaps the staged records with empty ones.
    ///
    /// - Returns: whether the driver has to come again without being woken.
    mutating func collect(into records: inout StagedRecords, mayPoll: Bool) -> Bool {
        swap(&staged, &records)
        collection = mayPoll && !records.isEmpty && !records.isUrgent ? .byTimer : .whenWoken
        return collection == .byTimer
    }

    /// Frees the memory of reported records, and gives it to the waiters in order.
    ///
    /// - Returns: whether records were staged.
    mutating func release(_ bytes: Int) -> Bool {
        usedBytes -= bytes
        precondition(usedBytes >= 0, "a record is reported once")
        let before = usedBytes
        while usedBytes < limit, let ticket = tickets.popFirst() {
            guard let waiter = waiters.removeValue(forKey: ticket), waiter.promise.resolve(.success(())) else {
                continue
            }
            staged.append(waiter.entry, waiter.record)
            usedBytes += waiter.entry.size
        }
        if usedBytes == 0 { staged.shrink() }
        return usedBytes > before
    }

    mutating func noteLoss(_ error: KafkaError) {
        loss = loss ?? error
        refuseWaiters(refusal(after: error))
    }

    /// Whether the driver is gone. No transaction can begin then.
    var isDriverClosed = false

    mutating func open(session: Int) {
        guard !isDriverClosed else { return }
        self.session = session
        loss = nil
    }

    mutating func close() {
        session = nil
        refuseWaiters(.closed)
    }

    /// A later record is not at fault, and is not written. In a transaction the first error decides about all.
    private func refusal(after loss: KafkaError) -> KafkaError {
        session == 0 ? KafkaError(.invalidState, loss.message) : loss
    }

    private mutating func refuseWaiters(_ error: KafkaError) {
        for waiter in exchange(&waiters, with: [:]).values { waiter.promise.resolve(.failure(error)) }
    }
}
