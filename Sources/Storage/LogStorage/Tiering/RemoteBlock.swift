public import MartletBytes
public import MartletRecords

/// Verified batches of a tiered log that were downloaded together, normally up to 1 MiB.
public struct RemoteBlock: Sendable {
    /// The aborted transactions that the bucket lists for a block.
    public struct Aborts: Sendable {
        /// In the order of their markers.
        public let transactions: [AbortedTransaction]
        /// Further ones may have their markers from this offset on; nil if the list is complete.
        public let unknownFrom: Int64?

        public init(transactions: [AbortedTransaction], unknownFrom: Int64?) {
            self.transactions = transactions
            self.unknownFrom = unknownFrom
        }
    }

    public let offsets: Range<Int64>
    /// At least one whole batch. The first may begin before `offsets`.
    public let batches: Buffer
    public let aborts: Aborts

    public init(offsets: Range<Int64>, batches: Buffer, aborts: Aborts) {
        self.offsets = offsets
        self.batches = batches
        self.aborts = aborts
    }

    /// Whether markers that the bucket did not have at the download may have left the disk since.
    public func isOutdated(localStartOffset: Int64) -> Bool { aborts.unknownFrom ?? .max < localStartOffset }
}

/// The result of looking for a block in a cache.
public enum RemoteBlockLookup {
    case ready(RemoteBlock)
    case downloading
    /// The bucket has not responded for a long time.
    case unavailable
    /// The bucket has lost the records, or they are corrupt.
    case damaged
}

/// What a search by time looks for.
public enum TimestampSearch: Sendable, Equatable {
    /// The first record within the bound.
    case firstRecord(TimestampBound)
    /// The first record with the largest timestamp (KIP-734).
    case maxTimestamp
    /// The largest timestamp near the first record, which an index has. The offset and the epoch of the result mean nothing.
    case approximateTimestamp
}

extension Log {
    /// The aborted transactions that may have records in a block from `offset` on. Those whose markers the bucket did not
    /// have at the download come from the disk.
    ///
    /// - Parameter block: must not be outdated.
    public func abortedTransactions(in block: RemoteBlock, from offset: Int64) -> [AbortedTransaction] {
        precondition(!block.isOutdated(localStartOffset: localStartOffset), "no marker is overlooked")
        let listed = block.aborts.transactions.filter { $0.lastOffset >= offset }
        guard let unknownFrom = block.aborts.unknownFrom else { return listed }
        return listed + abortedTransactions(from: unknownFrom, to: block.offsets.upperBound)
    }
}

extension RecordBatches {
    /// The first record from `start` on that is within the bound; nil if there is none. With `usesWriteTimes`, the batches
    /// count as recently written.
    public consuming func firstRecord(within bound: TimestampBound, from start: Int64) -> TimestampedOffset? {
        let scratch = CodecScratch()
        while let batch = try? next() {
            guard batch.hasRecords(from: start) else { continue }
            let earliest = bound.usesWriteTimes && batch.lacksTimestamp(using: scratch) ? Int64.min : bound.timestamp
            guard batch.header.maxTimestamp >= earliest else { continue }
            if let found = batch.first(atOrAfter: earliest, from: start) { return found }
        }
        return nil
    }

    /// The largest timestamp of the records from `start` on; -1 if none has any.
    public consuming func maxTimestamp(from start: Int64) -> Int64 {
        var largest: Int64 = -1
        while let batch = try? next() {
            guard batch.hasRecords(from: start), batch.header.maxTimestamp > largest else { continue }
            let isWhole = batch.header.baseOffset >= start
            largest = Swift.max(largest, isWhole ? batch.header.maxTimestamp : batch.maxTimestamp(from: start))
        }
        return largest
    }
}

extension RecordBatchView {
    fileprivate func hasRecords(from start: Int64) -> Bool { header.recordCount > 0 && header.lastOffset >= start }
}
