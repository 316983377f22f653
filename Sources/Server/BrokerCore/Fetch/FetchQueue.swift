import MartletCollections

/// The fetches of a shard that have to read, and how many of them a tick has time for.
///
/// Once a tick has read enough for consumers, further ones wait for the next. So a produce request, which needs two
/// ticks, waits for a few fetches and not for those of all consumers. Followers neither wait nor use up that time.
struct FetchQueue {
    /// So many bytes of records count as much as a partition.
    private static let bytesOfPartition = 8 << 10

    private let partitionsInTick: Int
    private var partitionsLeft: Int
    /// The waiting fetches; those of followers come first.
    private var fetches = Deque<any ParkedFetch>()

    init(partitionsInTick: Int) {
        self.partitionsInTick = partitionsInTick
        partitionsLeft = partitionsInTick
    }

    var isEmpty: Bool { fetches.isEmpty }

    /// Whether a consumer's fetch that has just arrived may read at once.
    var hasTime: Bool { partitionsLeft > 0 && isEmpty }

    mutating func add(_ fetch: any ParkedFetch) {
        if fetch.isOfFollower { fetches.prepend(fetch) } else { fetches.append(fetch) }
    }

    /// The next fetch that this tick has time for.
    mutating func next() -> (any ParkedFetch)? {
        guard !isEmpty else { return nil }
        guard partitionsLeft > 0 || fetches[0].isOfFollower else { return nil }
        return fetches.popFirst()
    }

    /// Subtracts a consumer's read from what this tick has time for.
    mutating func countRead(by fetch: some ParkedFetch, partitions: Int, bytes: Int) {
        if !fetch.isOfFollower { partitionsLeft -= partitions + bytes / FetchQueue.bytesOfPartition }
    }

    mutating func endTick() { partitionsLeft = partitionsInTick }
}
