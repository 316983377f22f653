import MartletEmbeddedStore
import MartletRuntime

/// Runs the metadata log's jobs on a blocking pool, and their completions on the control plane's thread.
struct PoolJobs: StoreJobs {
    let loop: EventLoop
    let pool: BlockingPool

    func run<Result: Sendable>(_ job: @escaping @Sendable () -> Result, completion: @escaping (Result) -> Void) {
        loop.run(on: pool, job: job, completion: completion)
    }
}
