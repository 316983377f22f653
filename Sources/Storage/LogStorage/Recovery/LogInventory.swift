import MartletFiles
import MartletRecords

/// The files that a partition's directory has.
struct LogInventory {
    /// Base offsets of the log files, lowest first.
    private(set) var segments: [Int64] = []
    private(set) var offsetIndexes: Set<Int64> = []
    private(set) var timeIndexes: Set<Int64> = []
    private(set) var transactionIndexes: Set<Int64> = []
    /// Offsets of the producer snapshots, lowest first.
    private(set) var snapshots: [Int64] = []
    /// Offsets at which the log was to begin anew.
    private(set) var restarts: [Int64] = []
    /// Offsets from which on derived files have to be rebuilt, lowest first.
    private(set) var rebuilds: [Int64] = []
    /// Lowest first.
    private(set) var startMarkers: [StartMarker] = []
    /// Offsets of the `DurableMarker`s, lowest first.
    private(set) var durableOffsets: [Int64] = []
    private(set) var isSummaryLost = false
    /// Whether a repair has begun to put its segments in place.
    private(set) var hasSegmentSwap = false
    /// See `Log.hasGaps`.
    private(set) var hasGaps = false
    /// See `Log.upgradeOffset`.
    private(set) var upgradeOffset: Int64 = 0
    private(set) var hasCompactedSegments = false
    private(set) var hasOffsetChecksums = false
    /// Files left by interrupted operations, which are to be removed.
    private(set) var leftovers: [String] = []
    /// Base offsets of complete replacement segments that still have their `.swap` names.
    private(set) var swaps: [Int64] = []
    /// Index files that still have their `.swap` names.
    private var swappedIndexes: [(base: Int64, kind: LogFiles.Kind)] = []
    /// Base offsets of incomplete replacement segments, with `.cleaned` names.
    private var unfinished: Set<Int64> = []

    /// The highest offset that names a segment, a replacement or a producer snapshot; 0 if there is none.
    var highestNamedOffset: Int64 { (segments + swaps + snapshots).max() ?? 0 }

    init(_ location: LogLocation) throws(ReadFailure) {
        do {
            self.init(names: try location.fileSystem.list(location.directory))
        } catch {
            throw .file(error)
        }
    }

    /// - Parameter names: those of the directory's files, sorted.
    init(names: [String]) {
        for name in names { add(name) }
        for index in offsetIndexes.subtracting(segments) { leftovers.append(LogFiles.name(index, .offsetIndex)) }
        for index in timeIndexes.subtracting(segments) { leftovers.append(LogFiles.name(index, .timeIndex)) }
        for index in transactionIndexes.subtracting(segments) {
            leftovers.append(LogFiles.name(index, .transactionIndex))
        }
        leftovers.sort()
    }

    private mutating func add(_ name: String) {
        if let (offset, kind) = LogFiles.parse(name) {
            switch kind {
            case .log: segments.append(offset)
            case .offsetIndex: offsetIndexes.insert(offset)
            case .timeIndex: timeIndexes.insert(offset)
            case .transactionIndex: transactionIndexes.insert(offset)
            case .snapshot: snapshots.append(offset)
            }
        } else if name == LogFiles.gapMarker {
            hasGaps = true
        } else if name == LogFiles.compactedSegments {
            hasCompactedSegments = true
        } else if name == LogFiles.offsetChecksums {
            hasOffsetChecksums = true
        } else if let offset = LogFiles.upgradeOffset(name) {
            upgradeOffset = offset
        } else if let offset = LogFiles.restartOffset(name) {
            restarts.append(offset)
        } else if let offset = LogFiles.rebuildOffset(name) {
            rebuilds.append(offset)
        } else if let offset = LogFiles.durableOffset(name) {
            durableOffsets.append(offset)
        } else if let marker = StartMarker.parse(name) {
            startMarkers.append(marker)
        } else if name == LogFiles.lostSummaryMarker {
            isSummaryLost = true
        } else if name == LogFiles.segmentSwap {
            hasSegmentSwap = true
        } else if name.hasSuffix(LogFiles.swapSuffix) {
            switch LogFiles.parse(String(name.dropLast(LogFiles.swapSuffix.count))) {
            case (let offset, .log)?: swaps.append(offset)
            case (let offset, let kind)? where kind != .snapshot: swappedIndexes.append((offset, kind))
            default: leftovers.append(name)
            }
        } else if name.hasSuffix(LogFiles.cleanedSuffix),
            case (let offset, .log)? = LogFiles.parse(String(name.dropLast(LogFiles.cleanedSuffix.count)))
        {
            unfinished.insert(offset)
        } else if [LogFiles.deletedSuffix, LogFiles.cleanedSuffix, LogFiles.temporarySuffix].contains(
            where: name.hasSuffix)
        {
            leftovers.append(name)
        }
    }

    /// Base offsets of replacements to withdraw, because their log file never got its `.swap` name.
    var withdrawnReplacements: [Int64] { unfinished.subtracting(swaps).sorted() }

    /// Index files with `.swap` names whose log file has its own name already: they must be renamed too.
    var lateIndexes: [(base: Int64, kind: LogFiles.Kind)] {
        swappedIndexes.filter { !unfinished.contains($0.base) && !swaps.contains($0.base) }
    }
}
