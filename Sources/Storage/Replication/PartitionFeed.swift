/// One kind of readers of a partition: up to where they may read, and those that wait for more.
public final class PartitionFeed {
    /// The first offset that these readers do not see yet.
    public internal(set) var end: Int64 = 0
    /// Counts the changes that `end` does not show: a download that has ended, another role or leader epoch, and a truncation.
    /// A reader that subscribes after its read sees by it whether it has missed one.
    public private(set) var generation = 0
    public private(set) var subscribers = PartitionSubscribers()

    init() {}

    public func subscribe(_ subscriber: any PartitionSubscriber) { subscribers.add(subscriber) }

    public func unsubscribe(_ subscriber: any PartitionSubscriber) { subscribers.remove(subscriber) }

    func moved(to end: Int64, bytes: Int) {
        self.end = end
        for subscriber in subscribers.members { subscriber.partitionMoved(bytes: bytes) }
    }

    /// Wakes the readers, because one of them waits for records from the bucket.
    public func downloadEnded() {
        generation &+= 1
        moved(to: end, bytes: .max)
    }

    /// Notifies all subscribers that they have to fetch again, and removes them.
    func endAll() {
        generation &+= 1
        let removed = subscribers.members
        subscribers.removeAll()
        for subscriber in removed { subscriber.partitionClosed() }
    }
}
