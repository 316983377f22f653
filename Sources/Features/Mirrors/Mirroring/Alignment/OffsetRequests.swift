import MartletKafkaMessages

/// Divides the offsets that one round sends to one broker into requests of bounded size. A group is never divided.
public struct OffsetRequests {
    /// A request takes no further group once it has so many offsets.
    static let enoughOffsets = 2_000
    /// Committing for a group costs about as much as so many offsets.
    static let offsetsPerGroup = 10

    private let mirror: String
    private var groups: ArraySlice<String>
    private var hasBegun = false

    public init(of mirror: String, groups: [String]) {
        self.mirror = mirror
        self.groups = groups[...]
    }

    /// nil after the last request, and if no group has offsets.
    public mutating func next(offsets: (_ group: String) -> [MirrorCommand.SourceOffset]) -> MirrorCommand? {
        guard !groups.isEmpty else { return nil }
        var rows: [MirrorCommand.SourceOffset] = []
        var size = 0
        while size < OffsetRequests.enoughOffsets, let group = groups.popFirst() {
            let own = offsets(group)
            rows += own
            if !own.isEmpty { size += own.count + OffsetRequests.offsetsPerGroup }
        }
        guard hasBegun || !rows.isEmpty else { return nil }
        hasBegun = true
        var command = MirrorCommand(groups.isEmpty ? .storeOffsets : .storeSomeOffsets, mirror)
        command.offsets = rows
        return command
    }
}
