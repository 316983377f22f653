import MartletFiles

/// A compacted segment, durable under its `.cleaned` name, that is to take the place of others.
///
/// `publish` gives it the `.swap` name: from then on recovery completes the replacement after a crash. `Log.install`
/// puts it into the log, `complete` removes the files of the replaced segments and gives it its final name, and
/// `Log.completeReplacement` tells the log so. Readers that use a replaced segment at that time keep its file open.
public struct SegmentReplacement: Sendable {
    let segment: Segment
    /// The base offsets of the replaced segments, lowest first. The new segment has the first of them.
    let replaced: [Int64]
    let location: LogLocation

    public var baseOffset: Int64 { segment.baseOffset }
    /// Bytes of the compacted segment.
    public var size: Int64 { segment.size }

    private var indexes: [LogFiles.Kind] {
        segment.abortedTransactions.isEmpty ? [.offsetIndex, .timeIndex] : LogFiles.Kind.indexes
    }

    /// Gives the files their `.swap` names, the log file last, and makes each name durable in turn: once the log file
    /// has its `.swap` name, its indexes have theirs.
    func publish() throws(FileError) {
        try location.createMarker(LogFiles.gapMarker)
        for kind in indexes { try rename(kind, from: LogFiles.cleanedSuffix, to: LogFiles.swapSuffix) }
        try location.fileSystem.syncDirectory(location.directory)
        try rename(.log, from: LogFiles.cleanedSuffix, to: LogFiles.swapSuffix)
        try location.fileSystem.syncDirectory(location.directory)
    }

    /// Removes the replaced segments, then renames the log file, then its indexes, each step durable before the next.
    /// The order matters: only the `.swap` name of the log file shows which segments are replaced, and removing those
    /// also removes indexes with their names.
    func complete() throws(FileError) {
        for base in replaced.dropFirst() {
            for kind in LogFiles.Kind.allCases where kind != .snapshot {
                try location.fileSystem.removeIfPresent(location.path(base, kind))
            }
        }
        if segment.abortedTransactions.isEmpty {
            try location.fileSystem.removeIfPresent(location.path(baseOffset, .transactionIndex))
        }
        try location.fileSystem.syncDirectory(location.directory)
        try rename(.log, from: LogFiles.swapSuffix, to: "")
        try location.fileSystem.syncDirectory(location.directory)
        for kind in indexes { try rename(kind, from: LogFiles.swapSuffix, to: "") }
        try location.fileSystem.syncDirectory(location.directory)
    }

    /// Removes the files of a replacement that did not take place. Recovery removes what this leaves.
    func withdraw() { try? SegmentReplacement.remove(baseOffset, location) }

    /// Removes the files of a replacement that did not take place. The log file goes last and durably: while its
    /// `.cleaned` name exists, recovery does not use indexes named `.swap`.
    static func remove(_ base: Int64, _ location: LogLocation) throws(FileError) {
        for kind in LogFiles.Kind.indexes {
            try location.fileSystem.removeIfPresent(location.path(base, kind, LogFiles.swapSuffix))
            try location.fileSystem.removeIfPresent(location.path(base, kind, LogFiles.cleanedSuffix))
        }
        try location.fileSystem.syncDirectory(location.directory)
        try location.fileSystem.removeIfPresent(location.path(base, .log, LogFiles.swapSuffix))
        try location.fileSystem.removeIfPresent(location.path(base, .log, LogFiles.cleanedSuffix))
    }

    private func rename(_ kind: LogFiles.Kind, from: String, to: String) throws(FileError) {
        try location.fileSystem.rename(location.path(baseOffset, kind, from), to: location.path(baseOffset, kind, to))
    }
}
