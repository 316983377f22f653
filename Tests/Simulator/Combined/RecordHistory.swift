import MartletBytes
import MartletModelSupport

/// Every record that the writers have sent, what became of it, and what was deleted on purpose.
struct RecordHistory: Sendable {
    enum Outcome {
        /// Not decided yet, or the writer was not told.
        case unknown
        case committed
        case aborted
    }

    struct Record {
        let partition: TopicPartition
        let key: String
        let isTombstone: Bool
        let isTransactional: Bool
        /// An index into `outcomes`. A record outside of a transaction has one of its own.
        let transaction: Int
        /// nil until it is acknowledged or read.
        var offset: Int64?
    }

    /// What may have removed the oldest records of a partition.
    struct Deletions {
        var acknowledgedStart: Int64 = 0
        /// The highest start that anybody has asked for; the largest offset once retention is on.
        var allowedStart: Int64 = 0
    }

    private(set) var records: [Record] = []
    var outcomes: [Outcome] = []
    var deletions: [TopicPartition: Deletions] = [:]
    /// While this is set, writers end their transactions and begin no others.
    var isPaused = true
    /// While this is set, writers begin few transactions.
    var isQuiet = false
    var busyWriters = 0
    /// Set when acknowledged records are lost on purpose.
    var allowsMovedRecords = false
    var failure: ModelFailure?

    mutating func beginTransaction() -> Int {
        outcomes.append(.unknown)
        return outcomes.count - 1
    }

    /// - Returns: the record's number, which goes into its header.
    mutating func add(_ record: Record) -> Int {
        records.append(record)
        return records.count - 1
    }

    mutating func place(_ number: Int, at offset: Int64) {
        if let known = records[number].offset, known != offset, !allowsMovedRecords {
            failure = failure ?? ModelFailure("contents: \(describe(number)) is at offset \(offset) as well")
        }
        records[number].offset = offset
    }

    func describe(_ number: Int) -> String {
        let record = records[number]
        let offset = record.offset.map { "\($0)" } ?? "?"
        return
            "\(record.isTombstone ? "the tombstone" : "record") \(number) (\(record.key)) at \(record.partition):\(offset)"
    }
}

// MARK: - Checks

extension RecordHistory {
    /// Nothing is read that was aborted, that nobody wrote there, or that is elsewhere too. What is read is committed from now on.
    mutating func take(_ read: CommittedRead, of partition: TopicPartition, from place: String) throws {
        for (offset, number) in read.records {
            guard records.indices.contains(number), records[number].partition == partition else {
                throw ModelFailure("contents: \(place) has record \(number), which nobody wrote there, at \(offset)")
            }
            self.place(number, at: offset)
            guard outcomes[records[number].transaction] != .aborted else {
                throw ModelFailure("contents: \(place) serves \(describe(number)), which was aborted")
            }
            outcomes[records[number].transaction] = .committed
        }
        if let failure { throw failure }
    }

    /// Every committed record from `start` on is read, unless compaction may have found a newer one with its key.
    func checkNothingIsLost(
        _ read: CommittedRead, of partition: TopicPartition, from start: Int64, isCompacted: Bool, in place: String
    ) throws {
        let seen = Set(read.records.map(\.number))
        for number in lasting(of: partition, from: start, isCompacted: isCompacted) where !seen.contains(number) {
            throw ModelFailure("contents: \(place) has lost \(describe(number))")
        }
    }

    /// A read that may have ended early has no deleted record, and has skipped none.
    func checkPrefix(_ read: CommittedRead, of partition: TopicPartition, isCompacted: Bool, in place: String) throws {
        guard let first = read.records.first, let last = read.records.last else { return }
        guard first.offset >= deletions[partition]?.acknowledgedStart ?? 0 else {
            throw ModelFailure("deletions: \(place) serves \(describe(first.number)), which was deleted")
        }
        let due = lastingOffsets(of: partition, isCompacted: isCompacted).filter { $0 < last.offset }
        if let skipped = Set(due).subtracting(read.records.map(\.offset)).min() {
            throw ModelFailure("contents: \(place) skips offset \(skipped)")
        }
    }

    /// Of the committed records that no replica may have deleted or compacted.
    func lastingOffsets(of partition: TopicPartition, isCompacted: Bool) -> [Int64] {
        lasting(of: partition, from: deletions[partition]?.allowedStart ?? 0, isCompacted: isCompacted).compactMap {
            records[$0].offset
        }
    }

    private func lasting(of partition: TopicPartition, from start: Int64, isCompacted: Bool) -> [Int] {
        var newest: [String: Int64] = [:]
        for record in records where record.partition == partition && outcomes[record.transaction] != .aborted {
            newest[record.key] = max(newest[record.key] ?? -1, record.offset ?? .max)
        }
        return records.indices.filter {
            let record = records[$0]
            guard record.partition == partition, outcomes[record.transaction] == .committed, let offset = record.offset,
                offset >= start
            else { return false }
            return !isCompacted || !record.isTombstone && newest[record.key] == offset
        }
    }

    /// The last record that is read for a key is not older than a committed tombstone, and DeleteRecords has its effect and no other.
    func checkDeletions(_ read: CommittedRead, of partition: TopicPartition, in place: String) throws {
        let known = deletions[partition] ?? Deletions()
        guard (known.acknowledgedStart...known.allowedStart).contains(read.logStartOffset) else {
            throw ModelFailure("deletions: \(place) starts at \(read.logStartOffset), against \(known)")
        }
        var last: [String: (offset: Int64, number: Int)] = [:]
        for found in read.records { last[records[found.number].key] = found }
        for (number, record) in records.enumerated() where record.partition == partition && record.isTombstone {
            guard outcomes[record.transaction] == .committed, let offset = record.offset, let found = last[record.key],
                found.offset < offset, !records[found.number].isTombstone
            else { continue }
            // A compaction between two fetches may have removed both. Only a failure that lasts counts.
            throw NotYet("deletions: \(place) serves \(describe(found.number)), but not \(describe(number))")
        }
    }
}
