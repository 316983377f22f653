import MartletBytes
import MartletKafkaClientCore

/// Identifies a record that a consumer has handed out.
struct RecordTicket {
    /// For a record that no `KafkaConsumer` has handed out.
    static let none = RecordTicket(consumer: 0, slot: 0, generation: 0, number: 0)

    let consumer: Int
    let slot: Int32
    let generation: Int32
    var number: Int
}

/// The progress of all partitions of a consumer. Each has a slot, so that marking a record needs no lookup by name.
struct ConsumerProgress {
    typealias Offsets = [CorePartition: Int64]

    /// What a transaction consumes.
    struct Consumption {
        var records: [ConsumerRecord] = []
        var offsets: Offsets = [:]
    }

    private let id = uniqueNumber()
    private var slots: [PartitionProgress?] = []
    private var slotsByPartition: [CorePartition: Int] = [:]
    private var lastGeneration: Int32 = 0

    var all: [PartitionProgress] { slots.compactMap { $0 } }

    var offsetsToCommit: Offsets {
        Offsets(uniqueKeysWithValues: all.map { ($0.partition, $0.offsetToCommit) })
    }

    subscript(partition: CorePartition) -> PartitionProgress? {
        get { slotsByPartition[partition].flatMap { slots[$0] } }
        set { if let slot = slotsByPartition[partition] { slots[slot] = newValue } }
    }

    /// Begins to read a partition at a position. The records that were handed out before no longer count.
    mutating func restart(_ partition: CorePartition, at position: CoreLogPosition) {
        let slot = slotsByPartition[partition] ?? slots.firstIndex { $0 == nil } ?? slots.count
        if slot == slots.count { slots.append(nil) }
        lastGeneration &+= 1
        slotsByPartition[partition] = slot
        slots[slot] = PartitionProgress(of: partition, generation: lastGeneration, position: position)
    }

    mutating func remove(_ partition: CorePartition) {
        if let slot = slotsByPartition.removeValue(forKey: partition) { slots[slot] = nil }
    }

    /// Moves the chunk's partition to its first record, and returns that partition's slot.
    mutating func open(_ chunk: FetchedChunk) -> Int? {
        guard let slot = slotsByPartition[chunk.partition] else { return nil }
        slots[slot]?.move(to: chunk.position(after: 0))
        return slot
    }

    @inline(__always)
    mutating func handOut(_ range: Range<Int>, of chunk: FetchedChunk, slot: Int) -> ConsumerBatch {
        let first = slots[slot]?.handOut(count: range.count, nextPosition: chunk.position(after: range.upperBound))
        let ticket = RecordTicket(
            consumer: id, slot: Int32(slot), generation: first?.generation ?? 0, number: first?.number ?? 0)
        return ConsumerBatch(chunk: chunk, range: range, firstTicket: ticket)
    }

    /// Whether the record is from this consumer's present reading of its partition.
    func isCurrent(_ record: ConsumerRecord) -> Bool {
        let ticket = record.ticket
        return ticket.consumer == id && slots[Int(ticket.slot)]?.generation == ticket.generation
    }

    /// Does nothing for a record that is not current.
    ///
    /// - Parameter precedingCount: how many of the records that were handed out before it are marked too.
    mutating func markProcessed(_ record: ConsumerRecord, precedingCount: Int = 0) {
        guard isCurrent(record) else { return }
        let number = record.ticket.number
        slots[Int(record.ticket.slot)]?.markProcessed(
            max(0, number - precedingCount)..<number + 1, nextOffset: record.nextOffset)
    }

    /// Finds what a transaction with these records commits. It leaves out those that are processed, or no longer this
    /// member's to process.
    ///
    /// - Returns: an error if an earlier record would be skipped.
    func consumption(of records: [ConsumerRecord]) -> Result<Consumption, KafkaError> {
        var after = self
        var consumption = Consumption()
        for record in records {
            guard record.ticket.consumer == id else {
                return .failure(KafkaError(.invalidArgument, "\(record) is not from this consumer"))
            }
            guard after.isPending(record) else { continue }
            after.markProcessed(record)
            consumption.records.append(record)
        }
        var lastSlot: Int32?
        for record in consumption.records {
            guard let progress = after.slots[Int(record.ticket.slot)] else { continue }
            guard record.ticket.number < progress.processedCount else {
                let message =
                    "a transaction cannot consume \(record), since offset \(progress.offsetToCommit) is not processed: "
                    + "consume that record too, or mark it"
                return .failure(KafkaError(.invalidState, message))
            }
            if record.ticket.slot != lastSlot { consumption.offsets[progress.partition] = progress.offsetToCommit }
            lastSlot = record.ticket.slot
        }
        return .success(consumption)
    }

    private func isPending(_ record: ConsumerRecord) -> Bool {
        guard isCurrent(record), let progress = slots[Int(record.ticket.slot)] else { return false }
        return !progress.isLost && !progress.isProcessed(record.ticket.number)
    }
}
