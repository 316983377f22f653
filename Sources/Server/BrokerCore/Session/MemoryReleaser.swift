import MartletRuntime

/// Returns the memory that a shard's requests and connections have freed to the kernel.
///
/// Each shard has a heap and buffers of its own. Without this, all of them would stay as large as their largest
/// request.
final class MemoryReleaser {
    /// A request without records, or the response to it, is large from these sizes on.
    static let largeRequestBytes = 256 << 10
    static let largeResponseBytes = 1 << 20

    private let loop: EventLoop
    private let pool: BlockingPool
    private var isMeasuring = false
    private var isTrimming = false

    init(loop: EventLoop, pool: BlockingPool) {
        self.loop = loop
        self.pool = pool
    }

    /// Releases memory every few seconds from now on.
    ///
    /// - Parameter trimsAllHeaps: true for one shard of the process.
    func start(trimsAllHeaps: Bool) {
        loop.repeat(every: FreedMemory.releaseInterval) { [unowned self] in
            releaseOwnMemory()
            if trimsAllHeaps { self.trimAllHeaps() }
        }
    }

    /// Releases what a large request has needed, as soon as its response is sent or the connection closes.
    func release(after connection: Connection) {
        connection.whenOutputIsSent = { [unowned self] in releaseIfGrown() }
    }

    /// Releases memory if the process has grown. Large requests that only reuse memory, as a big cluster's do all the
    /// time, must not cost other clients their buffers.
    private func releaseIfGrown() {
        guard !isMeasuring else { return }
        isMeasuring = true
        loop.run(on: pool, job: { FreedMemory.hasGrown(by: FreedMemory.slack) }) { [self] hasGrown in
            isMeasuring = false
            guard hasGrown else { return }
            loop.releaseInputBuffers()
            releaseOwnMemory()
            trimAllHeaps()
        }
    }

    private func releaseOwnMemory() {
        loop.releaseOutputBuffers()
        FreedMemory.releaseEndOfOwnHeap(above: FreedMemory.slack)
    }

    private func trimAllHeaps() {
        guard !isTrimming else { return }
        isTrimming = true
        loop.run(on: pool, job: { FreedMemory.release(above: FreedMemory.slack) }) {
            self.isTrimming = false
        }
    }
}
