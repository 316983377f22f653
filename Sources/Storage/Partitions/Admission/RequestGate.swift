import MartletBytes
import MartletRuntime

/// Has one shard's produce requests wait before they are appended, while producers have overrun a log directory.
///
/// `WriteAdmission` stops a connection only after its batch. Without the gate:
///
/// 1. A thousand connections each send one request of 1 MB.
/// 2. Each finds the backlog full, and is appended all the same.
/// 3. The next sync has a gigabyte, and the disk seems to hang.
///
/// A connection's shard does not know the directories of other shards' partitions, so any directory closes the gate. One that hangs
/// or fails lets its producers go, and is then no longer overrun.
public final class RequestGate {
    /// Smaller requests never wait. The limit of connections bounds their sum.
    private static let smallestBytes = 4 << 10
    /// So many bytes go on at a time. The partitions' shards can close the gate again before the next ones do.
    private static let releasedBytes = 1 << 20
    private static let releaseInterval = Interval.milliseconds(5)

    private let loop: EventLoop
    private let shard: ShardIndex
    private let directories: [DiskProgress]
    private var queue = ProducerQueue()
    private var resumptions: [ProducerConnection: () -> Void] = [:]

    init(loop: EventLoop, shard: ShardIndex, directories: [DiskProgress]) {
        self.loop = loop
        self.shard = shard
        self.directories = directories
        loop.onEnd { [weak self] in self?.resumptions = [:] }
    }

    /// Whether a request of this size has to wait.
    @inline(__always)
    public func holds(bytes: Int) -> Bool { bytes >= RequestGate.smallestBytes && isClosed }

    private var isClosed: Bool { directories.contains { $0.isOverrun } }

    /// Calls `resume` when the request may try again. A connection has one such request at a time.
    public func wait(session: UInt64, bytes: Int, resume: @escaping () -> Void) {
        if queue.isEmpty { scheduleRelease() }
        let producer = ProducerConnection(shard: shard, session: session)
        _ = queue.add(producer, bytes: bytes)
        resumptions[producer] = resume
    }

    /// The timer runs exactly while requests wait.
    private func scheduleRelease() {
        loop.schedule(after: RequestGate.releaseInterval) { [weak self] in self?.release() }
    }

    private func release() {
        let released = isClosed ? [] : queue.admit(room: RequestGate.releasedBytes)
        if !queue.isEmpty { scheduleRelease() }
        for producer in released { resumptions.removeValue(forKey: producer)?() }
    }
}
