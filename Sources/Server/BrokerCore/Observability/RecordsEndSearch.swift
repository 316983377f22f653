import MartletLogStorage
import MartletPartitions
import MartletReplication
import MartletRuntime

extension HostedPartition {
    /// The offset up to which a lag counts. It is exact after a `RecordsEndSearch`.
    package var recordsEnd: Int64 { log.recordsEnd(highWatermark: replica.highWatermark) }

    fileprivate var needsRecordsEndSearch: Bool {
        !replica.isClosed && log.needsRecordsEndSearch(highWatermark: replica.highWatermark)
    }
}

/// Finds where the records of some of a shard's partitions end. Most logs know that, unless nothing was written since they were opened.
package enum RecordsEndSearch {
    private static let readsAtATime = 16
    /// A disk that hangs must not hold up the figures of the others. Their lags may include markers until the search has ended.
    private static let timeout = Interval.seconds(1)

    /// Completes at once if no log has to be read.
    package static func run(
        in partitions: some Sequence<HostedPartition>, loop: EventLoop, completion: @escaping () -> Void
    ) {
        let unknown = partitions.filter(\.needsRecordsEndSearch)
        guard !unknown.isEmpty else { return completion() }
        let awaited = Awaited<Void>(on: loop, within: timeout, else: {}, completion: { _ in completion() })
        search(unknown[...], loop: loop) { awaited.finish(()) }
    }

    private static func search(
        _ remaining: ArraySlice<HostedPartition>, loop: EventLoop, completion: @escaping () -> Void
    ) {
        let partitions = remaining.prefix(readsAtATime).filter(\.needsRecordsEndSearch)
        let rest = remaining.dropFirst(readsAtATime)
        let reads = ResultCollector<Void>(count: partitions.count) { _ in
            guard !rest.isEmpty else { return completion() }
            loop.scheduleInLaterTick { search(rest, loop: loop, completion: completion) }
        }
        for (index, hosted) in partitions.enumerated() {
            hosted.runQuery(hosted.log.beginRecordsEndSearch()) { result in
                hosted.log.endRecordsEndSearch(try? result.get())
                reads.put((), at: index)
            }
        }
    }
}
