import MartletBytes
import MartletCoordination
import MartletKafkaMessages
import MartletQuotas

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
            OffsetCommitKey(group: group.text, topic: topic.text, partition: partition)
        }
    }

    private struct Claim: Hashable {
        let key: Key
        let producerID: Int64
    }

    private struct Offset {
        /// Rises with the place in the log.
        let rank: Int
        let value: OffsetCommitValue

        var byteCount: Int { GroupSizes.pendingOffset + value.metadata.utf8.count }
    }

    /// The offsets that all producers have for one key.
    private struct Contest {
        /// Offsets of a lower rank were deleted.
        let firstRank: Int
        /// Offsets of a lower rank will not count, because a later one does.
        var winningRank = 0
        /// The offsets from `firstRank` on; never 0 when stored.
        var count = 0
    }

    private var offsets = RevertibleDictionary<Claim, Offset>()
    private var contests = RevertibleDictionary<Key, Contest>()
    /// The keys under which `offsets` has an offset of each producer.
    private var byProducer: [Int64: Set<Key>] = [:]
    private var nextRank = 0
    private let ledger: GroupLedger

    init(ledger: GroupLedger) { self.ledger = ledger }

    var keys: some Collection<Key> { contests.current.keys }

    func contains(_ key: Key) -> Bool { contests[key] != nil }

    mutating func add(_ value: OffsetCommitValue, for key: Key, of producerID: Int64, in version: StateVersion) {
        var contest = contests[key] ?? Contest(firstRank: nextRank)
        let offset = Offset(rank: nextRank, value: value)
        let replaced = offsets.set(Claim(key: key, producerID: producerID), offset, in: version)
        ledger.add(offset.byteCount - (replaced?.byteCount ?? 0), to: key.group)
        if replaced?.rank ?? -1 < contest.firstRank { contest.count += 1 }
        contests.set(key, contest, in: version)
        byProducer[producerID, default: []].insert(key)
        nextRank += 1
    }

    /// An offset was committed outside of transactions.
    mutating func supersede(_ key: Key, in version: StateVersion) {
        guard var contest = contests[key] else { return }
        contest.winningRank = nextRank
        contests.set(key, contest, in: version)
    }

    mutating func remove(_ key: Key, in version: StateVersion) {
        if contains(key) { contests.set(key, nil, in: version) }
    }

    /// Ends a transaction. Returns the offsets that count from now on.
    mutating func end(by marker: TransactionMarker, in version: StateVersion) -> [(Key, OffsetCommitValue)] {
        var committed: [(Key, OffsetCommitValue)] = []
        for key in byProducer.removeValue(forKey: marker.producer.id) ?? [] {
            guard let offset = offsets.set(Claim(key: key, producerID: marker.producer.id), nil, in: version) else {
                preconditionFailure("the index names only keys with an offset of the producer")
            }
            ledger.add(-offset.byteCount, to: key.group)
            guard var contest = contests[key], offset.rank >= contest.firstRank else { continue }
            if marker.isCommit, offset.rank >= contest.winningRank {
                committed.append((key, offset.value))
                contest.winningRank = offset.rank
            }
            contest.count -= 1
            contests.set(key, contest.count > 0 ? contest : nil, in: version)
        }
        return committed
    }

    mutating func commit(upTo version: StateVersion) {
        offsets.commit(upTo: version)
        contests.commit(upTo: version)
    }

    mutating func revert(to version: StateVersion) {
        contests.revert(to: version) { _, _, _ in }
        var changed: [Claim] = []
        offsets.revert(to: version) { [ledger] claim, undone, restored in
            changed.append(claim)
            ledger.add((restored?.byteCount ?? 0) - (undone?.byteCount ?? 0), to: claim.key.group)
        }
        for claim in changed {
            if offsets[claim] != nil {
                byProducer[claim.producerID, default: []].insert(claim.key)
            } else {
                byProducer[claim.producerID]?.remove(claim.key)
                if byProducer[claim.producerID]?.isEmpty == true { byProducer[claim.producerID] = nil }
            }
        }
    }
}

extension PendingOffsets.Key {
    init(_ key: OffsetCommitKey) { self.init(group: Name(key.group), topic: Name(key.topic), partition: key.partition) }
}
