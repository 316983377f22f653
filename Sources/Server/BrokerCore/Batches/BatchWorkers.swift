import Bytes
import MartletCollections
import Metadata
import Quotas
import Runtime

/// Runs the `BatchJob`s of one shard on worker threads. Users take turns, and pay for the time with their request quota.
package final class BatchWorkers {
    /// Clients without a login are distinguished by their client ids.
    struct User: Hashable {
        private let principal: Principal
        private let clientID: Name?

        init(_ principal: Principal, clientID: @autoclosure () -> String) {
            self.principal = principal
            self.clientID = principal == .anonymous ? Name(clientID()) : nil
        }
    }

    private final class Entry {
        /// nil once it has started or was abandoned.
        var job: BatchJob?
        let quota: ClientQuota?
        var awaited: Awaited<BatchJob.Result?>?

        init(_ job: BatchJob, _ quota: ClientQuota?) { (self.job, self.quota) = (job, quota) }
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
        (self.loop, self.pool, self.quotas) = (loop, pool, quotas)
    }

    /// Calls `then` once, later: with the result, or with nil if the time is up or the job is cancelled.
    ///
    /// - Parameter quota: the client's quota of request time.
    /// - Returns: a function that cancels the job.
    func run(
        _ job: BatchJob, for user: User, quota: ClientQuota?, within time: Interval,
        then: @escaping (BatchJob.Result?) -> Void
    ) -> () -> Void {
        let (entry, bytes) = (Entry(job, quota), job.bytes)
        loop.chargeMemory(bytes)
        entry.awaited = Awaited(
            on: loop, within: time, else: { nil },
            then: { [loop] result in
                (entry.job, entry.awaited) = (nil, nil)
                loop.chargeMemory(-bytes)
                then(result)
            })
        queue.add(entry, of: user)
        startJobs()
        return { entry.awaited?.finish(nil) }
    }

    func cancelWaitingJobs() { for entry in queue.waitingJobs { entry.awaited?.finish(nil) } }

    private func startJobs() {
        while running < BatchWorkers.threadsPerShard, let (user, entry) = queue.next() {
            guard let job = entry.job.take() else {
                queue.release(user)
                continue
            }
            running += 1
            loop.run(patientlyOn: pool, job: { job.run() }, then: { [self] in finish(entry, of: user, $0) })
        }
    }

    private func finish(_ entry: Entry, of user: User, _ result: BatchJob.Result) {
        running -= 1
        // A connection pauses for a second at most, and a user may have many. So the user's next job waits.
        let pauseMs = entry.quota.map { quotas.record(result.cpuTime.percentSeconds, of: $0) } ?? 0
        if pauseMs > 0 {
            loop.schedule(after: .milliseconds(min(pauseMs, BatchWorkers.longestPauseMs))) { [self] in
                queue.release(user)
                startJobs()
            }
        } else {
            queue.release(user)
        }
        entry.awaited?.finish(result)
        startJobs()
    }
}
