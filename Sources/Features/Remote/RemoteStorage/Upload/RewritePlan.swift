import BugInjection
import Bytes
import Metadata

/// Which records of a partition are to be uploaded a second time.
enum RewritePlan: Equatable {
    /// These offsets, whose small extents are replaced by large ones. It keeps the manifest short and empties packs.
    case merge(Range<Int64>)
    /// The whole log. It is the only way in which the results of compaction reach the bucket.
    case fullCopy

    /// The most packed extents in a manifest.
    private static var packedLimit: Int { Threshold.backupManifest.isSmall ? 4 : 64 }

    /// Returns nil if the manifest can stay as it is.
    init?(for manifest: Manifest, cut: PartitionCut, store: RemoteStore) {
        if Self.needsFullCopy(manifest, cut: cut, store: store) {
            self = .fullCopy
        } else if Self.needsMerge(manifest, partition: cut.partition.key, fence: store.fence) {
            self = .merge(Self.mergedOffsets(in: manifest.entries))
        } else {
            return nil
        }
    }

    private static func needsFullCopy(_ manifest: Manifest, cut: PartitionCut, store: RemoteStore) -> Bool {
        // A restored cluster must not depend on the original's store for ever.
        if manifest.entries.contains(where: { $0.location.object.store != store.id }) { return true }
        guard let offsets = manifest.offsets, cut.cleanedOffset > max(manifest.copiedCleanedOffset, offsets.lowerBound)
        else { return false }
        // The log was compacted since the last copy. What it has lost leaves the bucket soon if it is much, and else in time.
        return manifest.size > 2 * cut.size || manifest.copyRound < store.fence
    }

    private static func needsMerge(_ manifest: Manifest, partition: PartitionKey, fence: Int64) -> Bool {
        let packed = manifest.entries.filter { $0.kind == .packedExtent }
        // The pack may also have records of a topic that was deleted.
        if let oldest = packed.first, oldest.location.object.round < fence { return true }
        // The limits differ, so that partitions that were created together do not merge in the same round for ever.
        let spread = partition.topicID.low &+ UInt64(truncatingIfNeeded: partition.partition)
        return packed.count >= packedLimit - Int(spread % UInt64(packedLimit / 4))
    }

    /// The first run of packed extents, with the small extents before it that are no larger than what follows them. So
    /// the small extents of a quiet partition double in size, and a byte is uploaded a logarithmic number of times.
    private static func mergedOffsets(in entries: [ManifestEntry]) -> Range<Int64> {
        let run = entries.drop { $0.kind != .packedExtent }.prefix { $0.kind == .packedExtent }
        var first = run.startIndex
        var size = run.reduce(0) { $0 + $1.size }
        while first > 0 {
            let previous = entries[first - 1]
            let isSmall = previous.size <= size && previous.size < ExtentContent.smallLimit
            guard previous.kind == .extent, !previous.hasGaps, isSmall else { break }
            size += previous.size
            first -= 1
        }
        return entries[first].offsets.lowerBound..<entries[run.endIndex - 1].offsets.upperBound
    }
}
