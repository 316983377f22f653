import MartletBytes
import MartletMetadata

/// Stores a copy of the metadata as the new beginning of a log that etcd has lost.
///
/// One transaction replaces the log. Until then etcd only gets the parts of a snapshot that nothing names, so a recovery may be
/// repeated after a crash at any moment.
final class MetadataRecovery {
    /// When the log in etcd is replaced.
    enum Condition {
        /// It has lost this entry, and has nothing newer.
        case lacks(AppliedEntry)
        /// It is the log that the operator has seen.
        case endsWith(AppliedEntry)

        var entry: AppliedEntry {
            switch self {
            case .lacks(let entry), .endsWith(let entry): entry
            }
        }
    }

    /// How often a request is sent.
    private static let attempts = 4
    /// How often the log is compared and replaced. A broker that follows the restored log may append in between.
    private static let rounds = 8

    private let client: RepeatingClient
    private let keys: StoreKeys
    private let replacement: LogReplacement
    private let condition: Condition
    private let clusterID: [UInt8]
    /// The value of the key `former-logs` after the recovery.
    private let formerLogs: [UInt8]
    private let completion: (RecoveryProblem?) -> Void

    /// - Parameter completion: gets the reason if the log is not recovered.
    init(
        _ client: RepeatingClient, _ keys: StoreKeys, _ replacement: LogReplacement, if condition: Condition,
        completion: @escaping (RecoveryProblem?) -> Void
    ) {
        self.client = client
        self.keys = keys
        self.replacement = replacement
        self.condition = condition
        formerLogs = replacement.formerLogs.encoded
        clusterID = Array(replacement.clusterID.utf8)
        self.completion = completion
    }

    /// - Parameter begin: runs when the condition is found to hold, before anything is stored. A problem ends the recovery.
    func run(isDryRun: Bool, begin: @escaping () -> RecoveryProblem? = { nil }) {
        whenLost { [self] _ in
            if isDryRun { return completion(nil) }
            if let problem = begin() { completion(problem) } else { storeImage() }
        }
    }

    // MARK: Comparing

    /// Compares the log in etcd with the condition. Unless that holds, the recovery ends here.
    ///
    /// - Parameter next: gets conditions that hold as long as etcd has the same log.
    private func whenLost(_ next: @escaping ([EtcdTransaction.Condition]) -> Void) {
        let reads: [EtcdTransaction.Operation] = [
            .read(EtcdKeys(keys.clusterID)), .read(EtcdKeys(keys.formerLogs)),
            .read(keys.entries(from: 0), limit: 1, namesOnly: true),
        ]
        let look = LogView.operations(behind: condition.entry.endOffset, limit: 1, keys)
        client.run(EtcdTransaction(reads + look), attempts: MetadataRecovery.attempts) { [self] result in
            var response: EtcdResponse
            do throws(EtcdError) { response = try result.get() } catch { return completion(.unavailable(error)) }
            let found = response.reads.prefix(reads.count).map(\.first)
            response.reads.removeFirst(found.count)
            guard found.count == reads.count, let view = try? LogView(response) else { return completion(.unreadable) }
            if let other = found[0]?.value, other != clusterID {
                return completion(.taken(clusterID: String(decoding: other, as: UTF8.self)))
            }
            // This recovery has succeeded, or another one from the same entry.
            if found[1]?.value == formerLogs { return completion(nil) }
            if let problem = refusal(view, oldestEntry: found[2]?.key) { return completion(problem) }
            let hasID = EtcdTransaction.Condition.equals(key: keys.clusterID, value: clusterID)
            next([keys.headIs(view.head), found[0] == nil ? .absent(key: keys.clusterID) : hasID])
        }
    }

    /// - Parameter oldestEntry: the key of the oldest entry in etcd.
    private func refusal(_ view: LogView, oldestEntry: String?) -> RecoveryProblem? {
        let source = condition.entry
        if case .endsWith = condition { return view.head == source ? nil : .changing }
        if view.contains(source) { return .nothingLost }
        if view.head.position.controllerEpoch > source.position.controllerEpoch { return .newerLog }
        if view.head.endOffset <= source.endOffset { return nil }
        // A longer log is known to be another one only if no snapshot has replaced the entries that show it.
        guard let oldestEntry, oldestEntry <= keys.entry(at: source.endOffset) else { return .newerLog }
        return view.head.endOffset - source.endOffset < LogReplacement.skipped.offsets ? nil : .newerLog
    }

    // MARK: Storing

    private func storeImage() {
        let bytes = RecordList.encode(replacement.snapshotRecords)
        let snapshot = StoredSnapshot(
            newest: AppliedEntry(id: client.makeID(), position: replacement.position), writer: client.makeID(),
            parts: StoredParts(of: bytes, partSize: client.partSize))
        let prefix = keys.snapshotParts(endingAt: snapshot.newest.endOffset, writer: snapshot.writer)
        client.store(bytes, as: snapshot.parts, under: prefix) { [self] error in
            if let error { return completion(.unavailable(error)) }
            replaceLog(by: snapshot, roundsLeft: MetadataRecovery.rounds)
        }
    }

    private func replaceLog(by snapshot: StoredSnapshot, roundsLeft: Int, after error: EtcdError? = nil) {
        whenLost { [self] conditions in
            guard roundsLeft > 0 else { return completion(error.map { .unavailable($0) } ?? .changing) }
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

/// Why the log was not recovered.
public enum RecoveryProblem: Error, Sendable, Equatable {
    case nothingLost
    case newerLog
    /// The broker has applied another entry since it was asked.
    case outdated
    /// The name belongs to another cluster.
    case taken(clusterID: String)
    case unreadable
    /// Other brokers append to the restored log all the time.
    case changing
    /// These brokers have leases, and the recovery is an offline one.
    case running([NodeID])
    /// The log may have been recovered all the same.
    case unavailable(EtcdError)
}

extension RecoveryProblem: CustomStringConvertible {
    public var description: String {
        switch self {
        case .nothingLost: "there is nothing to recover: etcd has all the metadata that this broker has"
        case .newerLog: "etcd has newer metadata than this broker"
        case .outdated: "this broker has got newer metadata a moment ago: run the command again"
        case .taken(let clusterID): "the name of this cluster belongs to the cluster \(clusterID) in etcd now"
        case .unreadable: "the metadata in etcd cannot be read"
        case .changing: "other brokers keep changing the metadata in etcd: stop those that were started after the loss"
        case .running(let brokers):
            "brokers are running (\(brokers.map(\.description).joined(separator: ", "))): stop them and export them, or run "
                + "'martlet cluster recover' without files"
        case .unavailable(let error): "\(error)"
        }
    }
}
