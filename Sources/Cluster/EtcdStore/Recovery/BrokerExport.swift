import MartletBytes
import MartletMetadata

/// What an offline recovery needs to know of a stopped broker. It travels as a file from the broker's machine to the operator's.
public struct BrokerExport: Sendable, Equatable {
    static let signature = "MRTLXPRT"

    public var node: NodeID
    public var clusterID: String
    /// The ids of the log directories that were read.
    public var directories: [UUID] = []
    /// The newest entry that the broker has followed. It is newer than `copy` if the copy could not be written.
    public var followed = AppliedEntry.none
    /// nil if the broker has none that can be read.
    public var copy: MetadataCopy?
    public var logs: [ReplicaLog] = []

    public init(node: NodeID, clusterID: String) {
        self.node = node
        self.clusterID = clusterID
    }

    /// The newest entry that the broker is known to have applied.
    var newest: AppliedEntry {
        if let copy, !copy.newest.position.precedes(followed.position) { copy.newest } else { followed }
    }

    /// The content of the file.
    public var encoded: [UInt8] {
        StoredFile.encode(BrokerExport.signature) { writer in
            writer.write(node.rawValue)
            writer.writeSized(clusterID)
            writer.write(UInt32(directories.count))
            for id in directories { writer.write(id) }
            writer.write(followed != .none)
            if followed != .none { followed.encode(into: &writer) }
            writer.write(UInt32(logs.count))
            for log in logs { log.encode(into: &writer) }
            writer.writeSized(copy?.encoded ?? [])
        }
    }

    /// - Throws: if the bytes are damaged, or not an export in a known format.
    public init(_ bytes: [UInt8]) throws(StoredValueError) {
        let (export, copy) = try StoredFile.decode(bytes, BrokerExport.signature) {
            (cursor) throws(DecodeError) -> (BrokerExport, [UInt8]) in
            var export = BrokerExport(node: NodeID(try cursor.int32()), clusterID: try cursor.sizedText())
            export.directories = try cursor.list { (cursor) throws(DecodeError) in try cursor.uuid() }
            if try cursor.bool() { export.followed = try AppliedEntry(from: &cursor) }
            export.logs = try cursor.list(of: ReplicaLog.init(from:))
            return (export, try cursor.sizedBytes())
        }
        self = export
        if !copy.isEmpty { self.copy = try MetadataCopy(copy) }
    }
}

extension ReplicaLog {
    fileprivate func encode(into writer: inout ByteWriter) {
        writer.writeSized(partition.topic)
        writer.write(partition.partition)
        writer.write(topicID)
        writer.write(startOffset)
        writer.write(endOffset)
        writer.write(UInt32(epochs.count))
        for start in epochs {
            writer.write(start.epoch.rawValue)
            writer.write(start.offset)
        }
    }

    fileprivate init(from cursor: inout ByteCursor) throws(DecodeError) {
        self.init(
            partition: TopicPartition(topic: try cursor.sizedText(), partition: try cursor.int32()),
            topicID: try cursor.uuid(), startOffset: try cursor.int64(), endOffset: try cursor.int64(),
            epochs: try cursor.list { (cursor) throws(DecodeError) in
                EpochStart(epoch: LeaderEpoch(try cursor.int32()), offset: try cursor.int64())
            })
    }
}
