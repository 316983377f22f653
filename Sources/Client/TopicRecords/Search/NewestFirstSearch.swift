import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletRuntime

/// One step of a search that begins at the newest record. The next step searches the `rest` of this one's coverage.
///
/// It reads the windows that a `BackwardScan` asks for, round after round, and keeps only the offsets of the matches. Then
/// it reads the chosen records again. So it never holds a record that it does not deliver.
package final class NewestFirstSearch<Copy> {
    /// Makes what is kept of a record; nil if there is no room for it.
    package typealias Copier = (ConsumedRecord, TopicPartition) -> Copy?
    package typealias Outcome = (records: [Copy], coverage: RecordSearch.Coverage)

    /// After this time no further round begins. No round holds the thread for longer at a stretch.
    private static var stepDuration: Interval { .milliseconds(500) }
    /// The size of the windows if the first, small ones have taken `stepDuration`: a quota or a bucket makes fetches slow.
    private static var slowWindowSize: Int64 { 1_000 }
    /// A range with more offsets may have skipped ones that would take hundreds of windows.
    private static var longRange: Int64 { 1 << 26 }

    private let selection: RecordSelection
    private let filter: RecordFilter
    private let isolationLevel: IsolationLevel
    private let client: Client
    private let makeCopier: () -> Copier
    private let completion: AdminCompletion<Outcome>
    private let startedAt: MonotonicTime
    /// What this step may read.
    private let ranges: OffsetRanges
    /// The latest leader epochs in which the logs are known to have all offsets of the ranges.
    private var checkedEpochs: [TopicPartition: Int32]
    private var scan: BackwardScan
    private var completedRounds = 0
    private var deletedCount: Int64 = 0
    private var round: WindowReader?

    /// - Parameters:
    ///   - limit: the most records to deliver.
    ///   - maximumBytes: the record that exceeds it is the last.
    ///   - makeCopier: returns a copier that has room for at least one record. It is called again if one has run out of room.
    ///   - completion: gets the matches, newest first. It fails if nothing can be read within the client's `callTimeout`.
    package init(
        _ selection: RecordSelection, filter: RecordFilter, isolationLevel: IsolationLevel, limit: Int,
        maximumBytes: Int, client: Client, makeCopier: @escaping () -> Copier,
        completion: @escaping AdminCompletion<Outcome>
    ) {
        self.selection = selection
        self.filter = filter
        self.isolationLevel = isolationLevel
        self.client = client
        self.makeCopier = makeCopier
        self.completion = completion
        startedAt = client.loop.now
        ranges = filter.narrow(selection.ranges).filter { !$0.value.isEmpty }
        checkedEpochs = selection.leaderEpochs
        scan = BackwardScan(ranges, limit: limit, maximumBytes: maximumBytes)
    }

    package func start() {
        let longRanges = selection.ranges.filter { $0.value.upperBound &- $0.value.lowerBound > Self.longRange }
        guard !longRanges.isEmpty else { return checkEnds(completion: readNextWindows) }
        // A selection from a cursor has no skipped offsets. Without them the search is only slower.
        client.describeCluster(topics: [selection.topic]) { [self] result in
            if case .success(let cluster) = result { scan.skipped = cluster.skippedOffsets(of: longRanges.keys) }
            checkEnds(completion: readNextWindows)
        }
    }

    /// Fails the step if a new leader lacks the end of a range. A reader checks only its start: it would wait for the end, or
    /// take the records that have been written there since.
    private func checkEnds(completion next: @escaping () -> Void) {
        var ends = LogPositions()
        for (partition, range) in ranges {
            let presentEpoch = client.metadata.partition(partition)?.leaderEpoch
            guard presentEpoch != checkedEpochs[partition] else { continue }
            ends[partition] = LogPosition(
                topicID: selection.topicID, offset: range.upperBound, leaderEpoch: checkedEpochs[partition] ?? -1)
            checkedEpochs[partition] = presentEpoch
        }
        guard !ends.isEmpty else { return next() }
        let found = orFail(completion) { [self, ends] (truncations: [TopicPartition: Int64]) in
            let measured = orFail(completion) { [self] (logs: OffsetRanges) in
                for (partition, log) in logs {
                    let end = truncations[partition] ?? log.upperBound
                    guard end < ends[partition]?.offset ?? 0 else { continue }
                    let message = "\(partition) was truncated to offset \(end) during the search"
                    return completion(.failure(ClientError(.logTruncated, message)))
                }
                next()
            }
            client.bounds(of: Array(ends.keys), completion: measured)
        }
        client.truncations(before: ends, completion: found)
    }

    private func readNextWindows() {
        let elapsed = client.loop.now - startedAt
        // The first round only measures the records. A step that ended after it would hardly advance.
        let hasDoneEnough = elapsed > Self.stepDuration && completedRounds >= 2
        if elapsed > Self.stepDuration { scan.shrinkWindows(toOffsets: Self.slowWindowSize) }
        let windows = scan.windows
        guard !windows.isEmpty, !hasDoneEnough, elapsed < client.configuration.callTimeout else {
            return loadMatches(count: scan.chosen.count)
        }
        round = WindowReader(
            windows, of: selection, filter: filter, isolationLevel: isolationLevel, client: client,
            longestTick: Self.stepDuration, timeout: client.configuration.callTimeout - elapsed,
            completion: orFail(completion) { [self] in finishRound($0) })
    }

    private func finishRound(_ outcome: WindowReader.Outcome) {
        round = nil
        if let failure = filter.failure { return completion(.failure(failure)) }
        guard !outcome.hasMetDeletion else { return skipDeletedOffsets() }
        scan.add(outcome.complete)
        if outcome.incompleteCount == 0 {
            completedRounds += 1
        } else {
            // Half of what was compared before the time ran out will fit.
            scan.shrinkWindows(toOffsets: Int64(outcome.comparedCount / outcome.incompleteCount / 2))
        }
        readNextWindows()
    }

    /// Asks where the logs begin now. A reader tells only how many offsets were deleted, and not in which partitions.
    private func skipDeletedOffsets() {
        let found = orFail(completion) { [self] (bounds: OffsetRanges) in
            deletedCount += scan.skipDeleted(logStarts: bounds.mapValues(\.lowerBound))
            scan.add([:])
            readNextWindows()
        }
        client.bounds(of: Array(scan.windows.keys), completion: found)
    }

    /// Reads the first `count` of the chosen records. If the copier has no room for them all, it tries half as many.
    private func loadMatches(count: Int) {
        let copy = makeCopier()
        var lacksRoom = false
        let loaded = orFail(completion) { [self] (copies: [Copy?]) in
            guard !lacksRoom else { return loadMatches(count: max(count / 2, 1)) }
            checkEnds { [self] in finish(delivering: copies.compactMap(\.self), of: count) }
        }
        let reader = PageReader(of: selection, client: client, isolationLevel: isolationLevel)
        let copyIfThereIsRoom = { (record: ConsumedRecord, partition: TopicPartition) -> Copy? in
            let copied = lacksRoom ? nil : copy(record, partition)
            lacksRoom = copied == nil
            return copied
        }
        reader.load(Array(scan.chosen.prefix(count)), copy: copyIfThereIsRoom, completion: loaded)
    }

    /// - Parameter chosenCount: how many records were to be read. Those that are missing were deleted meanwhile.
    private func finish(delivering records: [Copy], of chosenCount: Int) {
        if let failure = filter.failure { return completion(.failure(failure)) }
        guard client.metadata.topics[selection.topic]?.id == selection.topicID else {
            return completion(.failure(.topicDeleted(selection.topic)))
        }
        let progress = scan.progress(delivering: chosenCount)
        // The step's deadline stops a round before its reader would report the stall.
        if progress.scanned.isEmpty, deletedCount == 0, let partition = progress.rest.keys.min() {
            return completion(.failure(.stalled(partition)))
        }
        var coverage = RecordSearch.Coverage(rest: selection)
        coverage.rest.ranges = progress.rest
        coverage.scanned = progress.scanned
        coverage.records = progress.tally.records
        coverage.bytes = progress.tally.bytes
        coverage.unjudged = progress.unjudged
        coverage.deleted = deletedCount + Int64(chosenCount - records.count)
        coverage.missingFields = filter.missingFields
        completion(.success((records, coverage)))
    }
}
