import MartletBytes

/// The connection of a producer, on any shard.
struct ProducerConnection: Hashable, Comparable {
    let shard: ShardIndex
    let session: UInt64

    static func < (left: Self, right: Self) -> Bool {
        (left.shard.rawValue, left.session) < (right.shard.rawValue, right.session)
    }
}

/// The producers that wait for room in a `DiskBacklog`.
///
/// Each gets the same share of bytes (self-clocked fair queueing). So a producer of few records does not wait behind all those
/// that cause the overload.
struct ProducerQueue {
    private struct Waiter {
        /// The value of `clock` when it began to wait.
        let arrival: Int
        /// What it has added to the full backlog. Its next request is taken to be as large.
        var bytes = 0

        var due: Int { arrival + bytes }
    }

    /// Producers get this fraction of the disk even while followers keep the backlog full.
    private static let smallestShare = 8

    private var waiters: [ProducerConnection: Waiter] = [:]
    /// The `due` of the last producer that went on.
    private var clock = 0
    /// The bytes that producers may add although there is no room.
    private var credit = 0
    /// The bytes of all that wait.
    private(set) var bytes = 0

    var isEmpty: Bool { waiters.isEmpty }

    /// - Returns: whether the producer did not wait already.
    mutating func add(_ producer: ProducerConnection, bytes: Int) -> Bool {
        let isNew = waiters[producer] == nil
        waiters[producer, default: Waiter(arrival: clock)].bytes += bytes
        self.bytes += bytes
        return isNew
    }

    /// Called when bytes have become durable.
    mutating func stored(_ bytes: Int) {
        if !isEmpty { credit += bytes / ProducerQueue.smallestShare }
    }

    /// Removes and returns the producers that may go on.
    ///
    /// - Parameter room: how far the backlog is below its limit.
    mutating func admit(room: Int) -> [ProducerConnection] {
        guard room > 0 || credit > 0 else { return [] }
        var room = room
        var admitted: [ProducerConnection] = []
        for (producer, waiter) in waiters.sorted(by: { ($0.value.due, $0.key) < ($1.value.due, $1.key) }) {
            guard room > 0 || credit > 0 else { break }
            credit = room > 0 ? max(credit - waiter.bytes, 0) : credit - waiter.bytes
            room -= waiter.bytes
            clock = max(clock, waiter.due)
            waiters[producer] = nil
            bytes -= waiter.bytes
            admitted.append(producer)
        }
        if isEmpty { credit = min(credit, 0) }
        return admitted
    }
}
