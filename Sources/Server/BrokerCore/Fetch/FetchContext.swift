import MartletBytes
import MartletClocks
import MartletCollections
import MartletKafkaProtocol
import MartletMetadata
import MartletPartitions
import MartletQuotas

/// The partitions of a fetch session (KIP-227), or of requests without a session.
///
/// A partition is *dirty* if the next response may have to include it: because the client changed its request for it,
/// because its high watermark or log start offset moved, or because its last response was an error, had records, or had
/// no space for them. An incremental fetch looks only at dirty partitions, so its cost depends on what has changed, not
/// on how many partitions the session has.
final class FetchContext {
    /// The session's ID; 0 without a session.
    let id: Int32
    /// Whether the requests of the session name topics by ID.
    let usesTopicIDs: Bool
    /// Whether a follower has opened the session. It may then evict a consumer's session that is in use.
    let isPrivileged: Bool
    /// The registration of the follower that has the session. The leaders of its partitions must be notified of a new
    /// one.
    var replicaEpoch = BrokerEpoch.unknown {
        didSet { if replicaEpoch != oldValue { partitions.all.forEach(markDirty) } }
    }
    /// The only principal that may use the session; nil without an authorizer.
    var owner: Principal?
    /// The user against whose share of the cache the session counts.
    var stateOwner = StateOwner.anonymous
    /// The generation of the ACLs. A change marks all partitions dirty, so that the client learns of a lost permission.
    var aclGeneration = 0 {
        didSet { if aclGeneration != oldValue { partitions.all.forEach(markDirty) } }
    }
    /// Whether a context without a session outlasts its request: see `SessionlessContexts`.
    var isKept = false
    /// The epoch that the session's next request must have.
    var nextEpoch: Int32 = 1
    /// When the last request arrived.
    var lastUsed: MonotonicTime
    private(set) var partitions = FetchInterests()
    /// The approximate memory of a session's partitions.
    private(set) var memoryBytes = 0
    private var dirty = Deque<FetchInterest>()
    /// The fetch that waits until this context has enough for a response.
    var parked: (any ParkedFetch)?
    /// Bytes that have arrived since a fetch began to read. The fetch counts them when it parks. Otherwise:
    ///
    /// 1. An incremental fetch reads its one dirty partition, A, and waits for the shard that owns it.
    /// 2. Records arrive in partition B. No fetch is parked, so none is woken.
    /// 3. A has nothing, and the fetch parks. The records of B wait until its time is up.
    var arrivedBytes = 0
    let copies = FetchCopies()

    init(id: Int32, usesTopicIDs: Bool, isPrivileged: Bool, now: MonotonicTime) {
        self.id = id
        self.usesTopicIDs = usesTopicIDs
        self.isPrivileged = isPrivileged
        lastUsed = now
    }

    /// Whether this is a session, in which responses contain only what changed since the last one.
    var isSession: Bool { id != 0 }

    /// Applies a request: removes the forgotten partitions, and adds or updates the others, which become dirty. Without a
    /// session the request names all partitions.
    func update(_ targets: [FetchTarget], forgotten: [FetchKey]) {
        guard isSession else {
            partitions.replace(with: targets, in: self)
            return
        }
        for key in forgotten {
            guard let partition = partitions.remove(key) else { continue }
            memoryBytes -= partition.target.memoryBytes
            partition.withdraw()
        }
        for target in targets {
            if let known = partitions[target.key] {
                // In a new leader epoch the follower has discarded the offsets that it was sent.
                let isNewEpoch = known.target.wanted.currentLeaderEpoch != target.wanted.currentLeaderEpoch
                // A follower that asks for the same offset again may have ignored the last response, as during a repair.
                let isRepeated = isPrivileged && known.target.wanted.fetchOffset == target.wanted.fetchOffset
                if isNewEpoch || isRepeated { known.sentHighWatermark = -1 }
                known.target = target
                markDirty(known)
            } else {
                let partition = partitions.append(target, in: self)
                memoryBytes += target.memoryBytes
                markDirty(partition)
            }
        }
    }

    /// Marks a partition that has changed as dirty, and notifies the parked fetch.
    ///
    /// - Parameter bytes: `Int.max` if their number is not known.
    func arrived(bytes: Int, in partition: FetchInterest) {
        markDirty(partition)
        partition.idleOffsets = nil
        arrivedBytes += min(bytes, Int.max - arrivedBytes)
        parked?.arrived(bytes: bytes)
    }

    func markDirty(_ partition: FetchInterest) {
        // Only incremental fetches, which need a session, use the list of dirty partitions.
        guard isSession, !partition.isDirty, !partition.isWithdrawn else { return }
        partition.isDirty = true
        dirty.append(partition)
    }

    /// Empties the list of dirty partitions into `reads`. After reading, the caller marks those again that the next
    /// response has to include.
    func takeDirty(into reads: inout [PartitionRead]) {
        while let partition = dirty.popFirst() {
            partition.isDirty = false
            if !partition.isWithdrawn { reads.append(PartitionRead(partition)) }
        }
    }

    /// Removes all partitions and ends their subscriptions.
    func close() {
        partitions.removeAll()
        if isSession { dirty.removeAll() }
        memoryBytes = 0
    }
}

/// A fetch that waits for records.
protocol ParkedFetch: AnyObject {
    var isOfFollower: Bool { get }
    /// Called when partitions that the fetch follows have `bytes` more to read.
    func arrived(bytes: Int)
    /// Called once for each `FetchManager.wake`.
    func readAgain()
}
