import BugInjection
import Bytes
import Metadata

/// Extents that were uploaded between rounds, and wait for a round to commit them.
struct Rewrite {
    let partition: LedPartition
    let store: StoreID
    /// The round in the names of its objects.
    let round: Int64
    let extents: [ManifestEntry]
    /// For a full copy, the state of the log that was copied; nil for a merge.
    let copied: PartitionCut?
}

/// Runs merges and full copies in the background, because one may take longer than many rounds.
///
/// A partition's rewrite is *queued*, then *running*, then *finished*, and is forgotten when a round takes it.
/// Nothing of it is stored but its objects. After a failure, a crash or a change of the leader they are garbage, and a
/// later round plans the rewrite again.
final class LogRewriter {
    /// The wait after a failed full copy lets compaction run. It doubles, because each attempt leaves garbage, and a log
    /// with corrupt records fails every time.
    private static let copyBackoffMs: ClosedRange<Int64> = 15_000...3_600_000

    private enum State {
        case queued
        case running(round: Int64)
        case finished(Rewrite)
        case backingOff(LedPartition, sinceMs: Int64, waitMs: Int64)
    }

    private let logs: any LeaderLogs
    private let bucket: Bucket
    // Merges are short, and must not wait behind full copies.
    private let merges = WorkQueue(limit: 2)
    private let fullCopies = WorkQueue(limit: 2)
    private var states: [PartitionKey: State] = [:]
    /// The newest round that this broker has taken part in. A rewrite may have waited long, and begins under this one.
    var currentRound: Int64 = 0
    var onFailure: (PartitionKey, RemoteError) -> Void = { _, _ in }

    init(logs: any LeaderLogs, bucket: Bucket) {
        self.logs = logs
        self.bucket = bucket
    }

    /// Begins a rewrite, unless the partition has one already.
    func begin(_ plan: RewritePlan, of partition: LedPartition, in store: StoreID) {
        var backoffMs = Self.copyBackoffMs.lowerBound
        switch states[partition.key] {
        case .queued, .running, .finished:
            return
        case .backingOff(partition, let sinceMs, let waitMs):
            guard bucket.environment.nowMs >= sinceMs + waitMs else { return }
            backoffMs = min(2 * waitMs, Self.copyBackoffMs.upperBound)
        case .backingOff, nil:
            break
        }
        states[partition.key] = .queued
        switch plan {
        case .merge(let offsets): merges.add { [self] in merge(offsets, of: partition, in: store, done: $0) }
        case .fullCopy:
            fullCopies.add { [self, backoffMs] in copy(partition, in: store, backoffMs: backoffMs, done: $0) }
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
    func keep(only partitions: Set<PartitionKey>) {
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

    private func beginWriting(_ partition: LedPartition, in store: StoreID) -> ObjectWriter {
        states[partition.key] = .running(round: currentRound)
        return ObjectWriter(bucket: bucket, store: store, round: currentRound)
    }

    private func merge(
        _ offsets: Range<Int64>, of partition: LedPartition, in store: StoreID, done: @escaping () -> Void
    ) {
        let writer = beginWriting(partition, in: store)
        upload(offsets, of: partition, allowsGaps: false, with: writer) { [self] result in
            states[partition.key] = nil
            switch result {
            case .success(let extents?):
                let rewrite = Rewrite(
                    partition: partition, store: store, round: writer.round, extents: extents, copied: nil)
                states[partition.key] = .finished(rewrite)
            case .success(nil):
                // The log was compacted since these records were first uploaded.
                begin(.fullCopy, of: partition, in: store)
            case .failure(let error):
                onFailure(partition.key, error)
            }
            done()
        }
    }

    /// Compaction is paused for the whole copy. Otherwise:
    ///
    /// 1. The first segment is uploaded, with a value for some key.
    /// 2. Compaction removes that value, and later the key's tombstone from the last segment.
    /// 3. The last segment is uploaded. A restore brings the deleted value back.
    ///
    /// - Parameter backoffMs: the wait before the next attempt, if this one fails.
    private func copy(_ partition: LedPartition, in store: StoreID, backoffMs: Int64, done: @escaping () -> Void) {
        let writer = beginWriting(partition, in: store)
        uploadWithoutCompaction(partition, with: writer) { [self] uploaded in
            logs.resumeCompaction(of: partition, isCopied: (try? uploaded.get()) != nil) { [self] resumed in
                switch uploaded.flatMap({ rewrite in resumed.map { rewrite } }) {
                case .success(let rewrite):
                    states[partition.key] = .finished(rewrite)
                case .failure(let error):
                    // A bucket that is away lets the rounds fail too, which then begin no copy.
                    let waitMs = error.isOfRequest ? Self.copyBackoffMs.lowerBound : backoffMs
                    states[partition.key] = .backingOff(partition, sinceMs: bucket.environment.nowMs, waitMs: waitMs)
                    onFailure(partition.key, error)
                }
                done()
            }
        }
    }

    private func uploadWithoutCompaction(
        _ partition: LedPartition, with writer: ObjectWriter, completion: @escaping RemoteCompletion<Rewrite>
    ) {
        let paused = orFail(completion) { [self] (state: PartitionCut) in
            let uploaded = orFail(completion) { (extents: [ManifestEntry]?) in
                guard let extents else { return completion(.failure(.other("its log ends with a gap"))) }
                let rewrite = Rewrite(
                    partition: partition, store: writer.store, round: writer.round, extents: extents, copied: state)
                completion(.success(rewrite))
            }
            upload(state.offsets, of: partition, allowsGaps: true, with: writer, completion: uploaded)
        }
        logs.pauseCompaction(of: partition, completion: paused)
    }

    /// Uploads a range as extents in objects of their own. The result is nil if records are missing that may not be.
    private func upload(
        _ offsets: Range<Int64>, of partition: LedPartition, allowsGaps: Bool, with writer: ObjectWriter,
        completion: @escaping RemoteCompletion<[ManifestEntry]?>
    ) {
        var extents: [ManifestEntry] = []

        func readNext() {
            let rest = (extents.last?.offsets.upperBound ?? offsets.lowerBound)..<offsets.upperBound
            guard !rest.isEmpty else { return completion(.success(extents)) }
            logs.readExtent(of: partition, offsets: rest, completion: orFail(completion, then: write))
        }

        func write(_ content: ExtentContent?) {
            guard let content, allowsGaps || !content.hasGaps else { return completion(.success(nil)) }
            let written = orFail(completion) { (location: ObjectRange) in
                extents.append(content.entry(.extent, at: location))
                readNext()
            }
            writer.write(content.bytes, completion: written)
        }

        readNext()
    }
}
