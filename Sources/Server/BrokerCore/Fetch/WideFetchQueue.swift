import MartletCollections
import MartletRuntime

/// The fetch requests of a shard that name very many partitions, and wait in their connections for their turn.
///
/// A tick parses and reads one of them. The next also waits until the other shards have read their part. Otherwise:
///
/// 1. Two hundred consumers each send a request with 1,000 partitions.
/// 2. Their shard begins one in each tick, faster than the other shards finish them.
/// 3. The batches of producers wait behind all these reads, in the same mailboxes.
///
/// A *newcomer* is a connection's first such request. Nobody knows yet whether its consumer reads at all, so newcomers get only
/// a quarter of the shard's time. A produce request needs several ticks, and would otherwise wait for one of them in each.
final class WideFetchQueue {
    /// Another shard may wait for a disk, which must not hold up the readers of other partitions.
    private static let longestWaitForShards = Interval.milliseconds(20)
    /// The pause after a newcomer is so many times as long as its read.
    private static let pauseFactor: Int64 = 3
    private static let longestPause = Interval.milliseconds(100)
    /// About the size of a partition's row in a request.
    private static let requestBytesPerPartition = 32

    /// A request of this size is wide.
    let requestBytes: Int
    private let loop: EventLoop
    private let partitionsInTick: Int
    /// Each element has its request served again.
    private var newcomers = Deque<() -> Void>()
    private var regulars = Deque<() -> Void>()
    private var hasServedInTick = false
    /// The newest read that other shards still work on, and until when it holds up the queue.
    private var awaited: (session: ObjectIdentifier, until: MonotonicTime)?
    /// The newcomer that is being read.
    private var newcomer: (session: ObjectIdentifier, since: MonotonicTime)?
    private var pauseEnd = MonotonicTime.distantPast
    private var timer: (token: DeadlineToken, due: MonotonicTime)?

    init(loop: EventLoop, partitionsInTick: Int) {
        self.loop = loop
        self.partitionsInTick = partitionsInTick
        requestBytes = max(8 << 10, partitionsInTick * Self.requestBytesPerPartition)
        loop.onEnd { [weak self] in
            self?.newcomers.removeAll()
            self?.regulars.removeAll()
        }
    }

    /// Whether the wide request of this session may be served now. If not, it is served again when it is its turn.
    func admit(_ session: ClientSession) -> Bool {
        let isNewcomer = !session.fetchPace.hasHadWideTurn
        guard session.fetchPace.hasTurn || isFree(forNewcomer: isNewcomer) else {
            postpone(session, isNewcomer: isNewcomer)
            return false
        }
        session.fetchPace.hasTurn = false
        session.fetchPace.hasHadWideTurn = true
        hasServedInTick = true
        if isNewcomer {
            newcomer = (ObjectIdentifier(session), .current())
            // This holds if the read never ends, or the request is refused.
            pauseEnd = loop.now + Self.longestPause
        }
        return true
    }

    private func isFree(forNewcomer isNewcomer: Bool) -> Bool {
        guard !hasServedInTick, regulars.isEmpty, loop.now >= awaited?.until ?? .distantPast else { return false }
        return !isNewcomer || (newcomers.isEmpty && loop.now >= pauseEnd)
    }

    private func postpone(_ session: ClientSession, isNewcomer: Bool) {
        let resume = session.postpone()
        let giveTurn = {
            session.fetchPace.hasTurn = true
            resume()
        }
        if isNewcomer { newcomers.append(giveTurn) } else { regulars.append(giveTurn) }
    }

    /// Called when an admitted fetch has asked other shards for so many partitions.
    func readBegan(for session: ClientSession, partitionsElsewhere: Int) {
        guard partitionsElsewhere >= partitionsInTick else { return }
        awaited = (ObjectIdentifier(session), loop.now + Self.longestWaitForShards)
    }

    func readEnded(for session: ClientSession) {
        if awaited?.session == ObjectIdentifier(session) { awaited = nil }
        guard let newcomer, newcomer.session == ObjectIdentifier(session) else { return }
        self.newcomer = nil
        let now = MonotonicTime.current()
        let pause = Interval(nanoseconds: (now - newcomer.since).nanoseconds * Self.pauseFactor)
        pauseEnd = now + min(pause, Self.longestPause)
    }

    /// Has the next request served in the next tick, if it is its turn.
    func finishTick() {
        hasServedInTick = false
        guard !newcomers.isEmpty || !regulars.isEmpty else { return }
        if let awaited, loop.now < awaited.until { return requestTick(at: awaited.until) }
        let isNewcomerDue = !newcomers.isEmpty && loop.now >= pauseEnd
        guard let giveTurn = isNewcomerDue ? newcomers.popFirst() : regulars.popFirst() else {
            return requestTick(at: pauseEnd)
        }
        giveTurn()
        // That connection may have closed.
        loop.requestTick()
    }

    private func requestTick(at moment: MonotonicTime) {
        guard moment != timer?.due else { return }
        if let timer { loop.cancel(timer.token) }
        let token = loop.schedule(at: moment) { [self] in timer = nil }
        timer = (token, moment)
    }
}
