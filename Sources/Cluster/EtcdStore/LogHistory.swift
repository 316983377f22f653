import MartletMetadata

/// Judges whether etcd still has the log that this broker has followed. An etcd that was restored from a backup lacks
/// entries, or has others in their place.
struct LogHistory {
    /// How many looks in a row must find that etcd lacks entries before that is believed: a response may be an old one.
    private static let looksThatProve = 10

    /// An entry that an earlier run has delivered, and that the log therefore has to contain; nil once that is checked.
    private(set) var remembered: AppliedEntry?
    /// How many looks in a row have found that etcd lacks entries.
    private var doubts = 0

    var isDoubted: Bool { doubts > 0 }

    init(remembered: AppliedEntry?) { self.remembered = remembered == AppliedEntry.none ? nil : remembered }

    /// Judges a log that ends with `newest`, after everything has been delivered.
    ///
    /// - Returns: whether it contains what an earlier run has delivered.
    mutating func isComplete(upTo newest: AppliedEntry) -> Bool {
        if let remembered, remembered.endOffset > newest.endOffset { return false }
        doubts = 0
        return true
    }

    /// Judges entries that are about to be delivered.
    mutating func problem(with entries: [MetadataEntry], upTo last: AppliedEntry) -> EtcdLogProblem? {
        guard let remembered, last.endOffset >= remembered.endOffset else { return nil }
        guard entries.contains(where: { $0.id == remembered.id }) else {
            return .otherHistory("record \(remembered.position.offset) belongs to another change")
        }
        self.remembered = nil
        return nil
    }

    /// A snapshot replaces all entries up to `last`, so that they cannot be compared any more.
    mutating func skip(to last: AppliedEntry) {
        if let remembered, last.endOffset >= remembered.endOffset { self.remembered = nil }
    }

    /// Notes that a look has found a log that ends with `head`, too early.
    ///
    /// - Returns: the problem if that is proven now.
    mutating func doubt(head: AppliedEntry, newest: AppliedEntry) -> EtcdLogProblem? {
        let known = max(newest.position.offset, remembered?.position.offset ?? -1)
        return doubt("it ends with record \(head.position.offset), but record \(known) was there")
    }

    mutating func doubt(_ evidence: String) -> EtcdLogProblem? {
        doubts += 1
        return doubts < LogHistory.looksThatProve ? nil : .otherHistory(evidence)
    }
}
