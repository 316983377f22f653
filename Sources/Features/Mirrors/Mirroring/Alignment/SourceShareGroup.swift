import MartletBytes
import MartletConfiguration

/// A share group at the source of a mirror. It may have only settings so far.
public struct SourceShareGroup: Sendable {
    public let name: String
    /// Its own settings that concern share groups.
    public let settings: [String: String]
    /// No unfinished record comes before these offsets. Some of the later records may be finished too.
    public let startOffsets: [TopicPartition: Int64]
    /// The group may have positions in these, but the source did not report them.
    private let unknownPartitions: Set<TopicPartition>

    public init(
        name: String, settings: [String: String], startOffsets: [TopicPartition: Int64] = [:],
        unknownPartitions: Set<TopicPartition> = []
    ) {
        self.name = name
        self.settings = settings
        self.startOffsets = startOffsets
        self.unknownPartitions = unknownPartitions
    }

    /// Whether the group is known to have no position in a partition.
    public func lacksPosition(in partition: TopicPartition) -> Bool {
        startOffsets[partition] == nil && !unknownPartitions.contains(partition)
    }

    /// Whether the group reads one of these topics. A group without any position may come to read each.
    public func mayRead(anyOf topics: Set<String>) -> Bool {
        guard !startOffsets.isEmpty else { return !settings.isEmpty && !topics.isEmpty }
        return startOffsets.keys.contains { topics.contains($0.topic) }
    }

    /// The settings that the group needs at the target.
    ///
    /// It starts at the earliest record there. The settings are stored together with new topics, and the positions only
    /// later. So no job is skipped if the source is lost in between.
    public var mirroredSettings: [String: String] {
        var mirrored = settings
        mirrored[GroupSetting.shareMirror.name] = nil
        mirrored[GroupSetting.shareAutoOffsetReset.name] = "earliest"
        return mirrored
    }
}
