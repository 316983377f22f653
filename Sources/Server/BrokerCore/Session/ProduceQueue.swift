import MartletPartitions
import MartletReplication
import MartletRuntime

/// The outstanding produce requests of one connection, oldest first.
///
/// Their objects lie in a ring and are used again, so that a connection that produces steadily allocates nothing for
/// its requests.
struct ProduceQueue {
    private var ring: [PendingProduce] = []
    /// The index of the oldest request in the ring.
    private var first = 0
    private(set) var count = 0
    /// The timer that ends requests whose time is up.
    var timer: DeadlineToken?
    /// A ring with more objects is not kept once all requests are completed, to save memory.
    private static let maximumSpares = 8

    var isEmpty: Bool { count == 0 }
    var all: [PendingProduce] { (0..<count).map { self[$0] } }
    /// When the oldest request times out.
    var deadline: MonotonicTime? { isEmpty ? nil : self[0].deadline }

    /// The request that so many others precede.
    private subscript(position: Int) -> PendingProduce {
        let index = first + position
        return ring[index < ring.count ? index : index - ring.count]
    }

    /// Returns an object for a new request. The request is not in the queue before `append`.
    @inline(__always)
    mutating func make(_ request: Request, times: RequestTimes, timeout: Interval) -> PendingProduce {
        if count == ring.count {
            // In a full ring, what lies before the oldest request also lies behind the newest.
            ring.insert(PendingProduce(times: times), at: first)
            first += 1
            if first == ring.count { first = 0 }
        }
        let pending = self[count]
        pending.begin(request, times: times, timeout: timeout)
        return pending
    }

    /// Puts the request that was made last into the queue.
    mutating func append() { count += 1 }

    /// Updates a partition whose outcome is awaited. Returns true if its request awaits no other outcome any more.
    @inline(__always)
    func change(_ token: AcknowledgementToken, by body: (inout ProducedPartition) -> Void) -> Bool {
        guard let pending = request(token.request) else { return false }
        return pending.change(Int(token.slot), by: body)
    }

    @inline(__always)
    private func request(_ number: UInt64) -> PendingProduce? {
        guard !isEmpty, number >= self[0].number else { return nil }
        // Numbers rise, so the position is at most the distance between the two numbers. It is less if requests in
        // between are not in the queue.
        var position = Int(min(number - self[0].number, UInt64(count - 1)))
        while self[position].number > number { position -= 1 }
        return self[position].number == number ? self[position] : nil
    }

    /// Removes and returns the oldest request, if the outcomes of all its partitions are known. It may be used until
    /// the next one is made.
    mutating func takeFinished() -> PendingProduce? {
        guard !isEmpty else { return nil }
        let oldest = self[0]
        guard oldest.unfinished == 0 else { return nil }
        count -= 1
        first = first + 1 == ring.count ? 0 : first + 1
        if count == 0, ring.count > ProduceQueue.maximumSpares { removeAll() }
        return oldest
    }

    /// Times out the requests whose deadline has passed.
    func timeOut(at now: MonotonicTime) {
        for position in 0..<count where self[position].deadline <= now && self[position].unfinished > 0 {
            self[position].timeOut()
        }
    }

    mutating func removeAll() {
        ring = []
        first = 0
        count = 0
    }
}
