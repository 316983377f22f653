import Glibc
import MartletCollections
import Synchronization

/// What the threads of a `BlockingPool` hold, so that they do not keep the pool itself alive. In a simulation there are no
/// threads: each job is a step.
final class PoolWorkers: Sendable {
    private struct State {
        var jobs = Deque<@Sendable () -> Void>()
        var threads: [SystemThread] = []
        var statistics = BlockingPool.Statistics()
        var isStopping = false
    }

    private let state = Mutex(State())
    /// nil in a simulation.
    private let work: CountingSemaphore?
    /// In a simulation: that of the pool's process.
    private let activity: ActivityFlag?
    private let name: String
    private let limit: Int
    private let capacity: Int
    private let priority: BlockingPool.Priority

    init(name: String, threads: Int, queueCapacity: Int, priority: BlockingPool.Priority) throws(SystemError) {
        self.name = name
        limit = threads
        capacity = queueCapacity
        self.priority = priority
        activity = Simulation.onThisThread?.callerActivity
        work = activity == nil ? try CountingSemaphore() : nil
    }

    var statistics: BlockingPool.Statistics {
        state.withLock { (state) in
            var snapshot = state.statistics
            snapshot.threads = state.threads.count
            snapshot.queued = state.jobs.count
            return snapshot
        }
    }

    func submit(_ job: @escaping @Sendable () -> Void) throws(BlockingPool.Refused) {
        let isAccepted = state.withLock { (state) -> Bool in
            guard !state.isStopping, state.jobs.count < capacity else {
                state.statistics.refused += 1
                return false
            }
            if let work { startThread(&state, work) }
            guard work == nil || !state.threads.isEmpty else {
                state.statistics.refused += 1
                return false
            }
            state.jobs.append(job)
            return true
        }
        guard isAccepted else { throw BlockingPool.Refused(pool: name) }
        work?.signal()
        activity?.raise()
    }

    /// Starts another thread if all existing ones are busy.
    private func startThread(_ state: inout State, _ work: CountingSemaphore) {
        let isEveryThreadBusy = state.statistics.running + state.jobs.count >= state.threads.count
        guard isEveryThreadBusy, state.threads.count < limit,
            let thread = try? SystemThread.start(name: name, body: { self.run(work) })
        else { return }
        state.threads.append(thread)
    }

    private func run(_ work: CountingSemaphore) {
        // On Linux each thread has a nice value of its own. If the call fails, the jobs only run sooner.
        if priority != .normal { _ = nice(priority.rawValue) }
        repeat { work.wait() } while runJob()
    }

    /// Runs the oldest job. Returns false if there is none.
    private func runJob() -> Bool {
        let job = state.withLock { (state) -> (@Sendable () -> Void)? in
            guard let job = state.jobs.popFirst() else { return nil }
            state.statistics.running += 1
            return job
        }
        guard let job else { return false }
        job()
        state.withLock { (state) in
            state.statistics.running -= 1
            state.statistics.finished += 1
        }
        return true
    }

    /// Each thread gets one signal without a job, behind those of the jobs, and ends at it.
    func stop() -> [SystemThread] {
        let threads = state.withLock { (state) -> [SystemThread] in
            guard !state.isStopping else { return [] }
            state.isStopping = true
            return state.threads
        }
        if !threads.isEmpty { work?.signal(UInt64(threads.count)) }
        return threads
    }
}

// MARK: - In a simulation

extension PoolWorkers: Stepper {
    /// Whether no job waits or runs.
    var isIdle: Bool { state.withLock { $0.jobs.isEmpty && $0.statistics.running == 0 } }

    var isOver: Bool { state.withLock { $0.isStopping && $0.jobs.isEmpty && $0.statistics.running == 0 } }

    /// A job that blocks, while other steps run, still occupies its thread.
    var nextStep: MonotonicTime {
        state.withLock { !$0.jobs.isEmpty && $0.statistics.running < limit ? .atOnce : .distantFuture }
    }

    func step() {
        state.withLock { (state) in
            // With several threads a later job may be done first.
            let startable = min(state.jobs.count, limit - state.statistics.running)
            guard startable > 1, let first = Simulation.onThisThread?.choice(among: startable) else { return }
            (state.jobs[0], state.jobs[first]) = (state.jobs[first], state.jobs[0])
        }
        _ = runJob()
    }

    func kill() { state.withLock { $0.jobs.removeAll() } }
}
