import MartletBugInjection
import MartletBytes
import MartletMetadata

/// Which records of a partition are to be uploaded a second time.
enum RewritePlan: Equatable {
    /// These entries, whose small extents are replaced by large ones. It keeps the manifest short and empties packs.
    case merge([ManifestEntry])
    /// These entries of a tiered partition, which are in the store that the cluster was restored from. They are uploaded as
    /// in a merge, because the disk does not have them.
    case adopt([ManifestEntry])
    /// The whole log. It is the only way in which the results of compaction reach the bucket.
    case fullCopy

    /// The most packed extents in a manifest.
    private static var packedLimit: Int { Threshold.backupManifest.isSmall ? 4 : 64 }

    /// Returns nil if the manifest can stay as it is.
    init?(for manifest: Manifest, cut: PartitionCut, store: RemoteStore) {
        let borrowed = Self.firstBorrowedEntries(of: manifest, store: store.id)
        // A restored cluster must not depend on the original's store for ever.
        if cut.tiering == nil, !borrowed.isEmpty || Self.needsCompaction(manifest, cut: cut, fence: store.fence) {
            self = .fullCopy
        } else if Self.needsMerge(manifest, partition: cut.partition.key, store: store) {
            self = .merge(Self.mergedEntries(in: manifest.entries, store: store.id, segmentMs: cut.tiering?.segmentMs))
        } else if !borrowed.isEmpty {
            self = .adopt(borrowed)
        } else {
            return nil
        }
    }

    /// A page, or as many extents as one has. So a failure or a new leader repeats at most some GiB.
    private static func firstBorrowedEntries(of manifest: Manifest, store: StoreID) -> [ManifestEntry] {
        let borrowed = manifest.entries.drop { $0.isIn(store) }.prefix { !$0.isIn(store) }
        if let first = borrowed.first, first.kind == .page { return [first] }
        return Array(borrowed.prefix { $0.kind != .page }.prefix(PartitionUpload.pageLength))
    }

    private static func needsCompaction(_ manifest: Manifest, cut: PartitionCut, fence: Int64) -> Bool {
        guard manifest.lacksCompaction(upTo: cut.cleanedOffset) else { return false }
        // What the log has lost leaves the bucket soon if it is much, and else in time.
        return manifest.size > 2 * cut.size || manifest.copyRound < fence
    }

    private static func needsMerge(_ manifest: Manifest, partition: TopicIDPartition, store: RemoteStore) -> Bool {
        let packed = manifest.entries.filter { $0.isPacked(in: store.id) }
        // The pack may also have records of a topic that was deleted.
        if let oldest = packed.first, oldest.location.object.round < store.fence { return true }
        // The limits differ, so that partitions that were created together do not merge in the same round for ever.
        let spread = partition.topicID.low &+ UInt64(truncatingIfNeeded: partition.partition)
        return packed.count >= packedLimit - Int(spread % UInt64(packedLimit / 4))
    }

    /// The first run of packed extents, with the small extents before it that are no larger than what follows them. So
    /// the small extents of a quiet partition double in size, and a byte is uploaded a logarithmic number of times.
    ///
    /// - Parameter segmentMs: set for a tiered partition, whose extents must not grow for so long that they never expire.
    private static func mergedEntries(in entries: [ManifestEntry], store: StoreID, segmentMs: Int64?) -> [ManifestEntry]
    {
        let run = entries.drop { !$0.isPacked(in: store) }.prefix { $0.isPacked(in: store) }
        let newestTimestamp = run.map(\.index.retentionTimestamp).max() ?? 0
        let oldestTimestamp = segmentMs.map { newestTimestamp &- $0 / 2 } ?? .min
        var first = run.startIndex
        var size = run.reduce(0) { $0 + $1.size }
        while first > 0 {
            let previous = entries[first - 1]
            let isSmall = previous.size <= size && previous.size < ExtentContent.smallLimit
            let isRecent = previous.index.retentionTimestamp >= oldestTimestamp
            guard previous.kind == .extent, !previous.hasGaps, isSmall, isRecent else { break }
            size += previous.size
            first -= 1
        }
        return Array(entries[first..<run.endIndex])
    }
}

extension ManifestEntry {
    fileprivate func isIn(_ store: StoreID) -> Bool { location.object.store == store }
    fileprivate func isPacked(in store: StoreID) -> Bool { kind == .packedExtent && isIn(store) }
}
