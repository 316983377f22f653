import Bytes
import Coordination
import KafkaProtocolMore

/// The offsets of open transactions, until their markers (KIP-98). Changes can be reverted until they are committed.
///
/// Of two offsets for a partition the later one in the log counts, whichever transaction ends first, because
/// compaction keeps that one.
struct PendingOffsets {
    struct Key: Hashable {
        let group: Name
        let topic: Name
        let partition: Int32

        var stored: OffsetCommitKey {
            var key = OffsetCommitKey()
            (key.group, key.topic, key.partition) = (group.text, topic.text, partition)
            return key
        }
    }

    private struct Offset {
        let producerID: Int64
        /// nil once a later offset counts.
        var value: OffsetCommitValue?
    }

    /// In the order of the log, at most one of each producer. No list is empty.
    private var offsets = RevertibleDictionary<Key, [Offset]>()
    /// The keys under which `offsets` has an offset of each producer.
    private var byProducer: [Int64: Set<Key>] = [:]

    var keys: some Collection<Key> { offsets.current.keys }

    func contains(_ key: Key) -> Bool { offsets[key] != nil }

    mutating func add(_ value: OffsetCommitValue, for key: Key, of producerID: Int64, in version: StateVersion) {
        let others = offsets[key]?.filter { $0.producerID != producerID } ?? []
        set(key, others + [Offset(producerID: producerID, value: value)], in: version)
    }

    /// An offset was committed outside of transactions.
    mutating func supersede(_ key: Key, in version: StateVersion) {
        if let earlier = offsets[key] { set(key, earlier.map { Offset(producerID: $0.producerID) }, in: version) }
    }

    mutating func remove(_ key: Key, in version: StateVersion) { if contains(key) { set(key, [], in: version) } }

    /// Ends a transaction. Returns the offsets that count from now on.
    mutating func end(by marker: TransactionMarker, in version: StateVersion) -> [(Key, OffsetCommitValue)] {
        var committed: [(Key, OffsetCommitValue)] = []
        for key in byProducer.removeValue(forKey: marker.producer.id) ?? [] {
            guard var list = offsets[key], let place = list.firstIndex(where: { $0.producerID == marker.producer.id })
            else { preconditionFailure("the index names only keys with an offset of the producer") }
            if let value = list.remove(at: place).value, marker.isCommit {
                committed.append((key, value))
                for earlier in 0..<place { list[earlier].value = nil }
            }
            set(key, list, in: version)
        }
        return committed
    }

    mutating func commit(upTo version: StateVersion) { offsets.commit(upTo: version) }

    mutating func revert(to version: StateVersion) {
        var changes: [(Key, undone: [Offset]?, restored: [Offset]?)] = []
        offsets.revert(to: version) { changes.append(($0, $1, $2)) }
        for (key, undone, restored) in changes { index(key, from: undone, to: restored) }
    }

    private mutating func set(_ key: Key, _ list: [Offset], in version: StateVersion) {
        index(key, from: offsets.set(key, list.isEmpty ? nil : list, in: version), to: list)
    }

    private mutating func index(_ key: Key, from old: [Offset]?, to new: [Offset]?) {
        for offset in old ?? [] {
            byProducer[offset.producerID]?.remove(key)
            if byProducer[offset.producerID]?.isEmpty == true { byProducer[offset.producerID] = nil }
        }
        for offset in new ?? [] { byProducer[offset.producerID, default: []].insert(key) }
    }
}

extension PendingOffsets.Key {
    init(_ key: OffsetCommitKey) { self.init(group: Name(key.group), topic: Name(key.topic), partition: key.partition) }
}
