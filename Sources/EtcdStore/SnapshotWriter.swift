import Metadata

/// Writes snapshots, and deletes what they make superfluous: the last two snapshots and the entries behind them stay.
///
/// All brokers may write. The conditions of the last transaction make sure that a snapshot is valid only as a whole, and
/// only if the log in etcd is still the one that the snapshot belongs to.
final class SnapshotWriter {
    /// A new snapshot is due after this number of bytes in the entries.
    static let snapshotBytes = 20 << 20
    /// If there are changes, a new snapshot is due after this time, in milliseconds.
    static let snapshotInterval: Int64 = 3_600_000
    private static let attempts = 8

    /// The entries that no snapshot includes, as far as this broker knows.
    private struct Uncovered {
        var firstOffset: Int64
        /// The time of the first entry, in milliseconds since 1970.
        var time: Int64
        /// The size of their records in bytes.
        var size = 0
    }

    private let reader: LogReader
    private let compactsHistory: Bool
    private var uncovered: Uncovered?
    /// Is told how the snapshot that is being written has ended.
    private var completion: ((_ problem: String?) -> Void)?
    /// A little different for each broker, so that one of them writes before the others want to.
    private let threshold: Int

    private var client: RepeatingClient { reader.client }
    var isBusy: Bool { completion != nil }

    init(_ reader: LogReader, compactsHistory: Bool) {
        self.reader = reader
        self.compactsHistory = compactsHistory
        threshold = SnapshotWriter.snapshotBytes + Int(reader.client.spread(Int64(SnapshotWriter.snapshotBytes / 2)))
    }

    func count(_ entries: [MetadataEntry], size: Int) {
        guard let first = entries.first?.batch else { return }
        if uncovered == nil { uncovered = Uncovered(firstOffset: first.firstOffset, time: first.time) }
        uncovered?.size += size
    }

    func wantsSnapshot(now: Int64) -> Bool {
        guard !isBusy, let uncovered else { return false }
        return uncovered.size >= threshold || now - uncovered.time >= SnapshotWriter.snapshotInterval
    }

    // MARK: Writing

    func write(_ image: ClusterImage, then: @escaping (_ problem: String?) -> Void) {
        let newest = reader.newest
        guard !isBusy, image.position == newest.position, newest != .none else {
            return then("the snapshot is not one of the newest entry")
        }
        completion = then
        let names = EtcdTransaction.Operation.read(reader.keys.snapshots, namesOnly: true)
        run(EtcdTransaction([names])) { [self] response in
            let ends = (response.reads.first ?? []).compactMap { reader.keys.snapshotEnd($0.key) }
            guard ends.allSatisfy({ $0 <= uncovered?.firstOffset ?? 0 }) else {
                // Another broker has written one in the meantime.
                uncovered = nil
                return end(nil)
            }
            store(image, newest, ends)
        }
    }

    /// - Parameter ends: the end offsets of the snapshots that exist.
    private func store(_ image: ClusterImage, _ newest: AppliedEntry, _ ends: [Int64]) {
        let bytes = RecordList.encode(image.snapshotRecords())
        let parts = StoredParts(of: bytes, partSize: client.partSize)
        let snapshot = StoredSnapshot(newest: newest, writer: client.makeID(), parts: parts)
        let prefix = reader.keys.snapshotParts(endingAt: newest.endOffset, writer: snapshot.writer)
        client.store(bytes, as: snapshot.parts, under: prefix) { [self] error in
            if let error { return end("\(error)") }
            complete(snapshot, attemptsLeft: SnapshotWriter.attempts) { [self] in
                uncovered = nil
                deleteOutdated(Set(ends + [newest.endOffset]))
            }
        }
    }

    /// Makes a snapshot valid whose parts are stored. The head is compared, because a restored etcd may have another log.
    private func complete(_ snapshot: StoredSnapshot, attemptsLeft: Int, then: @escaping () -> Void) {
        guard attemptsLeft > 0 else { return end("the metadata changes too fast") }
        reader.catchUp { [self] in
            let key = reader.keys.snapshot(endingAt: snapshot.newest.endOffset)
            let prefix = reader.keys.snapshotParts(endingAt: snapshot.newest.endOffset, writer: snapshot.writer)
            let transaction = EtcdTransaction(
                if: [.absent(key: key), reader.keys.headIs(reader.newest)] + snapshot.parts.arePresent(under: prefix),
                [.put(key: key, value: snapshot.encoded)],
                otherwise: [.read(EtcdKeys(key))])
            run(transaction) { [self] response in
                // If it exists, another broker was faster, or an earlier attempt has succeeded without an answer.
                let exists = response.conditionsHeld || response.reads.first?.isEmpty == false
                if exists { then() } else { complete(snapshot, attemptsLeft: attemptsLeft - 1, then: then) }
            }
        }
    }

    /// - Parameter ends: the end offsets of all snapshots.
    private func deleteOutdated(_ ends: Set<Int64>) {
        guard let oldest = ends.sorted(by: >).dropFirst().first else { return end(nil) }
        let deletions = reader.keys.outdated(by: oldest).map { EtcdTransaction.Operation.delete($0) }
        // An etcd that was restored a moment ago may not have the snapshot, but need the entries.
        let exists = EtcdTransaction.Condition.present(key: reader.keys.snapshot(endingAt: oldest))
        run(EtcdTransaction(if: [exists], deletions)) { [self] response in
            if compactsHistory, response.conditionsHeld { client.etcd.compact(before: response.revision) }
            end(nil)
        }
    }

    /// Sends a transaction. If etcd does not carry it out, the writing ends.
    private func run(_ transaction: EtcdTransaction, then: @escaping (EtcdResponse) -> Void) {
        client.run(transaction, attempts: SnapshotWriter.attempts) { [self] result in
            guard isBusy else { return }
            switch result {
            case .success(let response): then(response)
            case .failure(let error): end("\(error)")
            }
        }
    }

    /// Ends the writing, if there is any.
    func end(_ problem: String?) {
        let then = completion
        completion = nil
        then?(problem)
    }
}
