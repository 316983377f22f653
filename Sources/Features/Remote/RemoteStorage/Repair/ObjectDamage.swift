import MartletBytes
import MartletMetadata

/// An object in which a partition's part may be missing or corrupt. A pack counts once for each of its partitions.
public struct DamagedObject: Sendable, Hashable, Comparable {
    /// The most that a round is given, and that a broker remembers between two rounds.
    static let mostPerRound = 10_000

    public let partition: TopicIDPartition
    public let object: RemoteObjectID

    public init(partition: TopicIDPartition, object: RemoteObjectID) {
        self.partition = partition
        self.object = object
    }

    /// Returns nil unless the error says that an object with records or manifests is damaged.
    public init?(partition: TopicIDPartition, error: RemoteError) {
        guard let object = error.damagedObject else { return nil }
        self.init(partition: partition, object: object)
    }

    public static func < (left: DamagedObject, right: DamagedObject) -> Bool { left.order < right.order }

    private var order: (UUID, Int32, Int64, UInt64) {
        (partition.topicID, partition.partition, object.round, object.random)
    }
}

/// What is known about a damaged object.
public struct ObjectDamage: Sendable, Equatable {
    /// The raw values are those of the response to BackupRound. If parts of an object differ, the highest one counts.
    public enum State: Int8, Sendable {
        /// A read or a listing has shown damage, and the leader has not looked yet.
        case suspected
        /// The object can be read, or the partition no longer refers to it.
        case harmless
        case repaired
        /// All replicas have responded, and none has the records.
        case lost
        /// The repair needs another round, a full copy, or a replica that has not responded.
        case repairing
    }

    public let id: DamagedObject
    public var state: State
    /// From the first affected offset to the end of the last; empty if that is not known.
    public var offsets: Range<Int64>

    public init(_ id: DamagedObject, state: State, offsets: Range<Int64> = 0..<0) {
        self.id = id
        self.state = state
        self.offsets = offsets
    }
}

extension RemoteError {
    /// The object with records or manifests that this error shows to be damaged.
    var damagedObject: RemoteObjectID? { if case .damaged(let key, _) = self { RemoteObjectID(key) } else { nil } }
}
