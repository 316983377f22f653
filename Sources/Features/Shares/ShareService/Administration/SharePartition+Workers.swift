import MartletRuntime
import MartletShareDelivery

extension SharePartition {
    /// A `SessionlessTake` waits for 100 ms at each leader in turn, so some leader gets a fetch of it within this time.
    private static let observationTime = Interval.milliseconds(250)

    /// Finds out whether a worker without a session waits for records, or holds a lock.
    ///
    /// A look at one instant could fall between two fetches of a waiting worker. So the partition is observed for a while.
    /// A fetch counts if it is waiting at the start or at the end of that time, or if it arrives in between.
    func detectSessionlessWorkers(completion: @escaping (_ areActive: Bool) -> Void) {
        let earlierFetchCount = sessionlessFetchCount
        guard earlierFetchCount > 0 else { return completion(false) }
        if hasWaitingFetches { return completion(true) }
        environment.loop.schedule(after: Self.observationTime) { [self] in
            let hasLocks = (records?.acquiredCount ?? 0) > 0
            completion(hasLocks || hasWaitingFetches || sessionlessFetchCount > earlierFetchCount)
        }
    }
}
