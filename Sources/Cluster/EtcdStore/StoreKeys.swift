import MartletMetadata

/// The keys of a cluster in etcd. Offsets have 20 digits, so that keys are ordered as their offsets are.
struct StoreKeys: Sendable {
    /// Ends with `/`.
    let prefix: String

    /// The newest entry, without its records. A proposal compares and replaces this key.
    var head: String { prefix + "head" }

    /// The id of the cluster.
    var clusterID: String { prefix + "cluster-id" }

    /// The id of the first entry, if the log began with a broker that was alone; see `LogFounder`.
    var origin: String { prefix + "origin" }

    /// How much was recovered of the logs that etcd has lost; see `FormerLogs`.
    var formerLogs: String { prefix + "former-logs" }

    /// The controller epoch of the log in another etcd that has replaced this one; see `LogGeneration`.
    var successor: String { prefix + "successor" }

    /// The broker that may append, if there is such a key; see `FairnessLease`.
    var turn: String { prefix + "turn" }

    /// Holds if an entry is the newest one.
    func headIs(_ entry: AppliedEntry) -> EtcdTransaction.Condition {
        entry == .none ? .absent(key: head) : .equals(key: head, value: entry.encoded)
    }

    // MARK: Entries

    var log: String { prefix + "log/" }

    /// The entry whose first record has this offset.
    func entry(at offset: Int64) -> String { log + StoreKeys.digits(offset) }

    func entries(from offset: Int64) -> EtcdKeys {
        EtcdKeys(entry(at: offset), upTo: EtcdKeys.under(log).end)
    }

    /// The records of an entry that is too large for one value. They can only belong to an entry at this offset, so they
    /// are deleted together with the entries.
    func body(of id: ProposalID, at offset: Int64) -> String {
        "\(prefix)body/\(StoreKeys.digits(offset))/\(id.value)/"
    }

    // MARK: Snapshots

    var snapshots: EtcdKeys { .under(prefix + "snapshot/") }

    /// The description of a complete snapshot. `endOffset` is the offset after the last record that it includes.
    func snapshot(endingAt endOffset: Int64) -> String { "\(prefix)snapshot/\(StoreKeys.digits(endOffset))" }

    func snapshotParts(endingAt endOffset: Int64, writer: ProposalID) -> String {
        "\(snapshot(endingAt: endOffset))/\(writer.value)/"
    }

    /// The end offset of a snapshot, from the key of its description; nil for the key of a part.
    func snapshotEnd(_ key: String) -> Int64? {
        let start = prefix + "snapshot/"
        guard key.hasPrefix(start), key.utf8.count == start.utf8.count + StoreKeys.offsetDigits else { return nil }
        return Int64(key.dropFirst(start.count))
    }

    /// Everything that is not needed any more when a snapshot is the oldest one that is kept.
    func outdated(by endOffset: Int64) -> [EtcdKeys] {
        [
            EtcdKeys(log, upTo: entry(at: endOffset)),
            EtcdKeys(prefix + "body/", upTo: "\(prefix)body/\(StoreKeys.digits(endOffset))"),
            EtcdKeys(prefix + "snapshot/", upTo: snapshot(endingAt: endOffset)),
        ]
    }

    private static let offsetDigits = 20

    private static func digits(_ offset: Int64) -> String {
        let text = String(offset)
        return String(repeating: "0", count: max(0, offsetDigits - text.utf8.count)) + text
    }
}
