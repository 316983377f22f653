import MartletBytes
import MartletFiles

/// A checkpoint file that has an offset for each partition of a log directory.
///
/// A line has a topic's name, a partition and the offset, as in Kafka. The topic's id may follow. Without that:
///
/// 1. A topic's log starts at offset 100. The topic is deleted, and a new one gets its name.
/// 2. The file with the starts is set back. The new log now starts at 100, and the other replicas delete what it seems to have deleted.
///
/// After the id, the line of a recovery point also has the leader epoch of the record before it. If only `recoveryEpoch` had that:
///
/// 1. A disk loses the writes that add epoch 2 to that file and to a log's leader epochs. It keeps the new recovery point.
/// 2. Nothing shows that the leader epochs are outdated, so the durable batches of epoch 2 count as corrupt.
public enum OffsetCheckpoint: String, Sendable, CaseIterable {
    /// Everything below this offset has been synced.
    case recoveryPoint = "recovery-point-offset-checkpoint"
    case highWatermark = "replication-offset-checkpoint"
    /// The leader epoch of the record before the recovery point, in place of an offset. It counts where the line of the recovery
    /// point has none, as below the format level at which lines have topic ids. Kafka has no such file.
    case recoveryEpoch = "recovery-epoch-checkpoint"
    /// The first offset on the disk that readers may request.
    case logStartOffset = "log-start-offset-checkpoint"
    /// Everything below this offset has been compacted.
    case cleaner = "cleaner-offset-checkpoint"
    /// The records below this offset were deleted, and the bucket does not know that yet. Kafka has no such file.
    case deletedOffset = "deleted-offset-checkpoint"

    /// No log can reach this offset; a checkpoint with a larger one is damaged.
    static let offsetLimit: Int64 = 1 << 62

    /// What a checkpoint says about one partition.
    public struct Line: Sendable {
        public let offset: Int64
        /// nil below format level 3.
        public fileprivate(set) var topicID: UUID?
        /// The leader epoch of the record before a recovery point; nil in other files, and on lines without a topic id.
        public fileprivate(set) var leaderEpoch: Int64?
    }

    /// The offsets of `lines`.
    ///
    /// - Throws: if the file exists and cannot be read.
    public func read(
        in directory: String, for partitions: [PartitionDirectory] = [], _ fileSystem: any FileSystem
    ) throws(FileError) -> [TopicPartition: Int64]? {
        try lines(in: directory, for: partitions, fileSystem)?.mapValues(\.offset)
    }

    /// Empty if there is no such file; nil if its content is not a whole checkpoint, or has an offset that no log can
    /// have.
    ///
    /// - Parameter partitions: those of the directory. The lines that other topics of their names have left are left out.
    /// - Throws: if the file exists and cannot be read.
    public func lines(
        in directory: String, for partitions: [PartitionDirectory], _ fileSystem: any FileSystem
    ) throws(FileError) -> [TopicPartition: Line]? {
        guard let bytes = try fileSystem.readAll("\(directory)/\(rawValue)") else { return [:] }
        guard let decoded = TextCheckpoint.decode(bytes) else { return nil }
        var lines: [TopicPartition: Line] = [:]
        for fields in decoded {
            guard (3...5).contains(fields.count), let partition = Int32(fields[1]), partition >= 0,
                let offset = Int64(fields[2]), (0..<OffsetCheckpoint.offsetLimit).contains(offset)
            else { return nil }
            var line = Line(offset: offset)
            if fields.count >= 4 {
                guard let topicID = UUID(String(fields[3])) else { return nil }
                line.topicID = topicID
            }
            if fields.count == 5 {
                guard let leaderEpoch = Int64(fields[4]), leaderEpoch >= 0 else { return nil }
                line.leaderEpoch = leaderEpoch
            }
            let id = TopicPartition(topic: String(fields[0]), partition: partition)
            lines[id] = line
        }
        for found in partitions {
            guard let present = found.topicID, let named = lines[found.partition]?.topicID else { continue }
            if named != present { lines[found.partition] = nil }
        }
        return lines
    }

    /// Whether the file is there.
    ///
    /// - Throws: if the file's status cannot be read.
    public func exists(in directory: String, _ fileSystem: any FileSystem) throws(FileError) -> Bool {
        try fileSystem.status("\(directory)/\(rawValue)") != nil
    }

    /// Replaces the file as a whole. Durable on return when `sync`; otherwise a power loss may leave the old content,
    /// or none. The log start checkpoint is not lost that way: what it says cannot be found out again.
    ///
    /// - Parameters:
    ///   - topicIDs: for the lines that are to name their topic's id.
    ///   - leaderEpochs: for those of them that are to name a leader epoch too.
    /// - Throws: if the file cannot be written or synced.
    public func write(
        _ offsets: [TopicPartition: Int64], topicIDs: [TopicPartition: UUID] = [:],
        leaderEpochs: [TopicPartition: Int64] = [:], in directory: String, _ fileSystem: any FileSystem, sync: Bool
    ) throws(FileError) {
        let lines = offsets.map { id, offset in
            let line = "\(id.topic) \(id.partition) \(offset)"
            guard let topicID = topicIDs[id] else { return line }
            guard let leaderEpoch = leaderEpochs[id] else { return "\(line) \(topicID)" }
            return "\(line) \(topicID) \(leaderEpoch)"
        }
        try fileSystem.replace(
            "\(directory)/\(rawValue)", with: TextCheckpoint.encode(lines.sorted()),
            sync: sync || self == .logStartOffset)
        if sync { try fileSystem.syncDirectory(directory) }
    }
}
