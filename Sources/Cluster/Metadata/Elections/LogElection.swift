import MartletBytes

/// Finds the replicas of a partition that have the best log, for an election or an offline recovery.
///
/// As in Kafka's unclean recovery (KIP-966), the highest leader epoch wins, and then the highest end offset. Of equal logs an
/// intact one wins, and then the one with the highest start: the others have missed a deletion. Before that, candidates are
/// ruled out by what is known of damage and of committed records.
public struct LogElection {
    public struct Candidate: Sendable {
        public let broker: NodeID
        public let log: ReplicaLog
        /// The leader epoch in which the broker has led last, if its own copy of the metadata shows it as the last leader; else
        /// `unknown`.
        let ledIn: LeaderEpoch
        /// Whether the metadata says that the replica has all committed records. An offline recovery does not rely on that.
        public var isEligible = false
        /// The replica knows that its records before this offset are committed. Later ones may be committed too.
        public var highWatermark: Int64 = 0
        /// The offset after the last record that is known to be damaged; 0 if there is none. It may be past the log's end.
        public var damageEndOffset: Int64 = 0

        public init(broker: NodeID, log: ReplicaLog, ledIn: LeaderEpoch = .unknown) {
            self.broker = broker
            self.log = log
            self.ledIn = ledIn
        }

        public var isIntact: Bool { damageEndOffset == 0 }
    }

    /// The brokers that have the best log, in the order of the candidates. Empty if there is no candidate.
    public let winners: [NodeID]

    public init(_ candidates: [Candidate]) {
        let remaining = LogElection.withCommittedRecords(LogElection.repairable(candidates))
        let best = LogElection.best(of: remaining)?.log
        var equals = remaining.filter { $0.log.lastEpoch == best?.lastEpoch && $0.log.endOffset == best?.endOffset }
        if equals.contains(where: \.isIntact) { equals.removeAll { !$0.isIntact } }
        let start = equals.map(\.log.startOffset).max()
        winners = equals.filter { $0.log.startOffset == start }.map(\.broker)
    }

    /// Rules out the logs that have damage past the end of an intact, eligible one. Those offsets were never committed, and
    /// followers could not fetch past them.
    private static func repairable(_ candidates: [Candidate]) -> [Candidate] {
        let intactEnd = candidates.filter { $0.isEligible && $0.isIntact }.map(\.log.endOffset).max()
        guard let intactEnd else { return candidates }
        return candidates.filter { $0.damageEndOffset <= intactEnd || $0.highWatermark > intactEnd }
    }

    /// Keeps the logs that have all records below every high watermark, and that extend an eligible one of that kind.
    /// The highest epoch alone would be unsafe:
    ///
    /// 1. A writes offset 5 in epoch 1. B leads in epoch 2, writes another offset 5, and dies. Neither is committed.
    /// 2. A leads in epoch 3, and commits its record without writing a new one.
    /// 3. All brokers restart. B has the highest epoch, and lacks the committed record.
    private static func withCommittedRecords(_ candidates: [Candidate]) -> [Candidate] {
        let complete = candidates.filter { candidate in
            candidates.allSatisfy { candidate.log.hasRecords(of: $0.log, before: $0.highWatermark) }
        }
        guard !complete.isEmpty else { return candidates }
        let eligible = complete.filter(\.isEligible)
        guard !eligible.isEmpty else { return complete }
        return complete.filter { candidate in eligible.contains { candidate.log.extends($0.log) } }
    }

    private static func best(of candidates: [Candidate]) -> Candidate? {
        guard var best = candidates.max(by: { $0.rank < $1.rank }) else { return nil }
        // A leader commits records of earlier epochs before it has any of its own. They count, and not those that a leader in
        // between has written in their place and never committed.
        let reached = candidates.filter { $0.rank == best.rank }.reduce(best.log.lastEpoch) { max($0, $1.ledIn) }
        let later = candidates.filter { $0.ledIn > reached && best.log.contradicts($0.log) }
        if let leader = later.max(by: { $0.ledIn < $1.ledIn }) { best = leader }
        // Retention and DeleteRecords can leave a log without records, and so without an epoch.
        let emptied = candidates.filter { $0.log.epochs.isEmpty && $0.log.endOffset >= best.log.endOffset }
        return emptied.max { $0.rank < $1.rank } ?? best
    }
}

extension LogElection.Candidate {
    fileprivate var rank: (LeaderEpoch, Int64) { (log.lastEpoch, log.endOffset) }
}

extension ReplicaLog {
    /// Whether this log has records of a later epoch where the other one has its last records.
    fileprivate func contradicts(_ other: ReplicaLog) -> Bool {
        guard !other.epochs.isEmpty, let next = epochs.first(where: { $0.epoch > other.lastEpoch }) else {
            return false
        }
        return next.offset < other.endOffset
    }
}
