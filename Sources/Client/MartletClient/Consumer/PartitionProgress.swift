import MartletCollections
import MartletKafkaClientCore

/// Which records of a partition were handed out, and which of those are processed.
///
/// Records are numbered in the order in which they were handed out. Offsets would not do, since they have gaps, and go back
/// when the log is truncated. Records may be marked in any order, but the offset to commit stops at the first one that is
/// not marked.
struct PartitionProgress {
    /// Processed records behind one that is not.
    private struct Marks {
        var numbers: Range<Int>
        /// The offset after the last of them.
        var nextOffset: Int64
    }

    let partition: CorePartition
    /// Tells this reading of the partition from those before a seek or a rebalance.
    let generation: Int32
    /// The position of the next record to hand out.
    private(set) var position: CoreLogPosition
    /// Where readers have to wait, according to the last fetch. It is nil before the first one.
    var end: Int64?
    /// Whether another member may have the partition already.
    var isLost = false

    private(set) var handedOutCount = 0
    /// The records with a lower number are processed.
    private(set) var processedCount = 0
    private var offsetAfterProcessed: Int64
    /// Sorted, with unmarked records between them.
    private var laterMarks: [Marks] = []
    /// The log was truncated to `offset` when `number` records had been handed out.
    private var truncation: (number: Int, offset: Int64)?

    init(of partition: CorePartition, generation: Int32, position: CoreLogPosition) {
        self.partition = partition
        self.generation = generation
        self.position = position
        offsetAfterProcessed = position.offset
    }

    var hasUnprocessedRecords: Bool { processedCount < handedOutCount }

    /// How many offsets lie between `position` and `end`.
    var lag: Int64? { end.map { $0 > position.offset ? $0 &- position.offset : 0 } }

    /// Where the group has to go on if this member stops now.
    var offsetToCommit: Int64 {
        guard hasUnprocessedRecords else { return position.offset }
        // 1. Offsets 5 to 7 are handed out.
        // 2. The log is truncated to 5, and a new record 5 is handed out.
        // 3. The old three are marked. Committing 8 would skip the new record.
        guard let truncation, processedCount <= truncation.number else { return offsetAfterProcessed }
        return min(offsetAfterProcessed, truncation.offset)
    }

    /// The next record has this position. Markers of transactions, compaction or a truncation lie in between.
    mutating func move(to next: CoreLogPosition) {
        let offset = next.offset
        if offset < position.offset {
            let earlier = truncation.flatMap { processedCount <= $0.number ? $0.offset : nil }
            truncation = (number: handedOutCount, offset: min(offset, earlier ?? .max))
        }
        position = next
        if !hasUnprocessedRecords { offsetAfterProcessed = offset }
    }

    /// Returns what identifies the first record.
    @inline(__always)
    mutating func handOut(count: Int, nextPosition: CoreLogPosition) -> (generation: Int32, number: Int) {
        position = nextPosition
        handedOutCount += count
        return (generation: generation, number: handedOutCount - count)
    }

    func isProcessed(_ number: Int) -> Bool {
        let index = laterMarks.partitionPoint { $0.numbers.upperBound > number }
        return number < processedCount || index < laterMarks.count && laterMarks[index].numbers.contains(number)
    }

    /// - Parameter nextOffset: the offset after the last of the records.
    mutating func markProcessed(_ numbers: Range<Int>, nextOffset: Int64) {
        guard numbers.upperBound > processedCount else { return }
        var marks = Marks(numbers: numbers, nextOffset: nextOffset)
        let first = laterMarks.partitionPoint { $0.numbers.upperBound >= numbers.lowerBound }
        let end = laterMarks.partitionPoint { $0.numbers.lowerBound > numbers.upperBound }
        for touching in laterMarks[first..<end] {
            if touching.numbers.upperBound > marks.numbers.upperBound { marks.nextOffset = touching.nextOffset }
            let lowerBound = min(marks.numbers.lowerBound, touching.numbers.lowerBound)
            marks.numbers = lowerBound..<max(marks.numbers.upperBound, touching.numbers.upperBound)
        }
        guard marks.numbers.lowerBound <= processedCount else {
            return laterMarks.replaceSubrange(first..<end, with: [marks])
        }
        if end > 0 { laterMarks.removeFirst(end) }
        processedCount = marks.numbers.upperBound
        offsetAfterProcessed = marks.nextOffset
    }
}
