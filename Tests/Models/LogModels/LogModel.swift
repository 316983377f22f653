import MartletBytes
import MartletFiles
import MartletLogStorage
import MartletModelSupport
import MartletRecords

/// What a log should hold: every batch that was handed to it and may be on the disk, in order.
package struct LogModel {
    struct Entry {
        var offsets: ClosedRange<Int64>
        /// As they should stand in the log.
        var bytes: [UInt8]
        var leaderEpoch: LeaderEpoch
        var producer: (id: Int64, epoch: Int16, sequence: Int32)?

        var lastSequence: Int32? { producer.map { $0.sequence + Int32(offsets.count) - 1 } }
    }

    private(set) var entries: [Entry] = []
    /// All below was acknowledged to somebody.
    package var acknowledgedEnd: Int64 = 0
    /// The start that a caller of `deleteRecords` was told is durable.
    var acknowledgedStart: Int64 = 0
    /// The highest start that the log ever had, or may have had: what lies below may be gone.
    var highestStart: Int64 = 0

    /// Where the log is to begin anew; a crash may have prevented it.
    var pendingRestart: Int64?
    /// Where a log without entries begins.
    private var emptyEnd: Int64 = 0

    package init() {}

    package var end: Int64 { entries.last.map { $0.offsets.upperBound + 1 } ?? emptyEnd }

    /// - Parameter offset: nil for the next one.
    package mutating func append(_ batch: Batch, bytes: [UInt8], leaderEpoch: LeaderEpoch, at offset: Int64? = nil) {
        var bytes = bytes
        let base = offset ?? end
        bytes.replaceSubrange(0..<8, with: bigEndian(UInt64(base)))
        bytes.replaceSubrange(12..<16, with: bigEndian(UInt64(leaderEpoch.rawValue)).suffix(4))
        entries.append(
            Entry(
                offsets: base...base + Int64(batch.count) - 1, bytes: bytes, leaderEpoch: leaderEpoch,
                producer: batch.producer))
    }

    /// Forgets what lies at or past the offset.
    mutating func truncate(to offset: Int64) {
        entries.removeAll { $0.offsets.lowerBound >= offset }
    }

    /// The log has no record any more, and begins at the offset.
    mutating func restart(at offset: Int64) {
        entries = []
        emptyEnd = offset
        acknowledgedEnd = offset
        acknowledgedStart = offset
        highestStart = offset
        pendingRestart = nil
    }

    /// The batch that has the offset.
    func index(of offset: Int64) -> Int? {
        guard let index = index(from: offset), entries[index].offsets.contains(offset) else { return nil }
        return index
    }

    /// The first batch that ends at or behind the offset.
    func index(from offset: Int64) -> Int? {
        var low = 0
        var high = entries.count
        while low < high {
            let middle = (low + high) / 2
            if entries[middle].offsets.upperBound < offset { low = middle + 1 } else { high = middle }
        }
        return low < entries.count ? low : nil
    }

    /// The newest batches of a producer in its newest epoch, oldest first: the five that a log remembers.
    func recentBatches(of producer: Int64) -> ArraySlice<Entry> {
        let all = entries.filter { $0.producer?.id == producer }
        guard let epoch = all.last?.producer?.epoch else { return [] }
        return all.filter { $0.producer?.epoch == epoch }.suffix(5)
    }

    private func bigEndian(_ value: UInt64) -> [UInt8] { withUnsafeBytes(of: value.bigEndian) { Array($0) } }
}

extension LogModel {
    /// Compares a log that recovery has just opened, and takes over what it kept.
    package mutating func check(recovered log: Log, events: [LogEvent]) throws {
        if let offset = pendingRestart, log.logStartOffset == offset, log.logEndOffset == offset {
            restart(at: offset)
        }
        pendingRestart = nil
        guard log.logEndOffset >= acknowledgedEnd else {
            throw ModelFailure("acknowledged up to \(acknowledgedEnd), ends at \(log.logEndOffset): \(events)")
        }
        guard log.logEndOffset <= max(end, acknowledgedStart) else {
            throw ModelFailure("written up to \(end), ends at \(log.logEndOffset): \(events)")
        }
        guard isBoundary(log.logEndOffset) else {
            throw ModelFailure("ends inside a batch, at \(log.logEndOffset)")
        }
        guard log.logStartOffset >= acknowledgedStart, log.logStartOffset <= highestStart else {
            throw ModelFailure(
                "starts at \(log.logStartOffset), not between \(acknowledgedStart) and \(highestStart): \(events)")
        }
        guard log.syncedOffset == log.logEndOffset, log.writtenOffset == log.logEndOffset else {
            throw ModelFailure("recovery leaves something unsynced")
        }
        for event in events {
            if case .damaged = event { throw ModelFailure("taken for damage: \(event)") }
        }
        truncate(to: log.logEndOffset)
        acknowledgedEnd = log.logEndOffset
        try check(contentsOf: log)
    }

    /// Whether a batch ends in front of the offset, or the log may begin there.
    private func isBoundary(_ offset: Int64) -> Bool {
        guard let next = index(from: offset) else { return offset == end }
        return next == 0 ? offset <= entries[0].offsets.lowerBound : entries[next - 1].offsets.upperBound + 1 == offset
    }

    func check(contentsOf log: Log) throws {
        try check(epochsOf: log)
        try check(producersOf: log)
    }

    private func check(epochsOf log: Log) throws {
        for entry in entries where entry.offsets.lowerBound >= highestStart {
            guard log.leaderEpoch(at: entry.offsets.lowerBound) == entry.leaderEpoch else {
                throw ModelFailure("leader epoch at \(entry.offsets.lowerBound) is not \(entry.leaderEpoch)")
            }
        }
    }

    /// Producers must be known as they were, though the log's start may have passed all that they wrote.
    private func check(producersOf log: Log) throws {
        let known = Set(entries.compactMap(\.producer?.id))
        for producer in log.activeProducers where !known.contains(producer.id) {
            throw ModelFailure("\(producer) has written nothing")
        }
        for id in known {
            guard let last = recentBatches(of: id).last else { continue }
            let known = log.activeProducers.first { $0.id == id }
            guard known?.epoch == last.producer?.epoch, known?.lastSequence == last.lastSequence else {
                throw ModelFailure(
                    "producer \(id) wrote \(last.lastSequence ?? -1) last, known is \(String(describing: known))")
            }
        }
    }

    /// Compares the bytes that a read from `offset` gave.
    ///
    /// - Returns: the offset behind them.
    func check(_ bytes: [UInt8], from offset: Int64, maximumBytes: Int, upTo: Int64) throws -> Int64 {
        guard var index = index(from: offset) else {
            throw ModelFailure("a read at \(offset), where nothing was written")
        }
        var position = 0
        while position < bytes.count {
            guard index < entries.count else { throw ModelFailure("more bytes than were written") }
            let entry = entries[index]
            guard bytes[position...].starts(with: entry.bytes) else {
                throw ModelFailure("wrong bytes in the batch at \(entry.offsets.lowerBound)")
            }
            guard entry.offsets.upperBound < upTo else { throw ModelFailure("bytes past the bound \(upTo)") }
            guard position == 0 || position + entry.bytes.count <= maximumBytes else {
                throw ModelFailure("more than \(maximumBytes) bytes")
            }
            position += entry.bytes.count
            index += 1
        }
        return entries[index - 1].offsets.upperBound + 1
    }
}
