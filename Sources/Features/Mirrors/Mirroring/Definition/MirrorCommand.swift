import KafkaMessages

/// What the commands ask a broker about mirrors, and brokers each other.
public typealias MirrorCommand = ManageMirrorsRequest
public typealias MirrorStatus = ManageMirrorsResponse.MirrorStatus
public typealias MirroredTopicStatus = ManageMirrorsResponse.MirroredTopicStatus
public typealias MirroredPartitionStatus = ManageMirrorsResponse.MirroredPartitionStatus

public enum MirrorAction: Int8, Sendable {
    /// Asks for the status of a mirror, or of all, in the whole cluster.
    case describe
    case create
    /// Changes the given settings.
    case alter
    case delete
    /// Ends the copying of the given topics, or of the whole mirror, at once.
    case promote
    /// Deletes the copies of the given topics, so that they are made anew.
    case recopy
    /// Compares topics, rules, schemas and groups now, and then answers as `describe`.
    case synchronize
    /// Says that the command that runs the mirror is still there, and answers as `describe`.
    case attend
    /// Between brokers: asks for the status of what the other one does itself.
    case report
    /// Between brokers: has the other one commit the source's offsets for groups that it coordinates.
    case storeOffsets
    /// Takes the settings of `create`, and changes nothing. The response has the status that the mirror would have after its first round.
    case dryRun
}

public enum MirroringState: Int8, Sendable {
    /// The partition's leader has not told.
    case unknown
    case copying
    case paused
    /// Something that may pass is in the way.
    case waiting
    /// The source does not have what was copied any more.
    case halted
    case promoting
    case promoted
}

extension MirrorCommand {
    /// - Parameter settings: nil unsets.
    public init(_ action: MirrorAction, _ name: String, topics: [String] = [], settings: [String: String?] = [:]) {
        self.init()
        (self.action, self.name, self.topics) = (action.rawValue, name, topics)
        self.settings = settings.sorted { $0.key < $1.key }.map { name, value in
            var change = ManageMirrorsRequest.MirrorSettingChange()
            (change.name, change.value) = (name, value)
            return change
        }
    }

    /// Pauses a mirror, or lets it run.
    public init(_ name: String, becomes state: MirrorSettings.State) {
        self.init(.alter, name, settings: [MirrorSettings.Key.state.rawValue: state.rawValue])
    }
}

extension MirrorCommand.MirrorSettingChange {
    /// nil unsets.
    public var value: String? {
        get { valueBytes.map { String(decoding: $0, as: UTF8.self) } }
        set { valueBytes = newValue.map { Array($0.utf8) } }
    }
}

extension ManageMirrorsResponse.MirrorSetting {
    public var value: String {
        get { String(decoding: valueBytes, as: UTF8.self) }
        set { valueBytes = Array(newValue.utf8) }
    }
}

extension MirrorStatus {
    /// The value of a setting that is no secret; nil if it is not set.
    public subscript(key: MirrorSettings.Key) -> String? { settings.first { $0.name == key.rawValue }?.value }
}

extension MirroredPartitionStatus {
    public var mirroringState: MirroringState {
        get { MirroringState(rawValue: state) ?? .unknown }
        set { state = newValue.rawValue }
    }

    /// How many offsets of the source are not verified here; nil if that is not known.
    public var lag: Int64? {
        sourceEndOffset < 0 || verifiedOffset < 0 ? nil : max(sourceEndOffset - verifiedOffset, 0)
    }
}

extension MirroredTopicStatus {
    /// What a group commits here for its offset at the source: the same, but at most the end of the copy. nil if the partition has
    /// ended or halted, or its copy has not begun.
    public func offset(_ offset: Int64, of group: String, in index: Int32, metadata: String) -> ManageMirrorsRequest
        .SourceOffset?
    {
        guard partitions.indices.contains(Int(index)), case let partition = partitions[Int(index)],
            [.copying, .waiting].contains(partition.mirroringState), offset == 0 || partition.committedOffset > 0
        else { return nil }
        var row = ManageMirrorsRequest.SourceOffset()
        (row.group, row.topic, row.partition) = (group, name, index)
        (row.offset, row.metadata) = (min(offset, partition.committedOffset), metadata)
        return row
    }
}
