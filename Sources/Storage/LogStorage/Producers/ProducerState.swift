import MartletBugInjection
import MartletClocks
import MartletCollections
import MartletFiles
import MartletRecords

/// The producers of one log and their transactions.
struct ProducerState: Sendable {
    struct OpenTransaction: Sendable, Equatable {
        var firstOffset: Int64
        var producerID: Int64
    }

    private(set) var entries = ProducerTable()
    /// By first offset, lowest first.
    private(set) var openTransactions: [OpenTransaction] = []
    /// Transactions that have a marker which the high watermark has not passed: their records are not stable yet.
    private(set) var completedTransactions: [CompletedTransaction] = []
    /// Producers that have appended nothing since a failed write reverted batches of theirs, each as it was after the
    /// first of those batches.
    /// `RefusedBatches` explains which other tables keep the batches of an unknown producer in order.
    private var revertedEntries: [Int64: ProducerEntry] = [:]
    /// The number of producers at which `evictIfFull` looks for silent ones.
    private var evictionCount = ProducerState.capacity

    enum Verdict: Equatable {
        case accepted
        case duplicate(SequencedBatch)
        case rejected(AppendError)
    }

    /// Decides whether a batch may be appended.
    func verdict(on header: RecordBatchHeader, marker: EndTransactionMarker?, origin: AppendOrigin) -> Verdict {
        guard !origin.keepsOffsets else { return .accepted }
        guard let entry = entries[header.producerId] else {
            return origin == .client && overtakesRevertedBatch(header) ? .rejected(.outOfOrderSequence) : .accepted
        }
        if let marker {
            if header.producerEpoch < entry.epoch { return .rejected(.invalidProducerEpoch) }
            if marker.coordinatorEpoch < entry.coordinatorEpoch { return .rejected(.transactionCoordinatorFenced) }
            return .accepted
        }
        if origin == .client, header.producerEpoch == entry.epoch, !PlantedBug.duplicateNotRecognised.isOn,
            let known = entry.batches.first(firstSequence: header.baseSequence, lastSequence: header.lastSequence)
        {
            return .duplicate(known)
        }
        if header.producerEpoch < entry.epoch { return .rejected(.invalidProducerEpoch) }
        if origin == .client, !entry.accepts(sequence: header.baseSequence, epoch: header.producerEpoch),
            !PlantedBug.sequenceNotChecked.isOn
        {
            return .rejected(.outOfOrderSequence)
        }
        if entry.transactionStart != nil, !header.attributes.isTransactional {
            return .rejected(.invalidTransactionState)
        }
        return .accepted
    }

    /// Whether a failed write has reverted an earlier batch of this producer, which has not been sent again yet.
    ///
    /// An unknown producer may begin with any sequence, because its earlier batches may have expired. That must not
    /// hold after a revert:
    ///
    /// 1. A new producer sends the sequences 0 and 1 without waiting. The write of 0 finds no space, and is reverted.
    /// 2. The producer is unknown again, so 1 is appended and acknowledged.
    /// 3. The retry of 0 is out of order for good.
    func overtakesRevertedBatch(_ header: RecordBatchHeader) -> Bool {
        guard let entry = revertedEntries[header.producerId], let reverted = entry.batches.last else { return false }
        return header.producerEpoch == entry.epoch
            && RecordBatchHeader.sequence(reverted.firstSequence, precedes: header.baseSequence)
    }

    /// Notes a batch whose offsets are assigned. Returns the transaction that ended, if the batch is a marker.
    /// `evictIfFull` comes first.
    ///
    /// - Parameter arrivalTime: in the distant future for a batch that was read from a file.
    mutating func apply(
        _ header: RecordBatchHeader, marker: EndTransactionMarker?, from source: ProducerEntry.Source,
        arrivalTime: WallTime = .distantFuture
    ) -> CompletedTransaction? {
        if !revertedEntries.isEmpty { revertedEntries[header.producerId] = nil }
        var entry = entries[header.producerId] ?? ProducerEntry()
        defer { entries[header.producerId] = entry }
        if entry.epoch != header.producerEpoch {
            entry.epoch = header.producerEpoch
            entry.batches = RecentBatches()
        }
        entry.lastTimestamp = header.maxTimestamp
        entry.arrivalTime = arrivalTime
        entry.source = source
        entry.endsWithMarker = marker != nil
        guard let marker else {
            entry.batches.append(
                SequencedBatch(
                    lastSequence: header.lastSequence, lastOffset: header.lastOffset,
                    offsetDelta: header.lastOffsetDelta,
                    timestamp: header.maxTimestamp))
            if header.attributes.isTransactional, entry.transactionStart == nil {
                entry.transactionStart = header.baseOffset
                openTransactions.append(
                    OpenTransaction(firstOffset: header.baseOffset, producerID: header.producerId))
            }
            return nil
        }
        entry.coordinatorEpoch = marker.coordinatorEpoch
        guard let start = entry.transactionStart else { return nil }
        entry.transactionStart = nil
        openTransactions.removeAll { $0.producerID == header.producerId }
        let completed = CompletedTransaction(
            producerID: header.producerId, firstOffset: start, lastOffset: header.lastOffset,
            lastStableOffset: openTransactions.first?.firstOffset ?? header.lastOffset + 1,
            isAborted: marker.outcome == .abort)
        completedTransactions.append(completed)
        return completed
    }

    /// With so many producers a partition begins to forget silent ones. Clients can make up any number of them, and each
    /// is remembered for a day. One more than this would double the dictionary's memory.
    static let capacity = 49_152

    /// If the partition is full, forgets up to an eighth of its capacity: the producers that have been silent longest.
    ///
    /// A producer that may have been heard within `Log.producerProtection` stays, on followers too. But in a backlog all seem
    /// to have been heard just now, and they may be millions. Of those without a recent timestamp, the last ones in the log stay.
    ///
    /// - Parameter now: nil if every producer counts as silent.
    /// - Returns: the forgotten producers.
    mutating func evictIfFull(for producer: Int64, now: WallTime?) -> [(id: Int64, entry: ProducerEntry?)] {
        guard entries.count >= evictionCount, entries[producer] == nil else { return [] }
        let recentSince = now.map { $0 - Log.producerProtection } ?? .distantFuture
        var silent: [(silentSince: Int64, id: Int64)] = []
        var oldInBacklog: [(lastOffset: Int64, id: Int64)] = []
        entries.forEachEntry { id, entry in
            guard entry.transactionStart == nil else { return }
            if entry.lastHeard <= recentSince {
                silent.append((entry.silentSince, id))
            } else if entry.source == .backlog, WallTime(timestamp: entry.lastTimestamp) <= recentSince {
                oldInBacklog.append((entry.batches.last?.lastOffset ?? -1, id))
            }
        }
        let step = ProducerState.capacity / 8
        let surplus = oldInBacklog.sorted(by: <).dropLast(ProducerState.capacity - step)
        let candidates = silent.sorted(by: <).map(\.id) + surplus.map(\.id)
        let forgotten = candidates.prefix(step).map { (id: $0, entry: entries[$0]) }
        for (id, _) in forgotten { entries[id] = nil }
        evictionCount = max(entries.count + step, ProducerState.capacity)
        return forgotten
    }

    /// Forgets the producers of another cluster, at the end of the mirroring of its log.
    ///
    /// - Returns: the forgotten producers.
    mutating func forgetAll() -> [(id: Int64, entry: ProducerEntry?)] {
        revertedEntries.removeAll()
        let forgotten = entries.ids.map { (id: $0, entry: entries[$0]) }
        entries = ProducerTable()
        openTransactions = []
        return forgotten
    }

    /// The next transactional batch of each producer then begins a transaction.
    mutating func forgetOpenTransactions() {
        for transaction in openTransactions { entries[transaction.producerID]?.transactionStart = nil }
        openTransactions = []
    }

    /// The first offset that may still be part of an undecided transaction, or of one whose marker lies at or past the
    /// high watermark.
    var firstUnstableOffset: Int64? {
        var first = openTransactions.first?.firstOffset
        for transaction in completedTransactions { first = min(first ?? .max, transaction.firstOffset) }
        return first
    }

    /// - Returns: whether a transaction became stable.
    @discardableResult
    mutating func highWatermarkAdvanced(to highWatermark: Int64) -> Bool {
        guard let first = completedTransactions.first, first.lastOffset < highWatermark else { return false }
        completedTransactions.removeAll { $0.lastOffset < highWatermark }
        return true
    }

    /// Adds an entry that was read from a snapshot.
    mutating func restore(_ entry: ProducerEntry, producerID: Int64) {
        entries[producerID] = entry
        guard let start = entry.transactionStart else { return }
        let index = openTransactions.partitionPoint { $0.firstOffset > start }
        openTransactions.insert(OpenTransaction(firstOffset: start, producerID: producerID), at: index)
    }
}

// MARK: - Taking back what was staged

extension ProducerState {
    /// The state that `apply` may change besides the producers' entries.
    struct Transactions: Sendable {
        fileprivate var open: [OpenTransaction]
        fileprivate var completed: [CompletedTransaction]
    }

    var transactions: Transactions { Transactions(open: openTransactions, completed: completedTransactions) }

    /// Puts back an entry (nil: there was none) as it was before an `apply`.
    mutating func revert(producerID: Int64, to entry: ProducerEntry?) {
        if revertedEntries.count < ProducerState.capacity {
            revertedEntries[producerID] = entries[producerID]
        }
        entries[producerID] = entry
    }

    mutating func revert(to transactions: Transactions) {
        openTransactions = transactions.open
        // A transaction that the high watermark has passed in the meantime stays settled.
        completedTransactions = transactions.completed.filter(completedTransactions.contains)
    }
}

// MARK: - Forgetting

extension ProducerState {
    /// Forgets producers whose last timestamp is `limit` milliseconds old, and that have no transaction open.
    ///
    /// If a producer's last batch has no timestamp, its silence counts from the first call that sees it. Otherwise it
    /// would be forgotten at once, and its next retry would be stored a second time.
    ///
    /// - Parameter recentSince: a producer that may have been heard after this time stays, whatever its timestamp says.
    mutating func expire(now: WallTime, after limit: Int64, recentSince: WallTime = .distantFuture) {
        entries.updateActive(where: \.awaitsTimestamp) { $0.lastTimestamp = now.timestamp }
        for (id, entry) in revertedEntries where entry.awaitsTimestamp {
            revertedEntries[id]?.lastTimestamp = now.timestamp
        }
        let (oldest, overflow) = now.timestamp.subtractingReportingOverflow(limit)
        if overflow { return }
        revertedEntries = revertedEntries.filter { $0.value.lastTimestamp > oldest }
        forget { $0.lastTimestamp <= oldest && $0.lastHeard <= recentSince }
    }

    /// Forgets the producers that meet a condition, unless they have a transaction open.
    mutating func forget(where isSilent: (ProducerEntry) -> Bool) {
        entries.removeAll { $0.transactionStart == nil && isSilent($0) }
        evictionCount = ProducerState.capacity
    }

    /// Notes that a client has sent a batch again.
    mutating func heardRetry(of producerID: Int64, at now: WallTime) { entries[producerID]?.arrivalTime = now }

    /// Lets the silence of the producers that were read from files count from now.
    mutating func replaceUnknownArrivals(by now: WallTime) {
        entries.updateActive(where: { $0.arrivalTime == .distantFuture }, { $0.arrivalTime = now })
    }

    /// Keeps only the newest batch of a finished producer, if that is durable. Its client has had the responses to all.
    mutating func dropOlderBatches(of producerID: Int64, durableOffset: Int64) {
        guard entries[producerID]?.canDropOlderBatches(durableOffset: durableOffset) == true else { return }
        entries[producerID]?.batches.removeAllButLast()
    }

    /// The same for all finished producers.
    mutating func dropOlderBatches(durableOffset: Int64) {
        entries.updateActive(
            where: { $0.canDropOlderBatches(durableOffset: durableOffset) }, { $0.batches.removeAllButLast() })
    }
}

extension ProducerEntry {
    /// A producer without a timestamp has written since the last `expire`, so it counts among the newest.
    fileprivate var silentSince: Int64 { lastTimestamp < 0 ? .max : lastTimestamp }

    fileprivate var awaitsTimestamp: Bool { lastTimestamp < 0 && transactionStart == nil }

    fileprivate func canDropOlderBatches(durableOffset: Int64) -> Bool {
        guard isFinished, batches.count > 1, let last = batches.last else { return false }
        return last.lastOffset < durableOffset
    }

    /// Whether a batch that starts with this sequence is the next one.
    fileprivate func accepts(sequence: Int32, epoch batchEpoch: Int16) -> Bool {
        if epoch == -1 { return true }
        if batchEpoch != epoch { return sequence == 0 }
        let last = batches.last?.lastSequence ?? -1
        return sequence == (last == .max ? 0 : last + 1)
    }
}

/// A transaction that has its marker.
struct CompletedTransaction: Sendable, Equatable {
    var producerID: Int64
    var firstOffset: Int64
    /// The offset of the marker.
    var lastOffset: Int64
    /// The last stable offset once this one was decided.
    var lastStableOffset: Int64
    var isAborted: Bool
}
