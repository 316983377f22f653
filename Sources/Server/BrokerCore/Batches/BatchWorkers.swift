import MartletBytes
import MartletCollections
import MartletMetadata
import MartletQuotas
import MartletRuntime

/// Runs the costly work on the records of one shard on worker threads: `BatchJob`s, and the encoding for the HTTP API.
/// Users take turns, and pay for the time with their request quota.
package final class BatchWorkers {
    /// Clients without a login are distinguished by their client ids.
    package struct User: Hashable {
        private let principal: Principal
        private let clientID: Name?

        package init(_ principal: Principal, clientID: @autoclosure () -> String) {
            self.principal = principal
            self.clientID = principal == .anonymous ? Name(clientID()) : nil
        }
    }

    private final class Entry {
        /// Starts the job; nil once it has started or was abandoned.
        var start: (() -> Void)?
        /// Ends the caller's wait; nil once the caller has its result.
        var cancel: (() -> Void)?
    }

    /// Two, so that one user's jobs never make another user's wait.
    package static let threadsPerShard = 2
    private static let longestPauseMs: Int64 = 30_000

    private let loop: EventLoop
    private let pool: BlockingPool
    private let quotas: ShardQuotas
    private var queue = FairQueue<User, Entry>()
    private var running = 0

    init(loop: EventLoop, pool: BlockingPool, quotas: ShardQuotas) {
        self.loop = loop
        self.pool = pool
        self.quotas = quotas
    }

    /// Queues a job, and calls `completion` once, later: with the result, or with nil if the time is up or the job is
    /// cancelled.
    ///
    /// - Parameters:
    ///   - job: returns its result, and the time that counts against the quota.
    ///   - bytes: the memory that the job holds.
    ///   - quota: the client's quota of request time.
    /// - Returns: a function that cancels the job.
    package func run<Value: Sendable>(
        _ job: @escaping @Sendable () -> (value: Value, time: Interval), bytes: Int, for user: User,
        quota: ClientQuota?, within time: Interval, completion: @escaping (Value?) -> Void
    ) -> () -> Void {
        let entry = Entry()
        loop.chargeMemory(bytes)
        let awaited = Awaited<Value?>(
            on: loop, within: time, else: { nil },
            completion: { [loop] result in
                entry.start = nil
                entry.cancel = nil
                loop.chargeMemory(-bytes)
                completion(result)
            })
        entry.cancel = { awaited.finish(nil) }
        entry.start = { [self] in
            loop.run(on: pool, job: job) { [self] result in
                finishJob(of: user, time: result.time, quota: quota)
                awaited.finish(result.value)
                startJobs()
            }
        }
        queue.add(entry, of: user)
        startJobs()
        return { entry.cancel?() }
    }

    /// Queues the checks of a produce request in the same way.
    func run(
        _ job: BatchJob, for user: User, quota: ClientQuota?, within time: Interval,
        completion: @escaping (BatchJob.Result?) -> Void
    ) -> () -> Void {
        let timedJob = { @Sendable in
            let result = job.run()
            return (value: result, time: result.cpuTime)
        }
        return run(timedJob, bytes: job.bytes, for: user, quota: quota, within: time, completion: completion)
    }

    func cancelWaitingJobs() { for entry in queue.waitingJobs { entry.cancel?() } }

    private func startJobs() {
        while running < BatchWorkers.threadsPerShard {
            guard let (user, entry) = queue.next() else { return }
            guard let start = entry.start.take() else {
                queue.release(user)
                continue
            }
            running += 1
            start()
        }
    }

    private func finishJob(of user: User, time: Interval, quota: ClientQuota?) {
        running -= 1
        // A connection pauses for a second at most, and a user may have many. So the user's next job waits.
        var pauseMs: Int64 = 0
        if let quota { pauseMs = quotas.record(time.percentSeconds, of: quota) }
        if pauseMs > 0 {
            loop.schedule(after: .milliseconds(min(pauseMs, BatchWorkers.longestPauseMs))) { [self] in
                queue.release(user)
                startJobs()
            }
        } else {
            queue.release(user)
        }
    }
}
