import FoundationEssentials
import MartletClient

/// Sorts the records of a repartition topic's partition by their `SenderStamp`s.
///
/// One sender can be ahead of another by a whole backlog, so the records wait in a store, which spills to the disk. The group's
/// offset stays before the records that wait. So a committed offset means what it means for any input: all results of the
/// records before it are written. A task that starts reads some records again, and skips those that the store has had.
final class ReorderBuffer {
    /// Where the group has to go on; nil if no record waits.
    private(set) var heldPosition: LogPosition?
    /// The position after the last record that was added or skipped; nil if no record waits.
    private(set) var nextPosition: LogPosition?

    private let partition: TopicPartition
    private let store: PartitionStore

    init(of partition: TopicPartition, store: PartitionStore) {
        self.partition = partition
        self.store = store
    }

    /// No record that waits has a later sender's time.
    var latestTime: Int64 { store.streamTime }

    /// The sender's time of the first record; nil if none waits.
    func firstTime() throws -> Int64? { try store.earliestDueTime() }

    /// Notes that a record is read. Returns false if the store has had it, before a restart or an aborted transaction.
    ///
    /// After the log has lost records, the new ones with their offsets have a later leader epoch.
    func noteReading(of record: ConsumerRecord) throws -> Bool {
        let position = record.position
        heldPosition = heldPosition ?? position
        nextPosition = record.nextPosition
        let topicID = Array((position.topicID ?? "").utf8)
        let epoch = position.leaderEpoch.map { Int64($0) + 1 } ?? 0
        let slot = try store.slot(for: StoreKey.lastRead)
        if let last = slot.current {
            var reader = StoreReader(last.value)
            let lastOffset = try reader.integer()
            let lastEpoch = try reader.integer()
            if position.offset <= lastOffset, epoch <= lastEpoch, topicID == reader.rest { return false }
        }
        var entry = Entry(integer: position.offset)
        entry.value.append(integer: epoch)
        entry.value += topicID
        try store.write(entry, to: slot)
        return true
    }

    /// - Parameter isInFuture: whether the record's timestamp is.
    func add(_ record: ConsumerRecord, isInFuture: Bool) throws {
        var headers = record.headers
        let stamp = try SenderStamp(takingFrom: &headers)
        // A record of an earlier version has no stamp, and no record behind it may overtake it. So the watermark is the highest
        // time of such records, and nothing is sorted before that.
        if stamp == nil, !isInFuture { store.advanceStreamTime(to: record.timestampMs) }
        let time = max(stamp?.senderTime ?? 0, store.watermark)
        var bytes =
            (stamp ?? SenderStamp(senderTime: 0, partition: 0, eventTime: record.timestampMs, emissionTime: 0)).bytes
        bytes.append(integer: record.offset)
        bytes.append(field: record.key)
        bytes.append(field: record.value)
        for header in headers {
            bytes.append(field: Array(header.key.utf8))
            bytes.append(field: header.value)
        }
        let key = StoreKey.waitingRecord(sender: stamp?.partition ?? 0, offset: record.offset)
        try store.write(Entry(value: bytes, dueTime: time), to: store.slot(for: key))
        store.raiseStreamTime(to: time)
    }

    /// Removes the first record. Those with the same sender's time come by their senders' partitions, and then by offsets.
    func takeFirst() throws -> (record: ConsumerRecord, stamp: SenderStamp)? {
        guard let slot = try store.takeSlot(dueBy: .max), let entry = slot.current else { return nil }
        try store.write(nil, to: slot)
        var reader = StoreReader(entry.value)
        let stamp = try SenderStamp(from: &reader)
        let offset = try reader.integer()
        let key = try reader.field()
        let value = try reader.field()
        var headers: [Header] = []
        while !reader.isAtEnd {
            let name = String(decoding: try reader.field() ?? [], as: UTF8.self)
            headers.append(Header(name, try reader.field()))
        }
        let record = ConsumerRecord(
            topic: partition.topic, partition: partition.partition, offset: offset, key: key, value: value,
            headers: headers, timestamp: Date(milliseconds: stamp.eventTime))
        return (record: record, stamp: stamp)
    }

    /// - Parameter position: all records before it have been taken. It is nil if none was read.
    func release(upTo position: LogPosition?) throws {
        guard try firstTime() != nil else { return forgetPositions() }
        heldPosition = position ?? heldPosition
    }

    /// For when no record waits, or the input is read again from its committed position.
    func forgetPositions() {
        heldPosition = nil
        nextPosition = nil
    }
}
