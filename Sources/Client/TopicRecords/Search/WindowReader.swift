import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletRuntime

/// Compares the records of one round of a `BackwardScan` with a filter. It reads only while it is retained.
final class WindowReader {
    struct Outcome {
        /// The windows that were read to their end. The start of a window is of no use without its end, which is newer.
        var complete: [TopicPartition: BackwardScan.Window]
        var incompleteCount: Int
        /// The records that were compared, in all windows.
        var comparedCount: Int
        /// Whether a log begins behind the start of its window.
        var hasMetDeletion: Bool
    }

    private let filter: RecordFilter
    private let client: Client
    private let longestTick: Interval
    private var windows: [TopicPartition: BackwardScan.Window]
    /// The window whose records are arriving. It is kept outside of `windows`, which saves a lookup for each record.
    private var current: (partition: TopicPartition, window: BackwardScan.Window)?
    private var comparedCount = 0
    private var reader: RangeReader?
    private var timer: ClientTimer?

    /// - Parameters:
    ///   - longestTick: the reading stops when comparing records has held the thread for so long.
    ///   - timeout: it also stops after this time.
    init(
        _ ranges: OffsetRanges, of selection: RecordSelection, filter: RecordFilter, isolationLevel: IsolationLevel,
        client: Client, longestTick: Interval, timeout: Interval, completion: @escaping AdminCompletion<Outcome>
    ) {
        self.filter = filter
        self.client = client
        self.longestTick = longestTick
        windows = ranges.mapValues(BackwardScan.Window.init)
        reader = RangeReader(
            selection.logRanges(ranges), client: client, isolationLevel: isolationLevel,
            fetchBytes: RangeReader.fetchBytes(for: ranges),
            visit: { [self] record, partition in visit(record, in: partition) },
            completion: { [self] result in
                let outcome = finish()
                completion(result.map { outcome })
            })
        timer = client.loop.schedule(after: timeout) { [self] in reader?.stop() }
    }

    private func visit(_ record: ConsumedRecord, in partition: TopicPartition) -> Bool {
        if filter.isWorthReadingClock(before: record, comparedCount: comparedCount) {
            guard filter.failure == nil, MonotonicTime.current() - client.loop.now < longestTick else { return false }
        }
        // A selection has one topic.
        if current?.partition.partition != partition.partition { switchWindow(to: partition) }
        comparedCount += 1
        current?.window.addRecord(timestamp: record.timestamp, size: record.size)
        switch filter.judge(record, in: partition) {
        case .match: current?.window.addMatch(RecordMerge.Entry(record, in: partition))
        case .mismatch: break
        case .unjudged(let unjudged): current?.window.addUnjudged(unjudged)
        }
        return true
    }

    private func switchWindow(to partition: TopicPartition?) {
        if let previous = current.take() { windows[previous.partition] = previous.window }
        guard let partition, let window = windows.removeValue(forKey: partition) else { return }
        current = (partition, window)
    }

    private func finish() -> Outcome {
        guard let reader = reader.take() else { preconditionFailure("a round ends once") }
        if let timer = timer.take() { client.loop.cancel(timer) }
        switchWindow(to: nil)
        return Outcome(
            complete: windows.filter { reader.rest[$0.key] == nil }, incompleteCount: reader.rest.count,
            comparedCount: comparedCount, hasMetDeletion: reader.deletedCount > 0)
    }
}
