/// An object that is notified when a partition has more to read, or was closed. All calls come on the partition's
/// shard.
public protocol PartitionSubscriber: AnyObject {
    /// The subscriber's index in the one list that holds it. Only that list changes it.
    var subscriberIndex: Int { get set }
    /// There are `bytes` more to read, `Int.max` if their number is not known, or (with 0) the log start moved.
    func partitionMoved(bytes: Int)
    /// The partition was closed or truncated, or its replica here has another role. No further call comes.
    func partitionClosed()
}

/// Subscribers in no particular order. Adding and removing take constant time.
public struct PartitionSubscribers {
    /// The current subscribers. One that is called may remove itself during the call.
    public private(set) var members: [any PartitionSubscriber] = []

    public init() {}

    /// - Parameter subscriber: must not be in any list.
    public mutating func add(_ subscriber: any PartitionSubscriber) {
        subscriber.subscriberIndex = members.count
        members.append(subscriber)
    }

    /// Does nothing if the subscriber is not in this list.
    public mutating func remove(_ subscriber: any PartitionSubscriber) {
        let index = subscriber.subscriberIndex
        guard members.indices.contains(index), members[index] === subscriber, let last = members.popLast() else {
            return
        }
        guard last !== subscriber else { return }
        members[index] = last
        last.subscriberIndex = index
    }

    public mutating func removeAll() { members.removeAll() }
}
