public import MartletBytes

/// The restore of one topic from the backup into the running cluster. It is kept for as long as that topic exists, so that a
/// command which is run again recognizes its own work.
public struct TopicRestore: Sendable, Equatable {
    public enum Phase: UInt8, Sendable {
        /// The coordinators get the groups' positions, while the leaders download. Clients see no partition.
        case restoringPositions
        /// The positions are stored. No partition serves before all leaders have their records.
        case downloading
        case finished
    }

    public var phase = Phase.restoringPositions
    /// The topic's name in the restore point.
    public let sourceName: String
    /// The name of the restore point.
    public let point: String
    /// Names the copy of that point which keeps its objects in the bucket.
    public let pin: RemoteObjectID
    /// The producers whose transactions were committed at the point, although partitions still lacked their markers.
    public let committedProducers: Set<Int64>

    public init(sourceName: String, point: String, pin: RemoteObjectID, committedProducers: Set<Int64>) {
        self.sourceName = sourceName
        self.point = point
        self.pin = pin
        self.committedProducers = committedProducers
    }
}

extension RemoteImage {
    /// Whether the topic is being restored, and does not serve yet.
    public func isRestoring(_ topicID: UUID) -> Bool {
        guard let restore = restores[topicID] else { return false }
        return restore.phase != .finished
    }

    /// Whether the topic is being restored, and groups may still lack their positions in it. Otherwise:
    ///
    /// 1. A running consumer sees the topic, gets its partitions, and is told that its group has no offsets.
    /// 2. The offsets are restored, and the partitions begin to serve.
    /// 3. The consumer begins at their ends, and skips all that it had not read.
    public func awaitsPositions(_ topicID: UUID) -> Bool { restores[topicID]?.phase == .restoringPositions }
}

extension ClusterImage {
    /// The topics that are being restored, sorted by name.
    public var restoringTopics: [TopicImage] {
        remote.restores.keys.filter(remote.isRestoring).compactMap { topics[$0] }.sorted { $0.name < $1.name }
    }

    /// Whether the partition's present leader has yet to bring its log in line with the bucket.
    public func needsDownload(_ partition: TopicIDPartition) -> Bool {
        guard let recovery = remote[partition].recovery, let state = topics[partition] else { return false }
        return recovery.finishedInEpoch != state.leaderEpoch
    }

    /// Whether a topic that is being restored has all its records and positions.
    public func canFinishRestore(of topic: TopicImage) -> Bool {
        remote.restores[topic.id]?.phase == .downloading && !topic.partitionKeys.contains(where: needsDownload)
    }
}

// MARK: - Stored form

extension TopicRestore {
    func encode(into writer: inout ByteWriter) {
        writer.write(phase.rawValue)
        writer.writeField(sourceName)
        writer.writeField(point)
        pin.encode(into: &writer)
        writer.writeUnsignedVarint(UInt32(committedProducers.count))
        for producer in committedProducers.sorted() { writer.write(producer) }
    }

    init(from cursor: inout ByteCursor) throws(DecodeError) {
        guard let phase = Phase(rawValue: try cursor.uint8()) else { throw .unsupportedVersion }
        self.phase = phase
        sourceName = try cursor.field()
        point = try cursor.field()
        pin = try RemoteObjectID(from: &cursor)
        let producers = try cursor.elements(minimumSize: 8) { cursor throws(DecodeError) in try cursor.int64() }
        committedProducers = Set(producers)
    }
}
