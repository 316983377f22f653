import MartletBytes
import MartletModelSupport

/// What a restored site serves of one partition.
struct RestoredPartition: Sendable {
    let read: CommittedRead
    let isCompacted: Bool
}

extension RecordHistory {
    /// Takes the reads of restored partitions, and checks that they show one instant.
    mutating func takeOneInstant(_ contents: [TopicPartition: RestoredPartition]) throws {
        for (partition, content) in contents.sorted(by: { $0.key < $1.key }) {
            try take(content.read, of: partition, from: "the restored \(partition)")
        }
        try checkOneInstant(contents)
    }

    /// Checks that the partitions are as they were at one instant.
    ///
    /// A transaction of which any record is served was committed by then, and so was a single record before one that is
    /// served. All of those have to be there, unless they were deleted or compacted, and their tombstones have to count.
    func checkOneInstant(_ contents: [TopicPartition: RestoredPartition]) throws {
        let served = Set(contents.values.flatMap(\.read.records).map(\.number))
        let included = includedTransactions(served: served, contents)
        for (partition, content) in contents.sorted(by: { $0.key < $1.key }) {
            let numbers = records.indices.filter { number in
                let record = records[number]
                return record.partition == partition && record.offset ?? -1 >= content.read.logStartOffset
            }
            let due = numbers.filter { included.contains(records[$0].transaction) }
            guard content.isCompacted else {
                if let lost = due.first(where: { !served.contains($0) }) {
                    throw ModelFailure("restore: \(describe(lost)) is missing, although its instant is restored")
                }
                continue
            }
            for (_, ofKey) in Dictionary(grouping: due, by: { records[$0].key }).sorted(by: { $0.key < $1.key }) {
                try checkNewest(of: ofKey, in: content.read)
            }
        }
    }

    private func includedTransactions(served: Set<Int>, _ contents: [TopicPartition: RestoredPartition]) -> Set<Int> {
        let single = records.filter { record in
            guard !record.isTransactional, let offset = record.offset else { return false }
            return offset <= contents[record.partition]?.read.records.last?.offset ?? -1
        }
        return Set(served.map { records[$0].transaction } + single.map(\.transaction))
    }

    /// The last record that is served for a key is not older than the newest one that has to be there.
    private func checkNewest(of numbers: [Int], in read: CommittedRead) throws {
        guard let newest = numbers.max(by: { records[$0].offset ?? -1 < records[$1].offset ?? -1 }),
            let offset = records[newest].offset
        else { return }
        let record = records[newest]
        let last = read.records.last { records[$0.number].key == record.key }
        if let last, last.offset >= offset { return }
        if let last, !records[last.number].isTombstone {
            // A compaction between two fetches may have removed both. Only a failure that lasts counts.
            throw NotYet("restore: \(describe(last.number)) is served, but not \(describe(newest))")
        }
        // A tombstone may have been removed with all before it, and then nothing shows that its transaction is included.
        let mayBeDeleted = records.contains { later in
            later.partition == record.partition && later.key == record.key && later.isTombstone
                && outcomes[later.transaction] != .aborted && later.offset ?? .max >= offset
        }
        if !mayBeDeleted {
            throw ModelFailure("restore: \(describe(newest)) is missing, although its instant is restored")
        }
    }
}
