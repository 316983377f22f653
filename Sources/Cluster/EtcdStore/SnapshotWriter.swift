import MartletBugInjection
import MartletClocks
import MartletMetadata

/// Writes snapshots, and deletes what they make superfluous: the last two snapshots and the entries behind them stay. When history is
/// erased, only the last one does.
///
/// All brokers may write. The conditions of the last transaction make sure that a snapshot is valid only as a whole, and
/// only if the log in etcd is still the one that the snapshot belongs to.
final class SnapshotWriter {
    /// A new snapshot is due after this number of bytes in the entries.
    static var snapshotBytes: Int { Threshold.metadataSnapshot.isSmall ? 4_096 : 20 << 20 }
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
    /// Called with the outcome of the snapshot that is being written.
    private var completion: ((_ problem: String?) -> Void)?
    /// The number of the present or the last write.
    private var number = 0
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

    func wantsSnapshot(now: WallTime) -> Bool {
        guard !isBusy, let uncovered else { return false }
        return uncovered.size >= threshold || now.ageMs(of: uncovered.time) >= SnapshotWriter.snapshotInterval
    }

    // MARK: Writing

    /// - Parameter offset: if it is given, no entry or snapshot before it is left.
    func write(_ image: ClusterImage, erasingBefore offset: Int64?, completion: @escaping (_ problem: String?) -> Void)
    {
        let newest = reader.newest
        guard !isBusy, image.position == newest.position, newest != .none else {
            return completion("the snapshot is not one of the newest entry")
        }
        self.completion = completion
        number += 1
        let names = EtcdTransaction.Operation.read(reader.keys.snapshots, namesOnly: true)
        run(EtcdTransaction([names])) { [self] response in
            let ends = (response.reads.first ?? []).compactMap { reader.keys.snapshotEnd($0.key) }
            if let offset {
                // All brokers want the same, and one snapshot is enough.
                if let end = ends.filter({ $0 >= offset }).min() { return deleteOutdated(by: end) }
                return store(image, newest, erases: true) { [self] in deleteOutdated(by: newest.endOffset) }
            }
            guard ends.allSatisfy({ $0 <= uncovered?.firstOffset ?? 0 }) else {
                // Another broker has written one in the meantime.
                uncovered = nil
                return end(nil)
            }
            store(image, newest, erases: false) { [self] in
                guard let oldest = Set(ends + [newest.endOffset]).sorted(by: >).dropFirst().first else {
                    return end(nil)
                }
                deleteOutdated(by: oldest)
            }
        }
    }

    private func store(_ image: ClusterImage, _ newest: AppliedEntry, erases: Bool, completion: @escaping () -> Void) {
        let bytes = RecordList.encode(image.snapshotRecords())
        let parts = StoredParts(of: bytes, partSize: client.partSize)
        let snapshot = StoredSnapshot(newest: newest, writer: client.makeID(), parts: parts)
        let prefix = reader.keys.snapshotParts(endingAt: newest.endOffset, writer: snapshot.writer)
        let isAwaited = makeResponseCheck()
        client.store(bytes, as: snapshot.parts, under: prefix) { [self] error in
            guard isAwaited() else { return }
            if let error { return end("\(error)") }
            complete(snapshot, erases: erases, attemptsLeft: SnapshotWriter.attempts) { [self] in
                uncovered = nil
                completion()
            }
        }
    }

    /// Makes a snapshot valid whose parts are stored. The head is compared, because a restored etcd may have another log.
    ///
    /// - Parameter erases: whether all before it is deleted in the same step. A broker that starts from the snapshot cannot tell
    ///   that this is still to be done.
    private func complete(_ snapshot: StoredSnapshot, erases: Bool, attemptsLeft: Int, completion: @escaping () -> Void)
    {
        guard attemptsLeft > 0 else { return end("the metadata changes too fast") }
        reader.catchUp { [self] in
            let key = reader.keys.snapshot(endingAt: snapshot.newest.endOffset)
            let prefix = reader.keys.snapshotParts(endingAt: snapshot.newest.endOffset, writer: snapshot.writer)
            let transaction = EtcdTransaction(
                if: [.absent(key: key), reader.keys.headIs(reader.newest)] + snapshot.parts.arePresent(under: prefix),
                (erases ? deletions(by: snapshot.newest.endOffset) : []) + [.put(key: key, value: snapshot.encoded)],
                otherwise: [.read(EtcdKeys(key))])
            run(transaction) { [self] response in
                // If it exists, another broker was faster, or an earlier attempt has succeeded without a response.
                let exists = response.conditionsHeld || response.reads.first?.isEmpty == false
                if exists {
                    completion()
                } else {
                    complete(snapshot, erases: erases, attemptsLeft: attemptsLeft - 1, completion: completion)
                }
            }
        }
    }

    private func deletions(by oldest: Int64) -> [EtcdTransaction.Operation] {
        reader.keys.outdated(by: oldest).map { .delete($0) }
    }

    /// - Parameter oldest: the end offset of the oldest snapshot that stays.
    private func deleteOutdated(by oldest: Int64) {
        // An etcd that was restored a moment ago may not have the snapshot, but need the entries.
        let exists = EtcdTransaction.Condition.present(key: reader.keys.snapshot(endingAt: oldest))
        run(EtcdTransaction(if: [exists], deletions(by: oldest))) { [self] response in
            if compactsHistory, response.conditionsHeld { client.etcd.compact(before: response.revision) }
            end(nil)
        }
    }

    /// Sends a transaction. If etcd does not carry it out, the writing ends.
    private func run(_ transaction: EtcdTransaction, completion: @escaping (EtcdResponse) -> Void) {
        let isAwaited = makeResponseCheck()
        client.run(transaction, attempts: SnapshotWriter.attempts) { [self] result in
            guard isAwaited() else { return }
            switch result {
            case .success(let response): completion(response)
            case .failure(let error): end("\(error)")
            }
        }
    }

    /// Returns a check of whether the present write still awaits a response. Without it:
    ///
    /// 1. A request of a write is on its way when the log stops, which ends that write.
    /// 2. The log is recovered, and a write begins that has to erase a dropped secret.
    /// 3. The response arrives. The former write goes on, and ends the new one with a success before it has erased anything.
    private func makeResponseCheck() -> () -> Bool {
        let numberBefore = number
        return { [self] in isBusy && number == numberBefore }
    }

    /// Ends the writing, if there is any.
    func end(_ problem: String?) {
        let completion = self.completion.take()
        completion?(problem)
    }
}
