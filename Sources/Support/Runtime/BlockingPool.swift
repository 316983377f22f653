import Synchronization

/// Threads for blocking work: opening, recovering and syncing files, cold reads, name resolution. Threads are started
/// on demand, up to a limit. They end when the pool is released and the accepted jobs are done.
public final class BlockingPool: Sendable {
    /// The pool did not accept the job.
    public struct Refused: Error, Sendable, CustomStringConvertible {
        public let pool: String
        public var description: String { "the queue of the thread pool \(pool) is full" }
    }

    public struct Statistics: Sendable {
        public var threads = 0
        /// Jobs that wait for a thread.
        public var queued = 0
        public var running = 0
        /// Jobs refused since the start because the queue was full.
        public var refused = 0
        public var finished = 0
    }

    /// How the pool's threads compete with the others for a processor. The raw value is added to their nice value.
    public enum Priority: Int32, Sendable {
        case normal = 0
        /// About a tenth of the share of a normal thread.
        case background = 10
    }

    private let workers: PoolWorkers

    /// - Parameters:
    ///   - threads: the most threads that run at once.
    ///   - queueCapacity: the most jobs that wait for a thread.
    /// - Throws: if the kernel has no thread, memory or descriptor left.
    public init(name: String, threads: Int = 4, queueCapacity: Int = 4_096, priority: Priority = .normal)
        throws(SystemError)
    {
        precondition(threads > 0 && queueCapacity > 0, "a pool without threads or queue runs nothing")
        workers = try PoolWorkers(name: name, threads: threads, queueCapacity: queueCapacity, priority: priority)
        Simulation.onThisThread?.add(workers)
    }

    deinit {
        for thread in workers.stop() { thread.detach() }
    }

    public var statistics: Statistics { workers.statistics }

    /// Runs the job on one of the pool's threads. Jobs start in order.
    ///
    /// - Throws: if the queue is full, or the pool has been shut down.
    public func submit(_ job: @escaping @Sendable () -> Void) throws(Refused) { try workers.submit(job) }

    /// Rejects further jobs, and blocks until the accepted ones are done and the threads have ended. Not for use on an
    /// event loop.
    public func shutDown() {
        for thread in workers.stop() { thread.join() }
        Simulation.onThisThread?.wait { workers.isIdle }
    }
}

extension EventLoop {
    /// Runs `job` on the pool and then `completion` with its result on this event loop, in the input phase of a tick. If the
    /// event loop has ended by then, the result is dropped.
    ///
    /// - Throws: if the queue is full, or the pool has been shut down. Neither closure runs then.
    public func runOrRefuse<Result: Sendable>(
        on pool: BlockingPool, job: @escaping @Sendable () -> Result, completion: @escaping (Result) -> Void
    ) throws(BlockingPool.Refused) {
        let result = JobResult<Result>()
        let token = nextJob
        let finished = jobCompletions
        try pool.submit {
            result.put(job())
            finished.post(token)
        }
        nextJob += 1
        waitingJobs[token] = { if let value = result.take() { completion(value) } }
    }
}

/// Passes a result from another thread to the event loop that requested it.
final class JobResult<Value: Sendable>: Sendable {
    private let value = Mutex<Value?>(nil)

    func put(_ result: Value) { value.withLock { $0 = result } }

    func take() -> Value? {
        value.withLock { (held) in
            defer { held = nil }
            return held
        }
    }
}
