import MartletBugInjection
import MartletBytes
import MartletClocks
import MartletLogStorage
import MartletMetadata

/// Extents that were uploaded between rounds, and wait for a round to commit them.
struct Rewrite {
    let partition: LedPartition
    let store: StoreID
    /// The round in the names of its objects.
    let round: Int64
    let extents: [ManifestEntry]
    /// For a full copy, the state of the log that was copied; nil for a merge.
    var copied: PartitionCut?
    /// For a full copy, the summary of its records.
    var summary: LogSummary?
}

/// Runs merges and full copies in the background, because one may take longer than many rounds.
///
/// A partition's rewrite is *queued*, then *running*, then *finished*, and is forgotten when a round takes it.
/// Nothing of it is stored but its objects. After a failure, a crash or a change of the leader they are garbage, and a
/// later round plans the rewrite again.
final class LogRewriter {
    /// The wait after a failed rewrite lets compaction run. It doubles, because each attempt leaves garbage, and a log
    /// with corrupt records fails every time.
    private static let backoff = Backoff(initial: .seconds(15), maximum: .seconds(3_600))

    private enum State {
        case queued
        case running(round: Int64)
        case finished(Rewrite)
        case backingOff(LedPartition, wasFullCopy: Bool, until: MonotonicTime, failures: Int)
    }

    private let logs: any LeaderLogs
    private let bucket: Bucket
    // Merges are short, and must not wait behind full copies.
    private let merges = WorkQueue(limit: 2)
    private let copies = WorkQueue(limit: 2)
    private var states: [TopicIDPartition: State] = [:]
    /// The newest round that this broker has taken part in. A rewrite may have waited long, and begins under this one.
    var currentRound: Int64 = 0
    var onFailure: (TopicIDPartition, RemoteError) -> Void = { _, _ in }

    init(logs: any LeaderLogs, bucket: Bucket) {
        self.logs = logs
        self.bucket = bucket
    }

    /// Begins a rewrite, unless the partition has one already.
    func begin(_ plan: RewritePlan, of partition: LedPartition, in store: StoreID) {
        var attempt = 1
        switch states[partition.key] {
        case .queued, .running, .finished:
            return
        // A full copy repairs what has made a merge fail, and must not wait for it.
        case .backingOff(partition, let wasFullCopy, let end, let failures) where wasFullCopy || plan != .fullCopy:
            guard bucket.environment.now >= end else { return }
            attempt = failures + 1
        case .backingOff, nil:
            break
        }
        states[partition.key] = .queued
        let queue = if case .merge = plan { merges } else { copies }
        queue.add { [self, attempt] done in run(plan, of: partition, in: store, attempt: attempt, done: done) }
    }

    /// - Parameter attempt: 1, plus the number of failures in a row before it.
    private func run(
        _ plan: RewritePlan, of partition: LedPartition, in store: StoreID, attempt: Int, done: @escaping () -> Void
    ) {
        states[partition.key] = .running(round: currentRound)
        let writer = ObjectWriter(bucket: bucket, store: store, round: currentRound)
        let ended: RemoteCompletion<Rewrite> = { [self] result in
            switch result {
            case .success(let rewrite):
                states[partition.key] = .finished(rewrite)
            case .failure(let error):
                // A bucket that is away lets the rounds fail too, which then begin no rewrite.
                let failures = error.isOfRequest ? 1 : attempt
                let end = bucket.environment.now + Self.backoff.wait(afterFailures: failures)
                states[partition.key] = .backingOff(
                    partition, wasFullCopy: plan == .fullCopy, until: end, failures: failures)
                onFailure(partition.key, error)
            }
            done()
        }
        switch plan {
        case .merge(let entries), .adopt(let entries):
            ExtentMerge(of: partition, logs: logs, writer: writer).run(entries, completion: ended)
        case .fullCopy:
            FullCopy(of: partition, logs: logs, writer: writer).run(completion: ended)
        }
    }

    /// Takes the finished rewrite that a round with this cut may commit; nil if there is none.
    func takeFinished(for cut: PartitionCut, in store: RemoteStore) -> Rewrite? {
        let key = cut.partition.key
        guard case .finished(let rewrite) = states[key] else { return nil }
        // A full copy may lack a record because a later one has replaced it. The cut has to include that one too.
        if let copied = rewrite.copied, rewrite.partition == cut.partition,
            copied.offsets.upperBound > cut.offsets.upperBound
        {
            return nil
        }
        states[key] = nil
        guard rewrite.partition == cut.partition, rewrite.store == store.id else { return nil }
        return rewrite.round >= store.fence || PlantedBug.pointerCommittedBelowFence.isOn ? rewrite : nil
    }

    /// Forgets what is left of partitions that this broker no longer leads.
    func keep(only partitions: Set<TopicIDPartition>) {
        states = states.filter { key, state in
            switch state {
            case .queued, .running: true
            case .finished, .backingOff: partitions.contains(key)
            }
        }
    }

    /// The lowest round among the rewrites that have begun and are not taken yet.
    var oldestRound: Int64? {
        let rounds = states.values.compactMap { state -> Int64? in
            switch state {
            case .running(let round): round
            case .finished(let rewrite): rewrite.round
            case .queued, .backingOff: nil
            }
        }
        return rounds.min()
    }
}
