import MartletCollections
import MartletKafkaProtocol
import MartletNetworking
import MartletRecords

/// The batches of one partition, in order, and what becomes of them.
///
/// A pure machine. Batches go out in order, up to `maximumInFlight` at a time. When one fails and may be retried,
/// nothing more goes out until the responses of all that are in flight are there; then those that failed go out again,
/// in their order one by one and with their sequences, so that a broker that has one of them recognises it.
struct PartitionQueue {
    private let maximumInFlight: Int
    private let isIdempotent: Bool
    private let isTransactional: Bool
    private var waiting = Deque<ProducerBatch>()
    private(set) var inFlight: [ProducerBatch] = []
    /// Failed batches, in order; empty unless recovering.
    private var retrying: [ProducerBatch] = []
    private var retryAt: MonotonicTime?
    private(set) var identity: ProducerIdentity?
    /// A producer id that brokers no longer take from here.
    private(set) var refusedProducerId: Int64?
    private var nextSequence: Int32 = 0
    /// Whether the broker has a batch of this identity. Until then it takes any sequence for the first, so that a
    /// second batch could overtake.
    private var isKnownToBroker = false

    init(maximumInFlight: Int, isIdempotent: Bool, isTransactional: Bool = false) {
        // Brokers recognise the last five batches of a producer.
        self.maximumInFlight = isIdempotent ? min(maximumInFlight, 5) : 1
        self.isIdempotent = isIdempotent
        self.isTransactional = isTransactional
    }

    var hasWaiting: Bool { !waiting.isEmpty }
    var isEmpty: Bool { waiting.isEmpty && inFlight.isEmpty && retrying.isEmpty }

    /// Whether a new identity has to be obtained before anything can be sent.
    var needsIdentity: Bool { isIdempotent && identity == nil && !waiting.isEmpty }

    /// When it is worth looking again; nil when a response or a new batch has to come first.
    var nextAttempt: MonotonicTime? { waiting.isEmpty || !retrying.isEmpty ? nil : retryAt }

    mutating func enqueue(_ batch: ProducerBatch) { waiting.append(batch) }

    mutating func assign(_ identity: ProducerIdentity) {
        precondition(
            self.identity == nil && inFlight.isEmpty, "an identity is replaced only while nothing is in flight")
        self.identity = identity
        restartSequences()
    }

    func canTake(_ now: MonotonicTime) -> Bool {
        guard !waiting.isEmpty, retrying.isEmpty, inFlight.count < maximumInFlight else { return false }
        if isIdempotent, identity == nil { return false }
        if !inFlight.isEmpty, goesAlone(waiting[0]) || inFlight.contains(where: goesAlone) { return false }
        return retryAt.map { $0 <= now } ?? true
    }

    /// Whether no other batch may be in flight with this one: the first of an identity, and one that failed before. The
    /// broker may have that one, and would forget it if others were written meanwhile.
    private func goesAlone(_ batch: ProducerBatch) -> Bool { batch.lastFailure != nil || !isKnownToBroker }

    /// The size of the batch that `nextToSend` would return.
    var nextSize: Int? { waiting.isEmpty ? nil : waiting[0].bytes.count }

    /// The next batch, stamped and in flight from now on.
    mutating func nextToSend(_ now: MonotonicTime) -> ProducerBatch? {
        guard canTake(now), var batch = waiting.popFirst() else { return nil }
        retryAt = nil
        if let identity, batch.sequence == nil {
            batch.stamp(identity, sequence: nextSequence)
            nextSequence = RecordBatchHeader.sequence(nextSequence, after: batch.recordCount)
        }
        batch.wasSentBehindAnother = !inFlight.isEmpty
        inFlight.append(batch)
        return batch
    }

    /// The broker has the batch.
    mutating func delivered(_ id: Int) -> ProducerBatch? {
        guard let batch = remove(id) else { return nil }
        isKnownToBroker = true
        resumeIfResponded(retryAt: nil)
        return batch
    }

    /// The batch failed and may be sent again at `retryAt`.
    ///
    /// - Parameter isInDoubt: whether the broker may have written it all the same.
    mutating func failed(_ id: Int, _ error: ErrorCode, isInDoubt: Bool = false, retryAt: MonotonicTime) {
        guard var batch = remove(id) else { return }
        batch.lastFailure = error
        if isInDoubt { batch.isInDoubt = true }
        retry(batch)
        resumeIfResponded(retryAt: retryAt)
    }

    /// The broker refused the batch for its size or for one of its records: its halves go instead, one after the other.
    mutating func halve(id: Int, error: ErrorCode, packing: BatchPacking) {
        guard let batch = remove(id) else { return }
        var (first, second) = batch.split(after: batch.records.count / 2, packing)
        first.lastFailure = error
        second.lastFailure = error
        retry(first)
        retry(second)
        resumeIfResponded(retryAt: nil)
    }

    private mutating func retry(_ batch: ProducerBatch) {
        let index = retrying.firstIndex { $0.id > batch.id } ?? retrying.endIndex
        retrying.insert(batch, at: index)
    }

    func inFlight(_ id: Int) -> ProducerBatch? { inFlight.first { $0.id == id } }

    /// The batch failed permanently.
    mutating func rejected(_ id: Int) -> ProducerBatch? {
        guard let batch = remove(id) else { return nil }
        resumeIfResponded(retryAt: nil)
        return batch
    }

    /// Removes the batches created until `time` that are not in flight. Later batches keep their sequences: the
    /// response to the next one shows whether the broker has the removed ones.
    mutating func takeExpired(createdUntil time: MonotonicTime) -> [ProducerBatch] {
        var expired: [ProducerBatch] = []
        while !waiting.isEmpty, waiting[0].createdAt <= time {
            if let batch = waiting.popFirst() { expired.append(batch) }
        }
        return expired
    }

    /// Removes the records accepted after `ordinal` that are not in flight. A batch that has earlier records as well is
    /// cut, unless the broker may have written it: it recognises only the whole batch.
    mutating func takeRecords(after ordinal: Int, _ packing: BatchPacking) -> [ProducerBatch] {
        var taken: [ProducerBatch] = []
        for _ in 0..<waiting.count {
            guard let batch = waiting.popFirst() else { break }
            let kept = batch.records.prefix { $0.ordinal <= ordinal }.count
            if kept == 0 {
                taken.append(batch)
            } else if kept == batch.records.count || batch.isInDoubt {
                waiting.append(batch)
            } else {
                var (first, second) = batch.split(after: kept, packing)
                first.lastFailure = batch.lastFailure
                waiting.append(first)
                taken.append(second)
            }
        }
        return taken
    }

    /// When the oldest batch was created that is not in flight.
    var oldestWaiting: MonotonicTime? { waiting.isEmpty ? nil : waiting[0].createdAt }

    /// Removes and returns all batches.
    mutating func removeAll() -> [ProducerBatch] {
        for index in inFlight.indices { inFlight[index].isInDoubt = true }
        var all = inFlight + retrying
        while let batch = waiting.popFirst() { all.append(batch) }
        inFlight = []
        retrying = []
        return all.sorted { $0.id < $1.id }
    }

    private mutating func remove(_ id: Int) -> ProducerBatch? {
        inFlight.firstIndex { $0.id == id }.map { inFlight.remove(at: $0) }
    }

    /// Puts failed batches in front again once every response is there.
    private mutating func resumeIfResponded(retryAt: MonotonicTime?) {
        if let retryAt { self.retryAt = retryAt }
        guard inFlight.isEmpty, let first = retrying.first else { return }
        for batch in retrying.reversed() { waiting.prepend(batch) }
        retrying = []
        // Only its coordinator gives a transactional producer another epoch.
        guard !isTransactional else { return }
        // A gap before the first of all outstanding batches: what came before it is lost, or was given up. The broker
        // has none of them under this epoch, so they can start anew under the next.
        switch first.lastFailure {
        case .outOfOrderSequenceNumber?, .unknownProducerId?: raiseEpoch()
        case .invalidProducerEpoch?, .invalidProducerIdMapping?: dropIdentity()
        default: break
        }
    }

    private mutating func raiseEpoch() {
        guard let current = identity, current.epoch < .max else { return dropIdentity() }
        identity?.epoch = current.epoch + 1
        restartSequences()
    }

    private mutating func dropIdentity() {
        refusedProducerId = identity?.id
        identity = nil
        restartSequences()
    }

    private mutating func restartSequences() {
        nextSequence = 0
        isKnownToBroker = false
        for _ in 0..<waiting.count {
            guard var batch = waiting.popFirst() else { break }
            batch.sequence = nil
            batch.isInDoubt = false
            waiting.append(batch)
        }
    }
}
