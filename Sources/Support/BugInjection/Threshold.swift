/// A size or a count above which the code takes another path.
///
/// A simulation has small records and few partitions, so it would never reach these paths. Some of its seeds therefore make thresholds small.
/// Each use names both values: `Threshold.earlyWrite.isSmall ? 512 : 256 << 10`. In a release `isSmall` is the constant false.
public enum Threshold: CaseIterable, Sendable {
    // Writes and syncs
    case earlyWrite
    case flushesInTick
    case writesInTick
    case writeAheadBypass
    case writeAheadBytesInFlight
    case writeAheadReleases
    case backgroundSync
    case fileSystemSync
    case indexFlush
    case producerSnapshot
    case openLogFiles
    // Reads
    case sendFile
    case recentBytes
    case verifiedBlock
    // Compaction, and the life of partitions
    case compactionSync
    case offsetMapGrowth
    case directoryMove
    case partitionsInJob
    case repairFetch
    // Requests
    case pipelinedRequests
    case produceParts
    case batchJob
    // Features
    case metadataSnapshot
    case metadataPage
    case coordinatorLoad
    case offloadedAssignment
    case mirrorFetch
    case mirrorVerification
    case shareRanges
    case shareBatchSlicing
    case shareStateWrites
    case backupExtent
    case backupManifest
    case shareDeferral
    case scrubSlice
}

#if DEBUG || SMALL_THRESHOLDS
extension Threshold {
    /// A simulation runs on one thread, and other tests run beside it in the same process.
    private static let small = TaskLocal<Set<Threshold>>(wrappedValue: [])

    /// Makes these thresholds small for `body`, on the calling thread only.
    public static func withSmall(_ thresholds: Set<Threshold>, _ body: () throws -> Void) rethrows {
        try small.withValue(thresholds, operation: body)
    }

    public var isSmall: Bool { Threshold.small.get().contains(self) }
}
#else
extension Threshold {
    /// Runs `body`. This build has no small thresholds.
    public static func withSmall(_ thresholds: Set<Threshold>, _ body: () throws -> Void) rethrows { try body() }

    @inlinable @inline(__always)
    public var isSmall: Bool { false }
}
#endif
