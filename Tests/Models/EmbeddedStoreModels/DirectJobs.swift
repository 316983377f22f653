import MartletEmbeddedStore

/// Runs each job of a metadata log at once, on the caller's thread.
package struct DirectJobs: StoreJobs {
    package init() {}

    package func run<Result: Sendable>(
        _ job: @escaping @Sendable () -> Result, completion: @escaping (Result) -> Void
    ) {
        completion(job())
    }
}
