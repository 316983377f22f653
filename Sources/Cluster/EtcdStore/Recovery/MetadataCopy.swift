import MartletBytes
import MartletMetadata

/// The committed metadata of a cluster up to one entry of its log, with what is needed to compare it with other copies. Each
/// broker keeps one on its disk.
public struct MetadataCopy: Sendable, Equatable {
    /// How many of the newest entries a copy names.
    static let entryCapacity = 1_024
    static let signature = "MRTLCOPY"

    public let clusterID: String
    /// The prefix of the cluster's keys in etcd, which has the cluster's name.
    public let prefix: String
    public let image: ClusterImage
    /// The last entry that `image` includes. Its controller epoch is the recovery generation: each recovery raises it.
    public let newest: AppliedEntry
    /// When the copy was made, in milliseconds since 1970; 0 if that is not known.
    public let time: Int64
    /// The entries before `newest`, without a gap, the oldest first.
    let earlier: [AppliedEntry]
    let formerLogs: FormerLogs

    /// Whether the log that led to this copy has an entry. The response is yes if nothing contradicts it.
    ///
    /// - Parameter other: the metadata up to `entry`, or up to an entry before it.
    func includes(_ entry: AppliedEntry, _ other: ClusterImage?) -> Bool {
        if entry == .none || entry == newest { return true }
        guard entry.position.precedes(newest.position) else { return false }
        guard entry.position.controllerEpoch == newest.position.controllerEpoch else {
            return formerLogs.problem(with: entry) == nil
        }
        if let oldest = earlier.first, oldest.endOffset <= entry.endOffset { return earlier.contains(entry) }
        guard let other else { return true }
        // The epoch of a registration is its offset: each of ours is in the other copy, or came after its end.
        return image.brokers.values.allSatisfy { ours in
            guard ours.epoch.rawValue <= other.position.offset else { return true }
            let theirs = other.brokers[ours.id]
            return theirs?.epoch == ours.epoch && theirs?.registration.incarnationId == ours.registration.incarnationId
        }
    }
}

extension MetadataCopy {
    /// The content of the file. It takes time in proportion to the size of the metadata.
    public var encoded: [UInt8] {
        StoredFile.encode(MetadataCopy.signature) { writer in
            writer.writeSized(clusterID)
            writer.writeSized(prefix)
            writer.write(time)
            newest.encode(into: &writer)
            writer.write(UInt32(earlier.count))
            for entry in earlier { entry.encode(into: &writer) }
            writer.writeSized(formerLogs.encoded)
            writer.writeSized(RecordList.encode(image.snapshotRecords()))
        }
    }

    /// - Throws: if the bytes are damaged, or not a copy of the metadata in a known format.
    public init(_ bytes: [UInt8]) throws(StoredValueError) {
        let fields = try StoredFile.decode(bytes, MetadataCopy.signature) { (cursor) throws(DecodeError) in
            (
                clusterID: try cursor.sizedText(), prefix: try cursor.sizedText(), time: try cursor.int64(),
                newest: try AppliedEntry(from: &cursor), earlier: try cursor.list(of: AppliedEntry.init(from:)),
                formerLogs: try cursor.sizedBytes(), records: try cursor.sizedBytes()
            )
        }
        let snapshot = MetadataSnapshot(
            position: fields.newest.position, records: try RecordList.decode(fields.records))
        guard let delta = try? ClusterDelta(base: .empty, snapshot: snapshot) else { throw .inconsistent }
        self.init(
            clusterID: fields.clusterID, prefix: fields.prefix, image: delta.image, newest: fields.newest,
            time: fields.time, earlier: fields.earlier, formerLogs: try FormerLogs(fields.formerLogs))
    }
}

extension MetadataPosition {
    /// Orders by recovery generation, and then by offset.
    public func precedes(_ other: MetadataPosition) -> Bool {
        (controllerEpoch, offset) < (other.controllerEpoch, other.offset)
    }
}
