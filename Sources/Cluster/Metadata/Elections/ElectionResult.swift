import MartletBytes

/// What the last comparison of a partition's logs has found. The metadata keeps it until all replicas are in sync.
public struct ElectionResult: Sendable, Equatable {
    public enum Kind: UInt8, Sendable {
        /// The logs included that of an eligible replica, or that of the last leader if none was eligible.
        case clean = 0
        case unclean = 1
        /// An offline recovery has made the best replicas eligible. The first of them that starts will lead.
        case offline = 2
    }

    public var kind: Kind
    /// The epoch that the election has begun; `unknown` for an offline recovery.
    public let leaderEpoch: LeaderEpoch
    /// Another replica had deleted the records before this offset, so the leader has to delete them too.
    public let startOffset: Int64
    /// The replicas that may have acknowledged records which the leader lacks, because they were absent or had a diverging log.
    /// Each stays in the list until it is in sync.
    public var doubtedReplicas: [NodeID]

    public init(kind: Kind, leaderEpoch: LeaderEpoch, startOffset: Int64 = 0, doubtedReplicas: [NodeID] = []) {
        self.kind = kind
        self.leaderEpoch = leaderEpoch
        self.startOffset = startOffset
        self.doubtedReplicas = doubtedReplicas
    }
}

extension PartitionState {
    /// The replicas that may have acknowledged records which an elected leader lacked.
    public var doubtedReplicas: [NodeID] { election?.doubtedReplicas ?? [] }

    /// The result of the comparison that has elected the present leader; nil if it was elected without one.
    public var electionOfLeader: ElectionResult? { election?.leaderEpoch == leaderEpoch ? election : nil }

    /// The replicas of which a clean election needs one: the in-sync and eligible ones, or else the last leader.
    public var cleanCandidates: [NodeID] {
        let eligible = inSyncReplicas + eligibleLeaderReplicas
        return eligible.isEmpty ? replicas.filter { $0 == lastKnownLeader } : eligible
    }

    /// Whether there are several logs, which no offline recovery has just compared.
    public var hasLogsToCompare: Bool { replicas.count > 1 && election?.kind != .offline }
}
