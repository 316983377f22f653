import MartletBytes
import MartletLogStorage
import MartletReplication
import MartletRuntime
import Synchronization

/// A compaction in progress, shared by the shard and the compacting thread. It enforces the rate limit, stops when it
/// is cancelled, and has the shard apply its changes to the log.
final class RunningCompaction: CompactionHost, Sendable {
    let key: TopicIDPartition
    private let home: Peers<TopicTable>.Sender
    private let bytesPerSecond: Double?
    private let start = MonotonicTime.current()
    private let bytes = Atomic<Int>(0)
    private let isStopped = Atomic<Bool>(false)

    /// The longest that it waits without looking whether it is to end.
    private static let pollInterval = Interval.milliseconds(50)

    /// - Parameter home: reaches the shard that has the log.
    init(_ key: TopicIDPartition, home: @escaping Peers<TopicTable>.Sender, bytesPerSecond: Double?) {
        self.key = key
        self.home = home
        self.bytesPerSecond = bytesPerSecond
    }

    /// Signals the compaction to stop.
    func stop() { isStopped.store(true, ordering: .relaxed) }

    var duration: Interval { MonotonicTime.current() - start }

    // MARK: On the thread that compacts

    func advanced(by count: Int) -> Bool {
        let total = bytes.add(count, ordering: .relaxed).newValue
        if let bytesPerSecond {
            let due = start + .nanoseconds(Int64(min(Double(total) / bytesPerSecond, 1e9) * 1e9))
            while !isStopped.load(ordering: .relaxed) {
                let left = due - MonotonicTime.current()
                if left <= .zero { break }
                BlockingPool.pause(min(left, RunningCompaction.pollInterval))
            }
        }
        return !isStopped.load(ordering: .relaxed)
    }

    func install(_ replacement: SegmentReplacement) -> Bool { performOnShard { $0.install(replacement) } }

    func completeReplacement(_ replacement: SegmentReplacement) {
        _ = performOnShard { $0.completeReplacement(replacement) }
    }

    /// Waits until the shard has done it; false where the partition is gone.
    private func performOnShard(_ action: @escaping @Sendable (Log) -> Void) -> Bool {
        while true {
            guard let outcome = try? Rendezvous<Bool>() else {
                // Out of descriptors: the files of a replacement may be in the middle of their renaming.
                BlockingPool.pause(RunningCompaction.pollInterval)
                continue
            }
            home { [key] topics in
                guard let hosted = topics.hosted(key.topicID, key.partition) else { return outcome.put(false) }
                action(hosted.log)
                // The newest batches in memory may be among those that were compacted.
                hosted.tail.clear()
                outcome.put(true)
            }
            return outcome.wait()
        }
    }
}
