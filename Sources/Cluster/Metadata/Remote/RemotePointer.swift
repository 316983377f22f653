public import MartletBytes

/// The random id of a cluster's part of a bucket. The cluster id would not do, because containers often share one.
public struct StoreID: Hashable, Sendable, CustomStringConvertible {
    public let rawValue: UInt64

    public init(_ rawValue: UInt64) { self.rawValue = rawValue }

    /// Reads 16 hexadecimal digits in lowercase. Returns nil for any other text.
    public init?(text: some StringProtocol) {
        guard let value = UInt64(text, radix: 16), value.fixedWidthHexadecimal == text else { return nil }
        rawValue = value
    }

    public var description: String { rawValue.fixedWidthHexadecimal }
}

extension UInt64 {
    /// 16 digits in lowercase.
    public var fixedWidthHexadecimal: String {
        let digits = String(self, radix: 16)
        return String(repeating: "0", count: 16 - digits.count) + digits
    }
}

/// Names an object with records or manifests. An object never changes.
public struct RemoteObjectID: Hashable, Sendable {
    /// A restored cluster refers to objects of another store until it has uploaded its own.
    public var store: StoreID
    /// The round of that store in which the upload began. Garbage collection judges the object's age by it.
    public var round: Int64
    public var random: UInt64

    public init(store: StoreID, round: Int64, random: UInt64) {
        self.store = store
        self.round = round
        self.random = random
    }
}

/// A part of an object.
public struct ObjectRange: Hashable, Sendable {
    public var object: RemoteObjectID
    /// Positions in the object. The range is not empty.
    public var bytes: Range<Int>
    /// The CRC-32C of these bytes.
    public var checksum: UInt32

    public init(object: RemoteObjectID, bytes: Range<Int>, checksum: UInt32) {
        self.object = object
        self.bytes = bytes
        self.checksum = checksum
    }
}

/// What the bucket has of one partition.
public struct RemotePointer: Sendable, Equatable {
    /// The bucket has all records of these offsets, except those that compaction has removed. Neither bound ever falls.
    public var offsets: Range<Int64> = 0..<0
    /// The leader epoch of the last record; unknown if there is none.
    public var lastEpoch = LeaderEpoch.unknown
    /// The bytes of the records.
    public var size: Int64 = 0
    /// The list of the objects that have the records; nil if `offsets` is empty.
    public var manifest: ObjectRange?
    /// Set while the partition's leader must not serve, because it has to bring its log in line with the bucket first.
    public var recovery: PendingRecovery?
    /// Whether the replicas may remove these records from their disks. A leader sets it for a topic with
    /// `remote.storage.enable` when the uploads have first caught up with its log. From then on no full copy is needed, for
    /// which the disk would have to have all records. It is false if `offsets` is empty.
    public var isTiered = false
    /// For a tiered partition, no record has a larger timestamp than this. Milliseconds since 1970, or -1.
    /// A record without a timestamp may have been written later.
    public var maxTimestamp: Int64 = -1

    /// The pointer of a partition of which nothing was uploaded yet.
    public init() {}
}

/// What a leader has to do after it has downloaded the records that it lacked.
public struct PendingRecovery: Sendable, Equatable {
    /// Whether it ends the transactions that are open in its log, because their markers may be lost. Otherwise:
    ///
    /// 1. A producer writes offset 5, the bucket gets it, and the transaction is aborted by a marker at offset 6.
    /// 2. All replicas are lost. The new leader downloads offset 5, and takes the transaction for open.
    /// 3. The producer's next transaction commits, and its marker makes offset 5 visible.
    ///
    /// They are aborted, unless their coordinators know them to be committed.
    /// After the restore of a complete point no marker is lost, and the coordinators end these transactions.
    public var abortsTransactions: Bool
    /// The log is advanced to this offset if it ends earlier. Groups may have committed offsets up to there, and would
    /// skip new records that got lower ones.
    public var minimumEndOffset: Int64
    /// Whether an operator has accepted the loss of the records that are damaged in the bucket. A broker that does not know
    /// this flag ignores it, and does not serve the partition.
    public var skipsDamage = false
    /// In a topic that is being restored, the epoch of the leader that has done all this, and waits for the other partitions.
    public var finishedInEpoch: LeaderEpoch?

    public init(abortsTransactions: Bool, minimumEndOffset: Int64 = 0) {
        self.abortsTransactions = abortsTransactions
        self.minimumEndOffset = minimumEndOffset
    }
}
