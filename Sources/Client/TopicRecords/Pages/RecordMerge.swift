import MartletBytes
import MartletKafkaClientCore

/// Chooses the oldest or the newest records of several partitions by time, and keeps the order within each. It says what has to
/// be read, in windows that double, because compaction, transactions and filters leave unknown gaps.
///
/// An old compacted log has gaps of billions of offsets, so a window keeps doubling while it has few records. Such a wide
/// window can reach a dense part of the log. The round is then abandoned, and repeated with narrower windows.
package struct RecordMerge {
    package enum Order: String, CaseIterable { case oldest, newest }

    package struct Entry: Equatable {
        package let partition: TopicPartition
        package let offset: Int64
        let timestamp: Int64
        let size: Int
    }

    private struct Source {
        let partition: TopicPartition
        var unread: Range<Int64>
        /// Read and not chosen yet; the next one is the last.
        var candidates: [Entry] = []
        var window: Int64

        var hasWideWindow: Bool { window > RecordMerge.maximumDenseWindow }
    }

    /// A window of up to so many offsets is read to its end, however many records it has.
    private static let maximumDenseWindow: Int64 = 1 << 20
    private static let maximumWideWindow: Int64 = 1 << 40
    private static let maximumRecordsOfWideWindow = 10_000

    package private(set) var chosen: [Entry] = []
    private let order: Order
    private let limit: Int
    private var bytesLeft: Int
    private var sources: [Source]
    private var found: [TopicPartition: [Entry]] = [:]
    /// The records that were read in this round, including those that a filter has left out.
    private var readCounts: [TopicPartition: Int] = [:]
    private var isRoundAbandoned = false

    /// - Parameter maximumBytes: the record that exceeds it is the last.
    package init(_ ranges: OffsetRanges, _ order: Order, limit: Int, maximumBytes: Int = .max) {
        self.order = order
        self.limit = limit
        bytesLeft = maximumBytes
        let window = min(Int64(limit / max(ranges.count, 1)), Self.maximumDenseWindow - 1) + 1
        sources = ranges.sorted { $0.key < $1.key }.map { Source(partition: $0, unread: $1, window: window) }
    }

    /// What has to be read next; empty when the choice is complete.
    var wanted: OffsetRanges {
        guard !isFull else { return [:] }
        return Dictionary(
            uniqueKeysWithValues: sources.compactMap { source in window(of: source).map { (source.partition, $0) } })
    }

    /// What lies behind the chosen records, without empty ranges.
    package var rest: OffsetRanges {
        let ranges = sources.map { source -> (TopicPartition, Range<Int64>) in
            guard let next = source.candidates.last?.offset else { return (source.partition, source.unread) }
            return (
                source.partition,
                order == .oldest ? next..<source.unread.upperBound : source.unread.lowerBound..<next + 1
            )
        }
        return Dictionary(uniqueKeysWithValues: ranges.filter { !$1.isEmpty })
    }

    /// Counts a record of `wanted`, whether it is added or not.
    ///
    /// - Returns: false if the round is abandoned. The rest of `wanted` is not read then.
    mutating func countRecord(in partition: TopicPartition) -> Bool {
        let count = readCounts[partition, default: 0] + 1
        readCounts[partition] = count
        if count == Self.maximumRecordsOfWideWindow {
            isRoundAbandoned = sources.contains { $0.partition == partition && $0.hasWideWindow }
        }
        return !isRoundAbandoned
    }

    /// Takes a record of `wanted`; those of a partition come by ascending offset. Only as many are kept as could be chosen.
    mutating func add(_ entry: Entry) {
        let count = found[entry.partition]?.count ?? 0
        if order == .oldest, count >= limit { return }
        if count / 2 >= limit { found[entry.partition]?.removeFirst(limit) }
        found[entry.partition, default: []].append(entry)
    }

    /// Chooses as far as it can, after all of `wanted` has been read or the round was abandoned.
    mutating func choose() {
        defer { readCounts = [:] }
        guard !isRoundAbandoned else { return restartRound() }
        for index in sources.indices {
            guard var read = window(of: sources[index]) else { continue }
            let entries = found.removeValue(forKey: sources[index].partition) ?? []
            let unread = sources[index].unread
            if entries.count >= limit, let first = entries.first, let last = entries.last {
                read = first.offset..<last.offset + 1
            }
            sources[index].candidates = order == .oldest ? entries.reversed() : entries
            sources[index].unread =
                order == .oldest ? read.upperBound..<unread.upperBound : unread.lowerBound..<read.lowerBound
            sources[index].window = nextWindow(of: sources[index])
        }
        sources.removeAll { $0.candidates.isEmpty && $0.unread.isEmpty }
        guard sources.allSatisfy({ !$0.candidates.isEmpty }) else { return }
        while !isFull, let index = nextSource, let entry = sources[index].candidates.popLast() {
            chosen.append(entry)
            bytesLeft -= entry.size
            if window(of: sources[index]) != nil { return }
        }
    }

    private mutating func restartRound() {
        isRoundAbandoned = false
        found = [:]
        for index in sources.indices where sources[index].hasWideWindow { sources[index].window /= 4 }
    }

    private func nextWindow(of source: Source) -> Int64 {
        let isSparse = 2 * readCounts[source.partition, default: 0] < Self.maximumRecordsOfWideWindow
        return min(2 * source.window, isSparse ? Self.maximumWideWindow : Self.maximumDenseWindow)
    }

    private var isFull: Bool { chosen.count >= limit || bytesLeft <= 0 }

    private var nextSource: Int? {
        let times = sources.indices.lazy.compactMap { index in
            sources[index].candidates.last.map { ($0.timestamp, index) }
        }
        return (order == .oldest ? times.min(by: <) : times.max(by: <))?.1
    }

    /// nil unless the source has to be read before the next choice.
    private func window(of source: Source) -> Range<Int64>? {
        guard source.candidates.isEmpty, !source.unread.isEmpty else { return nil }
        let start = source.unread.lowerBound
        let end = source.unread.upperBound
        let size = min(source.window, end - start)
        return order == .oldest ? start..<start + size : end - size..<end
    }
}

extension RecordMerge.Entry {
    init(_ record: ConsumedRecord, in partition: TopicPartition) {
        self.init(partition: partition, offset: record.offset, timestamp: record.timestamp, size: record.size)
    }
}
