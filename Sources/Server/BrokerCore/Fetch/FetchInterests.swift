import MartletCollections
import MartletPartitions

/// The partitions of a fetch context, by key. They keep the order in which they were added, until one is removed.
///
/// Most fetches name only a few partitions. Comparing with each of them costs less than hashing a key.
struct FetchInterests {
    private(set) var all: [FetchInterest] = []
    /// Empty until there are more than `linearSearchLimit` partitions.
    private var byKey: [FetchKey: FetchInterest] = [:]
    /// Withdrawn interests, which the next request without a session reuses.
    private var spare: [FetchInterest] = []

    private static let linearSearchLimit = 8

    subscript(key: FetchKey) -> FetchInterest? {
        byKey.isEmpty ? all.first { $0.target.key == key } : byKey[key]
    }

    /// Adds a partition, whose key must not be present yet.
    mutating func append(_ target: FetchTarget, in context: FetchContext) -> FetchInterest {
        let interest: FetchInterest
        if context.isSession || spare.isEmpty {
            interest = FetchInterest(target, context: context)
        } else {
            interest = spare.removeLast()
            interest.reuse(for: target)
        }
        interest.position = all.count
        all.append(interest)
        if !byKey.isEmpty {
            byKey[interest.target.key] = interest
        } else if all.count > FetchInterests.linearSearchLimit {
            for interest in all { byKey[interest.target.key] = interest }
        }
        return interest
    }

    /// Removes a partition. The last one moves to its index.
    mutating func remove(_ key: FetchKey) -> FetchInterest? {
        guard let interest = self[key] else { return nil }
        move(interest, to: all.count - 1)
        byKey[key] = nil
        return all.removeLast()
    }

    /// Makes the partitions those of a request, in its order. If it names one twice, the later row counts.
    mutating func replace(with targets: [FetchTarget], in context: FetchContext) {
        // librdkafka names its partitions in one order, but begins each request at another. So few have to be looked up.
        if let key = targets.first?.key, let first = self[key] { rotate(toBeginAt: first.position) }
        var count = 0
        for index in targets.indices {
            let known = find(targets[index].key, expectedAt: count)
            let interest = known ?? append(targets[index], in: context)
            interest.request(targets[index].wanted)
            let isRepeated = interest.position < count
            if isRepeated { continue }
            move(interest, to: count)
            count += 1
        }
        let unnamed = Array(all[count...])
        for interest in unnamed {
            _ = remove(interest.target.key)
            interest.withdraw()
        }
    }

    /// Looks a partition up, without hashing its key if it is at the expected index.
    private func find(_ key: FetchKey, expectedAt position: Int) -> FetchInterest? {
        if position < all.count, all[position].target.key == key { return all[position] }
        return self[key]
    }

    private mutating func rotate(toBeginAt position: Int) {
        guard position > 0 else { return }
        let skipped = Array(all[..<position])
        all.removeFirst(position)
        all += skipped
        for index in all.indices { all[index].position = index }
    }

    /// Lets a partition change places with the one at `position`.
    private mutating func move(_ interest: FetchInterest, to position: Int) {
        guard interest.position != position else { return }
        all[position].position = interest.position
        all.swapAt(position, interest.position)
        interest.position = position
    }

    /// Withdraws all partitions.
    mutating func removeAll() {
        guard all.count <= SpareFetchMemory.maximumPartitions else {
            for interest in all { interest.withdraw() }
            self = FetchInterests()
            return
        }
        while let interest = all.popLast() {
            interest.withdraw()
            spare.append(interest)
        }
        if !byKey.isEmpty { byKey.removeAll(keepingCapacity: true) }
    }
}
