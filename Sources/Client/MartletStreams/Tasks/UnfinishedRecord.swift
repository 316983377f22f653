import MartletClient

/// Notes that a record is processed, while the windows and timers that it has made due are not.
///
/// Their results may need several commits. Until the last one, the record stays the first of its input, and so the group's offset
/// stays before it. Otherwise a `Barrier` would let the records of other senders overtake the remaining results. The note keeps
/// the record from being processed again, also after a restart.
struct UnfinishedRecord {
    private let key: [UInt8]
    private var value: [UInt8] = []

    /// After the log has lost the record, a new one with its offset has another leader epoch.
    init(_ record: ConsumerRecord) {
        let position = record.position
        key = StoreKey.unfinishedRecord(topic: record.topic)
        value.append(integer: position.offset)
        value.append(integer: position.leaderEpoch.map { Int64($0) + 1 } ?? 0)
        value += (position.topicID ?? "").utf8
    }

    func write(to store: PartitionStore) throws { try store.write(Entry(value: value), to: store.slot(for: key)) }

    /// Removes the note of the record's input, and returns whether it was about this record.
    func remove(from stores: [PartitionStore]) throws -> Bool {
        for store in stores {
            let slot = try store.slot(for: key)
            guard let note = slot.current else { continue }
            try store.write(nil, to: slot)
            return note.value == value
        }
        return false
    }
}
