/// Runs work that waits for the disk on another thread.
public protocol StoreJobs {
    /// Runs `job` on another thread, and then `completion` with its result on the caller's thread.
    func run<Result: Sendable>(_ job: @escaping @Sendable () -> Result, completion: @escaping (Result) -> Void)
}
