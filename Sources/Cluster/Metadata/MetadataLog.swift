import MartletBytes
import MartletClocks

/// The log of the cluster's metadata. All followers see the same entries in the same order.
///
/// No call blocks. Completions and deliveries run at once or later, on the caller's thread. If the outcome of a write
/// is unknown, the back end finds it out itself; callers only see the cases of `ProposalOutcome`.
public protocol MetadataLog: AnyObject {
    /// Delivers the present entries, then each new one, in order and without gaps. Call it once, before the first
    /// proposal.
    ///
    /// - Parameters:
    ///   - deliver: usually `MetadataFollower.receive`.
    ///   - caughtUp: runs when all entries have been delivered that the log held at the time of the call.
    func follow(_ deliver: @escaping (MetadataDelivery) -> Void, caughtUp: @escaping () -> Void)

    /// Appends records as one entry, all or none, if `predecessor` is still the newest entry. Only one proposal may be
    /// under way.
    ///
    /// - Parameters:
    ///   - records: the records of one decision, or of several decisions that were made one after the other. If there
    ///     are none, nothing is appended, and the outcome tells whether `predecessor` is the newest entry.
    ///   - predecessor: the newest entry at the time of the decision.
    ///   - completion: runs after the follower has got the new entry, or the other entries that came first.
    func propose(
        _ records: [MetadataRecord], behind predecessor: ProposalID, now: WallTime,
        completion: @escaping (ProposalOutcome) -> Void)

    /// Whether a new snapshot should be written, because of the size of the entries since the last one, or of its age.
    func wantsSnapshot(now: WallTime) -> Bool

    /// Stores a snapshot of an image. The entries that lead to it may then be dropped.
    ///
    /// - Parameter completion: gets the reason if no snapshot was written. The log goes on without it.
    func writeSnapshot(of image: ClusterImage, now: WallTime, completion: @escaping (_ problem: String?) -> Void)

    /// Removes all entries and snapshots before an offset, because they have secrets. A snapshot takes their place.
    ///
    /// - Parameters:
    ///   - image: that of the newest entry, which ends at `offset` or later.
    ///   - completion: gets the reason if they may still be there. The call can be repeated.
    func eraseHistory(
        before offset: Int64, keeping image: ClusterImage, now: WallTime,
        completion: @escaping (_ problem: String?) -> Void)

    /// Closes the log after all earlier calls have been completed. Later proposals are refused.
    ///
    /// - Parameter completion: gets the reason if the log could not be closed cleanly.
    func close(now: WallTime, completion: @escaping (_ problem: String?) -> Void)
}

/// The outcome of a proposal.
public enum ProposalOutcome: Sendable, Equatable {
    /// The records survive a crash. The value is the position of the last record.
    case stored(MetadataPosition)
    /// Another entry came first, and has been delivered. The decision has to be made again with the newer image.
    case overtaken
    /// There is no space for the records, and nothing was changed. Smaller proposals, or the same one later, may
    /// succeed.
    case refused(String)
    /// The log cannot be written. Each later proposal first tries to repair it. If the entry turns out to be in the log
    /// after all, it is delivered like an entry of another controller.
    case failed(String)
}

/// Identifies a proposal, and the entry that it becomes.
public struct ProposalID: Hashable, Sendable {
    public let value: UUID

    public init(_ value: UUID) { self.value = value }

    /// The predecessor of the first entry.
    public static let none = ProposalID(.zero)
}

/// One entry of the log.
public struct MetadataEntry: Sendable, Equatable {
    public var id: ProposalID
    /// The entry before this one. A follower whose newest entry is another one has missed entries, or follows another
    /// log.
    public var predecessor: ProposalID
    public var batch: MetadataBatch

    public init(id: ProposalID, predecessor: ProposalID, batch: MetadataBatch) {
        self.id = id
        self.predecessor = predecessor
        self.batch = batch
    }
}

/// What the log delivers to its follower.
public enum MetadataDelivery: Sendable, Equatable {
    /// Entries that follow one another.
    case entries([MetadataEntry])
    /// A part of a snapshot. The complete snapshot replaces everything that was delivered before it.
    case snapshot(MetadataSnapshotPart)
}

/// Some records of a snapshot. The parts come in order, and no entry comes between them.
public struct MetadataSnapshotPart: Sendable, Equatable {
    /// The last entry that the snapshot includes.
    public var entry: ProposalID
    public var content: MetadataSnapshot
    /// True for the first part. An earlier snapshot that is still incomplete is dropped then.
    public var isFirst: Bool
    public var isLast: Bool

    public init(entry: ProposalID, content: MetadataSnapshot, isFirst: Bool = true, isLast: Bool = true) {
        self.entry = entry
        self.content = content
        self.isFirst = isFirst
        self.isLast = isLast
    }
}

/// Records that one controller has appended together.
public struct MetadataBatch: Sendable, Equatable {
    public var firstOffset: Int64
    public var controllerEpoch: Int32
    /// When they were appended, in milliseconds since 1970.
    public var time: Int64
    /// At least one.
    public var records: [MetadataRecord]

    public init(firstOffset: Int64, controllerEpoch: Int32, time: Int64, records: [MetadataRecord]) {
        self.firstOffset = firstOffset
        self.controllerEpoch = controllerEpoch
        self.time = time
        self.records = records
    }

    /// The offset after the last record.
    public var endOffset: Int64 { firstOffset + Int64(records.count) }
}

/// The metadata at one position of the log, as the records that make it from an empty image.
public struct MetadataSnapshot: Sendable, Equatable {
    /// The position of the last record that the snapshot includes.
    public var position: MetadataPosition
    public var records: [MetadataRecord]

    public init(position: MetadataPosition, records: [MetadataRecord]) {
        self.position = position
        self.records = records
    }

    /// The snapshot of an image.
    public init(_ image: ClusterImage) {
        position = image.position
        records = image.snapshotRecords()
    }
}
