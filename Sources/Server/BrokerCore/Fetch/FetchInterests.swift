import MartletCollections
import Partitions

/// The partitions of a fetch context, by key. They keep the order in which they were added, until one is removed.
///
/// Most fetches name only a few partitions. Comparing with each of them costs less than hashing a key.
struct FetchInterests {
    private(set) var all: [FetchInterest] = []
    /// The index of each key in `all`; empty until there are more than `few` partitions.
    private var places: [FetchKey: Int] = [:]
    /// Withdrawn ones, for the next request without a session.
    private var spare: [FetchInterest] = []

    private static let few = 8
    /// Memory for so many partitions is kept from one request to the next.
    static let reusable = 256

    subscript(key: FetchKey) -> FetchInterest? { place(of: key).map { all[$0] } }

    private func place(of key: FetchKey) -> Int? {
        places.isEmpty ? all.firstIndex { $0.target.key == key } : places[key]
    }

    /// - Parameter target: its key must not be present yet.
    mutating func append(_ target: FetchTarget, in context: FetchContext) -> FetchInterest {
        let interest = context.isSession || spare.isEmpty ? FetchInterest(target, context: context) : spare.removeLast()
        if interest.isWithdrawn { interest.reuse(for: target) }
        all.append(interest)
        if !places.isEmpty {
            places[interest.target.key] = all.count - 1
        } else if all.count > FetchInterests.few {
            for (place, interest) in all.enumerated() { places[interest.target.key] = place }
        }
        return interest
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
