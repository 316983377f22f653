public import MartletLogStorage
import MartletReplication
public import MartletRuntime

extension HostedPartition {
    /// Compares a part of the log with the disk, on a thread of `pool`, and has damaged batches repaired.
    public func scrub(_ target: ScrubTarget, on pool: BlockingPool, completion: @escaping (LogScrub.Outcome) -> Void) {
        let scrub = log.scrub(target)
        resources.loop.run(on: pool, job: { scrub.run() }) { [self] found in
            // The directory has been moved or removed.
            guard !replica.isClosed else { return completion(.failure(.busy)) }
            let outcome = log.finish(scrub, outcome: found)
            if case .success(let reading) = outcome {
                for offsets in reading.damagedOffsets { _ = repair.report(offsets) }
            }
            completion(outcome)
        }
    }
}
