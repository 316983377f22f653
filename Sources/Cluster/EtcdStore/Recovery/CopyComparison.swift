import MartletBytes
import MartletMetadata

/// A holder of a copy of the metadata.
public enum CopyHolder: Hashable, Sendable, CustomStringConvertible {
    case etcd
    case broker(NodeID)

    public var description: String {
        switch self {
        case .etcd: "etcd"
        case .broker(let id): "broker \(id)"
        }
    }
}

/// The copies of a cluster's metadata, each compared with the one that is to be recovered.
public struct CopyComparison: Sendable {
    public enum Relation: Sendable {
        /// The holder has the same entries as the source, or is the source.
        case same
        /// The source has all that the holder has.
        case older
        /// The holder has all that the source has, and more.
        case newer
        /// Each has entries that the other lacks.
        case diverging
    }

    public struct Row: Sendable {
        public let holder: CopyHolder
        /// The newest entry that the holder has applied; `none` if there is none.
        public let newest: AppliedEntry
        /// It may end before `newest`.
        public let copy: MetadataCopy?
        public let relation: Relation

        /// Whether the holder has changes that the source lacks.
        public var hasOtherChanges: Bool { relation == .newer || relation == .diverging }
    }

    public let holder: CopyHolder
    /// The copy that is to be recovered.
    public let source: MetadataCopy
    /// etcd first, then the brokers by their ids.
    public let rows: [Row]
    let exports: [NodeID: BrokerExport]
    /// Whether the operator has named the source.
    let isChosen: Bool

    /// - Parameter chosen: whose copy is to be recovered; nil for the newest one.
    /// - Throws: if the identities of the exports and etcd conflict, or the chosen holder has no copy.
    public init(_ exports: [BrokerExport], _ etcd: EtcdContents, from chosen: CopyHolder?) throws(RecoveryRefusal) {
        try CopyComparison.checkIdentities(exports, etcd)
        var found: [(holder: CopyHolder, newest: AppliedEntry, copy: MetadataCopy?)] = [
            (.etcd, etcd.copy?.newest ?? .none, etcd.copy)
        ]
        found += exports.sorted { $0.node < $1.node }.map { (.broker($0.node), $0.newest, $0.copy) }
        let offered = found.compactMap { row in row.copy.map { (holder: row.holder, copy: $0) } }
            .filter { chosen == nil || $0.holder == chosen }
        // Of equal copies this takes the first.
        guard let best = offered.max(by: { $0.copy.newest.position.precedes($1.copy.newest.position) }) else {
            throw .noCopy(chosen)
        }
        holder = best.holder
        source = best.copy
        isChosen = chosen != nil
        self.exports = Dictionary(uniqueKeysWithValues: exports.map { ($0.node, $0) })
        rows = found.map { row in
            let relation = CopyComparison.relation(of: row.newest, row.copy, to: best.copy)
            return Row(holder: row.holder, newest: row.newest, copy: row.copy, relation: relation)
        }
    }

    /// The registered brokers of which the export, the copy or a log directory is missing, by their ids.
    public var missing: [(broker: NodeID, part: RecoveryRefusal.MissingPart)] {
        source.image.brokers.values.sorted { $0.id < $1.id }.compactMap { broker in
            guard let export = exports[broker.id] else { return (broker.id, .export) }
            if let id = broker.registration.logDirectories.first(where: { !export.directories.contains($0) }) {
                return (broker.id, .directory(id))
            }
            return export.copy == nil ? (broker.id, .copy) : nil
        }
    }

    /// Whether the brokers can start with the log that etcd has, and a recovery could only do harm: with exports that are outdated,
    /// it would take changes back, or elect leaders by logs that have grown since.
    var isEtcdComplete: Bool {
        guard let etcd = rows[0].copy, rows.allSatisfy({ etcd.includes($0.newest, $0.copy?.image) }) else {
            return false
        }
        let generation = etcd.newest.position.controllerEpoch
        let isRecovered = exports.values.allSatisfy { $0.newest.position.controllerEpoch < generation }
        return isRecovered || !(isChosen && holder == .etcd)
    }

    private static func checkIdentities(_ exports: [BrokerExport], _ etcd: EtcdContents) throws(RecoveryRefusal) {
        guard let first = exports.first else { throw .noCopy(nil) }
        var seen: Set<NodeID> = []
        for export in exports {
            guard seen.insert(export.node).inserted else { throw .twoExports(export.node) }
            for id in [export.clusterID, export.copy?.clusterID ?? export.clusterID] where id != first.clusterID {
                throw .otherCluster(.broker(export.node), id: id, expected: first.clusterID)
            }
            if let prefix = export.copy?.prefix, prefix != etcd.prefix {
                throw .otherName(export.node, prefix: prefix, expected: etcd.prefix)
            }
        }
        if let id = etcd.clusterID, id != first.clusterID {
            throw .otherCluster(.etcd, id: id, expected: first.clusterID)
        }
    }

    private static func relation(of entry: AppliedEntry, _ copy: MetadataCopy?, to source: MetadataCopy) -> Relation {
        if entry == source.newest { return .same }
        if source.includes(entry, copy?.image) { return .older }
        guard source.newest.position.precedes(entry.position) else { return .diverging }
        guard let copy, copy.newest == entry else { return .newer }
        return copy.includes(source.newest, source.image) ? .newer : .diverging
    }
}

/// Why an offline recovery is not planned.
public enum RecoveryRefusal: Error, Sendable, Equatable {
    public enum MissingPart: Sendable, Equatable {
        case export
        case copy
        /// The log directory with this id.
        case directory(UUID)
    }

    /// The holder that was requested has no copy; nil if nobody has one.
    case noCopy(CopyHolder?)
    case twoExports(NodeID)
    case otherCluster(CopyHolder, id: String, expected: String)
    /// The broker's copy comes from another place in etcd than the one that is to be written.
    case otherName(NodeID, prefix: String, expected: String)
    /// These brokers are missing in whole or in part, and the operator has not accepted that.
    case missing([NodeID])
    /// These holders have changes that the newest copy lacks, and the operator has not chosen a copy.
    case otherChanges([CopyHolder])
    case nothingLost
}
