import MartletMetadata

/// Reads the newest snapshot for a reader that is `fetching`. If it is damaged, an older one is read: the entries after
/// that one still exist.
final class SnapshotReading {
    private static let pause: Int64 = 1_000

    private let reader: LogReader
    /// False once the reader has stopped or closed, even if it fetches something else by now.
    private let isAwaited: () -> Bool
    private var formerLogs = FormerLogs()

    init(_ reader: LogReader, isAwaited: @escaping () -> Bool) {
        self.reader = reader
        self.isAwaited = isAwaited
    }

    func start() {
        guard isAwaited() else { return }
        let names = EtcdTransaction.Operation.read(reader.keys.snapshots, namesOnly: true)
        run([names]) { [self] reads in
            let ends = reads[0].compactMap { reader.keys.snapshotEnd($0.key) }.filter { $0 > reader.newest.endOffset }
            read(ends.sorted(by: >)[...])
        }
    }

    /// - Parameter ends: the end offsets of the snapshots, the newest first.
    private func read(_ ends: ArraySlice<Int64>) {
        guard let end = ends.first else { return reader.foundNoSnapshot() }
        let key = reader.keys.snapshot(endingAt: end)
        run([.read(EtcdKeys(key)), .read(EtcdKeys(reader.keys.formerLogs))]) { [self] reads in
            // It may have been deleted since the names were read, because there are newer ones.
            guard let value = reads[0].first else { return restart() }
            do throws(StoredValueError) {
                if let stored = reads[1].first { formerLogs = try FormerLogs(stored.value) }
                read(try StoredSnapshot(value.value), olderOnes: ends.dropFirst())
            } catch {
                reader.stop(.unreadable(key: key, reason: "\(error)"))
            }
        }
    }

    private func read(_ snapshot: StoredSnapshot, olderOnes: ArraySlice<Int64>) {
        let prefix = reader.keys.snapshotParts(endingAt: snapshot.newest.endOffset, writer: snapshot.writer)
        reader.client.read(snapshot.parts, under: prefix) { [self] bytes in
            guard isAwaited() else { return }
            guard let bytes else { return olderOnes.isEmpty ? restart() : read(olderOnes) }
            do throws(StoredValueError) {
                let records = try RecordList.decode(bytes)
                reader.accept(
                    MetadataSnapshot(position: snapshot.newest.position, records: records), upTo: snapshot.newest,
                    after: formerLogs)
            } catch {
                reader.stop(.unreadable(key: prefix, reason: "\(error)"))
            }
        }
    }

    private func restart() {
        reader.client.timers.schedule(afterMilliseconds: SnapshotReading.pause) { [self] in start() }
    }

    /// - Parameter completion: gets the values that each of the reads has found.
    private func run(_ reads: [EtcdTransaction.Operation], completion: @escaping ([[EtcdValue]]) -> Void) {
        reader.client.run(EtcdTransaction(reads)) { [self] result in
            guard isAwaited() else { return }
            guard case .success(let response) = result, response.reads.count == reads.count else { return restart() }
            completion(response.reads)
        }
    }
}
