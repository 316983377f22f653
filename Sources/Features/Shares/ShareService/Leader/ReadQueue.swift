import MartletCollections
import MartletRuntime

/// Spreads the reads of groups with an order or with delays over the ticks of a shard.
///
/// Their records are scattered, so one fetch can take milliseconds. Without the queue the workers would move in a convoy:
///
/// 1. A hundred fetches arrive in one tick, which takes half a second.
/// 2. Each response waits for a write, which begins at the end of that tick. So all are sent together.
/// 3. The workers finish together, and are all idle during the next such tick.
final class ReadQueue {
    /// A tick begins no further read after so many bytes.
    private static let bytesPerTick = 1 << 20

    private let loop: EventLoop
    private var reads: Deque<ShareRead> = []
    private var isScheduled = false

    init(loop: EventLoop) { self.loop = loop }

    func append(_ read: ShareRead) {
        reads.append(read)
        scheduleIfNeeded()
    }

    private func scheduleIfNeeded() {
        guard !isScheduled, !reads.isEmpty else { return }
        isScheduled = true
        loop.perform { [self] in runFirstReads() }
    }

    private func runFirstReads() {
        var bytes = 0
        while bytes < Self.bytesPerTick, let read = reads.popFirst() {
            read.readRemainingPartitions()
            bytes += read.spentBytes
        }
        isScheduled = false
        scheduleIfNeeded()
    }
}
