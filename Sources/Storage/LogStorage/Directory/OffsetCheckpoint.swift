import MartletBytes
import MartletFiles

/// A checkpoint file that has an offset for each partition of a log directory.
///
/// A line has a topic's name, a partition and the offset, as in Kafka. It may end with the topic's id. Without that:
///
/// 1. A topic's log starts at offset 100. The topic is deleted, and a new one gets its name.
/// 2. The file with the starts is set back. The new log now starts at 100, and the other replicas delete what it seems to have deleted.
public enum OffsetCheckpoint: String, Sendable, CaseIterable {
    /// Everything below this offset has been synced.
    case recoveryPoint = "recovery-point-offset-checkpoint"
    case highWatermark = "replication-offset-checkpoint"
    /// The leader epoch of the record before the recovery point, in place of an offset. Kafka has no such file.
    case recoveryEpoch = "recovery-epoch-checkpoint"
    /// The first offset on the disk that readers may request.
    case logStartOffset = "log-start-offset-checkpoint"
    /// Everything below this offset has been compacted.
    case cleaner = "cleaner-offset-checkpoint"
    /// The records below this offset were deleted, and the bucket does not know that yet. Kafka has no such file.
    case deletedOffset = "deleted-offset-checkpoint"

    /// No log can reach this offset; a checkpoint with a larger one is damaged.
    static let offsetLimit: Int64 = 1 << 62

    private struct Line {
        let offset: Int64
        let topicID: UUID?
    }

    /// Empty if there is no such file; nil if its content is not a whole checkpoint, or has an offset that no log can
    /// have.
    ///
    /// - Parameter partitions: those of the directory. The lines that other topics of their names have left are left out.
    /// - Throws: if the file exists and cannot be read.
    public func read(
        in directory: String, for partitions: [PartitionDirectory] = [], _ fileSystem: any FileSystem
    ) throws(FileError) -> [TopicPartition: Int64]? {
        try lines(in: directory, for: partitions, fileSystem)?.mapValues(\.offset)
    }

    /// The topic ids of the lines that `read` returns, where they have one.
    ///
    /// - Throws: if the file exists and cannot be read.
    public func topicIDs(
        in directory: String, for partitions: [PartitionDirectory], _ fileSystem: any FileSystem
    ) throws(FileError) -> [TopicPartition: UUID] {
        try lines(in: directory, for: partitions, fileSystem)?.compactMapValues(\.topicID) ?? [:]
    }

    private func lines(
        in directory: String, for partitions: [PartitionDirectory], _ fileSystem: any FileSystem
    ) throws(FileError) -> [TopicPartition: Line]? {
        guard let bytes = try fileSystem.readAll("\(directory)/\(rawValue)") else { return [:] }
        guard let decoded = TextCheckpoint.decode(bytes) else { return nil }
        var lines: [TopicPartition: Line] = [:]
        for fields in decoded {
            let topicID = fields.count == 4 ? UUID(String(fields[3])) : nil
            guard fields.count == 3 || topicID != nil, let partition = Int32(fields[1]), partition >= 0,
                let offset = Int64(fields[2]), (0..<OffsetCheckpoint.offsetLimit).contains(offset)
            else { return nil }
            let id = TopicPartition(topic: String(fields[0]), partition: partition)
            lines[id] = Line(offset: offset, topicID: topicID)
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
    /// - Parameter topicIDs: for the lines that are to name their topic's id.
    /// - Throws: if the file cannot be written or synced.
    public func write(
        _ offsets: [TopicPartition: Int64], topicIDs: [TopicPartition: UUID] = [:], in directory: String,
        _ fileSystem: any FileSystem, sync: Bool
    ) throws(FileError) {
        let lines = offsets.map { id, offset in
            let line = "\(id.topic) \(id.partition) \(offset)"
            guard let topicID = topicIDs[id] else { return line }
            return "\(line) \(topicID)"
        }
        try fileSystem.replace(
            "\(directory)/\(rawValue)", with: TextCheckpoint.encode(lines.sorted()),
            sync: sync || self == .logStartOffset)
        if sync { try fileSystem.syncDirectory(directory) }
    }
}
