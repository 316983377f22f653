import MartletBytes
import MartletClocks
public import MartletRecords

/// What a log knows of the batches before some offset: their producers, open transactions and leader epochs. With it, a
/// replica can begin at that offset without ever having had these batches.
public struct LogSummary: Sendable {
    private(set) var producers = ProducerState()
    private(set) var epochs = LeaderEpochCache()

    /// The summary of no batches.
    public init() {}

    /// Adds the next batch. Returns the transaction that it aborts, if any.
    public mutating func add(_ batch: RecordBatchView) -> AbortedTransaction? {
        let header = batch.header
        epochs.assign(LeaderEpoch(header.partitionLeaderEpoch), startOffset: header.baseOffset)
        let marker = header.attributes.isControl ? EndTransactionMarker(controlBatch: batch) : nil
        guard header.hasProducerId, marker != nil || !header.attributes.isControl else {
            if header.isMirrorEnd { _ = producers.forgetAll() }
            return nil
        }
        _ = producers.evictIfFull(for: header.producerId, now: nil)
        guard let completed = producers.apply(header, marker: marker, from: .backlog) else { return nil }
        // Only committed batches are summarized.
        producers.highWatermarkAdvanced(to: header.nextOffset)
        return completed.isAborted ? AbortedTransaction(completed) : nil
    }

    /// The first offset of the oldest open transaction; nil if none is open.
    public var firstUnstableOffset: Int64? { producers.firstUnstableOffset }

    /// Forgets the producers that have no transaction open, and have been silent for `limit` milliseconds.
    public mutating func expireProducers(now: WallTime, after limit: Int64) { producers.expire(now: now, after: limit) }

    /// Forgets every producer that has no open transaction.
    public mutating func keepOnlyOpenTransactions() { producers.expire(now: .distantFuture, after: 0) }

    /// Adds the producers that `keepOnlyOpenTransactions` has forgotten, from a summary that ends at the same offset.
    public mutating func addProducers(of other: LogSummary) {
        other.producers.entries.forEachEntry { id, entry in
            if producers.entries[id] == nil, entry.transactionStart == nil { producers.restore(entry, producerID: id) }
        }
    }

    /// Whether the batch that ends with `offset` can be of this epoch, as far as is known.
    public func admits(_ epoch: LeaderEpoch, at offset: Int64) -> Bool { epochs.admits(epoch, at: offset) }

    /// Forgets the leader epochs that have no record from this offset on.
    public mutating func removeEpochs(before offset: Int64) { epochs.truncate(before: offset) }
}

extension LogSummary {
    /// Derives the summary at a committed offset from the present state of a log, without reading batches.
    ///
    /// It lacks a transaction that was open at `offset` and has been committed since. It also lacks the batches that later
    /// ones of their producers have displaced, and that are therefore not retried any more.
    public init(of log: Log, before offset: Int64) {
        epochs = log.epochs
        epochs.truncate(from: offset)
        var transactionStarts: [Int64: Int64] = [:]
        for open in log.producers.openTransactions where open.firstOffset < offset {
            transactionStarts[open.producerID] = open.firstOffset
        }
        for aborted in log.abortedTransactions(from: max(offset, log.firstSegmentOffset), to: offset) {
            transactionStarts[aborted.producerID] = aborted.firstOffset
        }
        for id in Set(log.producers.entries.ids).union(transactionStarts.keys) {
            var entry = log.producers.entries[id] ?? ProducerEntry()
            entry.transactionStart = transactionStarts[id]
            entry.batches = entry.batches.before(offset)
            guard entry.batches.count > 0 || entry.transactionStart != nil else { continue }
            // A leader may know more producers than a summary has room for.
            _ = producers.evictIfFull(for: id, now: nil)
            producers.restore(entry, producerID: id)
        }
    }
}

extension RecentBatches {
    fileprivate func before(_ offset: Int64) -> RecentBatches {
        var earlier = RecentBatches()
        for index in 0..<count where self[index].lastOffset < offset { earlier.append(self[index]) }
        return earlier
    }
}

// MARK: - Stored form

extension LogSummary {
    private static let epochSize = 12

    /// The number of epochs (i32), each epoch (i32) with its first offset (i64), and then a `ProducerSnapshot`.
    public var encoded: [UInt8] {
        var writer = ByteWriter()
        writer.write(Int32(epochs.entries.count))
        for entry in epochs.entries {
            writer.write(entry.epoch.rawValue)
            writer.write(entry.startOffset)
        }
        return writer.bytes + ProducerSnapshot.encode(producers)
    }

    /// Returns nil if the bytes are not a whole summary.
    public static func decode(_ bytes: [UInt8]) -> LogSummary? {
        bytes.withUnsafeBytes { memory in
            var cursor = ByteCursor(memory)
            guard let epochs = try? readEpochs(&cursor), let producers = ProducerSnapshot.decode(cursor.rest)?.producers
            else {
                return nil
            }
            var summary = LogSummary()
            summary.epochs = epochs
            summary.producers = producers
            return summary
        }
    }

    private static func readEpochs(_ cursor: inout ByteCursor) throws(DecodeError) -> LeaderEpochCache {
        let count = Int(try cursor.int32())
        guard count >= 0, count <= cursor.remaining / epochSize else { throw .invalidLength }
        var epochs = LeaderEpochCache()
        for _ in 0..<count {
            let epoch = LeaderEpoch(try cursor.int32())
            epochs.assign(epoch, startOffset: try cursor.int64())
        }
        return epochs
    }
}
