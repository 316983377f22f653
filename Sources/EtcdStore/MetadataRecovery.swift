import Bytes
import Metadata

/// Stores the image of a broker as the new beginning of a log that etcd has lost.
///
/// One transaction replaces the log. Until then etcd only gets the parts of a snapshot that nothing names, so a recovery may be
/// repeated after a crash at any moment.
final class MetadataRecovery {
    /// A broker that is down may have known more than the image has. The new log skips this many offsets, which are the epochs of
    /// brokers too, epochs of each partition, and producer ids, so that none of them is given out again.
    private static let skipped = (offsets: Int64(100_000_000), epochs: Int32(10_000), producerIDs: Int64(1_000_000_000))
    /// How often a request is sent.
    private static let attempts = 4
    /// How often the log is compared and replaced. A broker that follows the restored log may append in between.
    private static let rounds = 8

    private let client: RepeatingClient
    private let keys: StoreKeys
    private let image: ClusterImage
    private let clusterID: [UInt8]
    /// The last entry that the image includes.
    private let source: AppliedEntry
    /// The value of the key `former-logs` after the recovery.
    private let formerLogs: [UInt8]
    private let then: (RecoveryProblem?) -> Void

    /// - Parameters:
    ///   - image: the metadata up to the newest entry that `reader` has delivered.
    ///   - then: gets the reason if the log is not recovered.
    init(_ reader: LogReader, _ image: ClusterImage, clusterID: String, then: @escaping (RecoveryProblem?) -> Void) {
        (client, keys, source) = (reader.client, reader.keys, reader.newest)
        formerLogs = reader.formerLogs.adding(reader.newest).encoded
        self.image = image
        self.clusterID = Array(clusterID.utf8)
        self.then = then
    }

    func run(isTrial: Bool) {
        whenLost { [self] _ in if isTrial { then(nil) } else { storeImage() } }
    }

    // MARK: Comparing

    /// Compares the log in etcd with the image. Unless etcd has lost entries, the recovery ends here.
    ///
    /// - Parameter next: gets conditions that hold as long as etcd has the same log.
    private func whenLost(_ next: @escaping ([EtcdTransaction.Condition]) -> Void) {
        let reads: [EtcdTransaction.Operation] = [
            .read(EtcdKeys(keys.clusterID)), .read(EtcdKeys(keys.formerLogs)),
            .read(keys.entries(from: 0), limit: 1, namesOnly: true),
        ]
        let look = LogView.operations(behind: source.endOffset, limit: 1, keys)
        client.run(EtcdTransaction(reads + look), attempts: MetadataRecovery.attempts) { [self] result in
            var response: EtcdResponse
            do throws(EtcdError) { response = try result.get() } catch { return then(.unavailable(error)) }
            let found = response.reads.prefix(reads.count).map(\.first)
            response.reads.removeFirst(found.count)
            guard found.count == reads.count, let view = try? LogView(response) else { return then(.unreadable) }
            if let other = found[0]?.value, other != clusterID {
                return then(.taken(clusterID: String(decoding: other, as: UTF8.self)))
            }
            // This recovery has succeeded, or another one from the same entry.
            if found[1]?.value == formerLogs { return then(nil) }
            if let problem = refusal(view, oldestEntry: found[2]?.key) { return then(problem) }
            let hasID = EtcdTransaction.Condition.equals(key: keys.clusterID, value: clusterID)
            next([keys.headIs(view.head), found[0] == nil ? .absent(key: keys.clusterID) : hasID])
        }
    }

    /// - Parameter oldestEntry: the key of the oldest entry in etcd.
    private func refusal(_ view: LogView, oldestEntry: String?) -> RecoveryProblem? {
        if view.contains(source) { return .nothingLost }
        if view.head.position.controllerEpoch > source.position.controllerEpoch { return .newerLog }
        if view.head.endOffset <= source.endOffset { return nil }
        // A longer log is known to be another one only if no snapshot has replaced the entries that show it.
        guard let oldestEntry, oldestEntry <= keys.entry(at: source.endOffset) else { return .newerLog }
        return view.head.endOffset - source.endOffset < MetadataRecovery.skipped.offsets ? nil : .newerLog
    }

    // MARK: Storing

    private func records() -> [MetadataRecord] {
        let records = image.snapshotRecords().compactMap { record -> MetadataRecord? in
            if case .producerIds = record { return nil }
            guard case .partition(var partition) = record else { return record }
            partition.state.leaderEpoch = LeaderEpoch(
                partition.state.leaderEpoch.rawValue &+ MetadataRecovery.skipped.epochs)
            partition.state.partitionEpoch &+= MetadataRecovery.skipped.epochs
            return .partition(partition)
        }
        let nextID = image.nextProducerId &+ MetadataRecovery.skipped.producerIDs
        return records + [.producerIds(ProducerIdsRecord(brokerId: .none, brokerEpoch: .unknown, nextId: nextID))]
    }

    private func storeImage() {
        let position = MetadataPosition(
            offset: source.position.offset &+ MetadataRecovery.skipped.offsets,
            controllerEpoch: source.position.controllerEpoch &+ 1)
        let bytes = RecordList.encode(records())
        let snapshot = StoredSnapshot(
            newest: AppliedEntry(id: client.makeID(), position: position), writer: client.makeID(),
            parts: StoredParts(of: bytes, partSize: client.partSize))
        let prefix = keys.snapshotParts(endingAt: snapshot.newest.endOffset, writer: snapshot.writer)
        client.store(bytes, as: snapshot.parts, under: prefix) { [self] error in
            if let error { return then(.unavailable(error)) }
            replaceLog(by: snapshot, roundsLeft: MetadataRecovery.rounds)
        }
    }

    private func replaceLog(by snapshot: StoredSnapshot, roundsLeft: Int, after error: EtcdError? = nil) {
        whenLost { [self] conditions in
            guard roundsLeft > 0 else { return then(error.map { .unavailable($0) } ?? .changing) }
            let end = snapshot.newest.endOffset
            let parts = snapshot.parts.arePresent(under: keys.snapshotParts(endingAt: end, writer: snapshot.writer))
            let deletions = keys.outdated(by: end).map { EtcdTransaction.Operation.delete($0) }
            let values: [EtcdTransaction.Operation] = [
                .put(key: keys.clusterID, value: clusterID), .put(key: keys.formerLogs, value: formerLogs),
                .put(key: keys.head, value: snapshot.newest.encoded),
                .put(key: keys.snapshot(endingAt: end), value: snapshot.encoded),
            ]
            // Whatever the outcome, what is in etcd then counts.
            client.run(EtcdTransaction(if: conditions + parts, deletions + values), attempts: 1) { [self] result in
                let error: EtcdError? = if case .failure(let error) = result { error } else { nil }
                replaceLog(by: snapshot, roundsLeft: roundsLeft - 1, after: error)
            }
        }
    }
}

/// Why a broker has not recovered the log.
public enum RecoveryProblem: Error, Sendable, Equatable {
    case nothingLost
    case newerLog
    /// The name belongs to another cluster.
    case taken(clusterID: String)
    case unreadable
    /// Other brokers append to the restored log all the time.
    case changing
    /// The log may have been recovered all the same.
    case unavailable(EtcdError)
}

extension RecoveryProblem: CustomStringConvertible {
    public var description: String {
        switch self {
        case .nothingLost: "there is nothing to recover: etcd has all the metadata that this broker has"
        case .newerLog: "etcd has newer metadata than this broker"
        case .taken(let clusterID): "the name of this cluster belongs to the cluster \(clusterID) in etcd now"
        case .unreadable: "this broker cannot read the metadata in etcd"
        case .changing: "other brokers keep changing the metadata in etcd: stop those that were started after the loss"
        case .unavailable(let error): "\(error)"
        }
    }
}
