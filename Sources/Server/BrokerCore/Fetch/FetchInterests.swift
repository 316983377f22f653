import MartletCollections
import Partitions

/// The partitions of a fetch context, by key. They keep the order in which they were added, until one is removed.
///
/// Most fetches name only a few partitions. Comparing with each of them costs less than hashing a key.
struct FetchInterests {
    private(set) var all: [FetchInterest] = []
    /// The index of each key in `all`; empty until there are more than `few` partitions.
    private var places: [FetchKey: Int] = [:]
    private var spare: [FetchInterest] = []

    private static let few = 8
    /// Memory for so many partitions is kept from one request to the next.
    static let reusable = 256

    subscript(key: FetchKey) -> FetchInterest? { place(of: key).map { all[$0] } }

    private func place(of key: FetchKey) -> Int? {
        places.isEmpty ? all.firstIndex { $0.target.key == key } : places[key]
    }

    /// - Parameter interest: its key must not be present yet.
    mutating func append(_ interest: FetchInterest) {
        all.append(interest)
        if !places.isEmpty {
            places[interest.target.key] = all.count - 1
        } else if all.count > FetchInterests.few {
            for (place, interest) in all.enumerated() { places[interest.target.key] = place }
        }
    }

    /// Removes a partition. The last one takes its place.
    mutating func remove(_ key: FetchKey) -> FetchInterest? {
        guard let place = place(of: key) else { return nil }
        all.swapAt(place, all.count - 1)
        if !places.isEmpty {
            places[all[place].target.key] = place
            places[key] = nil
        }
        return all.removeLast()
    }

    /// Returns a withdrawn partition that `removeAll` has kept.
    mutating func takeSpare() -> FetchInterest? { spare.popLast() }

    /// Withdraws all partitions.
    mutating func removeAll() {
        guard all.count <= FetchInterests.reusable else {
            for interest in all { interest.withdraw() }
            self = FetchInterests()
            return
        }
        while let interest = all.popLast() {
            interest.withdraw()
            spare.append(interest)
        }
        if !places.isEmpty { places.removeAll(keepingCapacity: true) }
    }
}
