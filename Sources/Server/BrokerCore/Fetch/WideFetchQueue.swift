import MartletCollections
import MartletRuntime

/// The fetch requests of a shard that name very many partitions, and wait in their connections for their turn.
///
/// A tick parses and reads one of them. The next also waits until the other shards have read their part. Otherwise:
///
/// 1. Two hundred consumers each send a request with 1,000 partitions.
/// 2. Their shard begins one in each tick, faster than the other shards finish them.
/// 3. The batches of producers wait behind all these reads, in the same mailboxes.
final class WideFetchQueue {
    /// Another shard may wait for a disk, which must not hold up the readers of other partitions.
    private static let longestWaitForShards = Interval.milliseconds(20)
    /// About the size of a partition's row in a request.
    private static let requestBytesPerPartition = 32

    /// A request of this size is wide.
    let requestBytes: Int
    private let loop: EventLoop
    private let partitionsInTick: Int
    private var waiting = Deque<() -> Void>()
    private var hasServedInTick = false
    /// The newest read that other shards still work on, and until when it holds up the queue.
    private var awaited: (fetch: ObjectIdentifier, until: MonotonicTime)?
    private var hasTimer = false

    init(loop: EventLoop, partitionsInTick: Int) {
        self.loop = loop
        self.partitionsInTick = partitionsInTick
        requestBytes = max(8 << 10, partitionsInTick * Self.requestBytesPerPartition)
        loop.onEnd { [weak self] in self?.waiting.removeAll() }
    }

    private var isAwaitingShards: Bool { awaited.map { loop.now < $0.until } ?? false }

    /// Whether the wide request of this session may be served now. If not, it is served again when it is its turn.
    func admit(_ session: ClientSession) -> Bool {
        guard session.fetchPace.hasTurn || (waiting.isEmpty && !hasServedInTick && !isAwaitingShards) else {
            let resume = session.postpone()
            waiting.append {
                session.fetchPace.hasTurn = true
                resume()
            }
            return false
        }
        session.fetchPace.hasTurn = false
        hasServedInTick = true
        return true
    }

    /// Called when an admitted fetch has asked other shards for so many partitions.
    func readBegan(by fetch: FetchOperation, partitionsElsewhere: Int) {
        guard partitionsElsewhere >= partitionsInTick else { return }
        awaited = (ObjectIdentifier(fetch), loop.now + Self.longestWaitForShards)
    }

    func readEnded(by fetch: FetchOperation) {
        if awaited?.fetch == ObjectIdentifier(fetch) { awaited = nil }
    }

    /// Has the next request served in the next tick, if it is its turn.
    func finishTick() {
        hasServedInTick = false
        guard !waiting.isEmpty else { return }
        if let awaited, isAwaitingShards { return requestTick(at: awaited.until) }
        waiting.popFirst()?()
        // That connection may have closed.
        loop.requestTick()
    }

    private func requestTick(at moment: MonotonicTime) {
        guard !hasTimer else { return }
        hasTimer = true
        loop.schedule(at: moment) { [self] in hasTimer = false }
    }
}
