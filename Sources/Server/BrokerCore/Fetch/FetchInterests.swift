import MartletCollections
import MartletPartitions

/// The partitions of a fetch context, by key. They keep the order in which they were added, until one is removed.
///
/// Most fetches name only a few partitions. Comparing with each of them costs less than hashing a key.
struct FetchInterests {
    private(set) var all: [FetchInterest] = []
    /// The index of each key in `all`; empty until there are more than `linearSearchLimit` partitions.
    private var indexByKey: [FetchKey: Int] = [:]
    /// Withdrawn interests, which the next request without a session reuses.
    private var spare: [FetchInterest] = []

    private static let linearSearchLimit = 8

    subscript(key: FetchKey) -> FetchInterest? {
        guard let index = index(of: key) else { return nil }
        return all[index]
    }

    private func index(of key: FetchKey) -> Int? {
        if indexByKey.isEmpty { return all.firstIndex { $0.target.key == key } }
        return indexByKey[key]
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
        all.append(interest)
        if !indexByKey.isEmpty {
            indexByKey[interest.target.key] = all.count - 1
        } else if all.count > FetchInterests.linearSearchLimit {
            for (index, interest) in all.enumerated() { indexByKey[interest.target.key] = index }
        }
        return interest
    }

    /// Removes a partition. The last one moves to its index.
    mutating func remove(_ key: FetchKey) -> FetchInterest? {
        guard let index = index(of: key) else { return nil }
        all.swapAt(index, all.count - 1)
        if !indexByKey.isEmpty {
            indexByKey[all[index].target.key] = index
            indexByKey[key] = nil
        }
        return all.removeLast()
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
        if !indexByKey.isEmpty { indexByKey.removeAll(keepingCapacity: true) }
    }
}
