import MartletFiles

/// Puts the new segments of a repair in place of the old ones. A file lists them first, and recovery does the rest. So a crash
/// never leaves a part of each.
struct SegmentSwap: Sendable {
    /// The base offsets, lowest first. There is at least one.
    let newSegments: [Int64]
    /// The old segments that begin between the first new one and this offset are removed.
    let endOffset: Int64

    private var offsets: Range<Int64> { newSegments[0]..<max(endOffset, newSegments[0]) }

    private static func path(in location: LogLocation) -> String { "\(location.directory)/\(LogFiles.segmentSwap)" }

    static func isPending(in location: LogLocation) throws(FileError) -> Bool {
        try location.fileSystem.status(path(in: location)) != nil
    }

    /// The file has a line for each new segment, and one for the end.
    func announce(in location: LogLocation) throws(FileError) {
        let lines = (newSegments + [endOffset]).map { String($0) }
        try location.fileSystem.replace(Self.path(in: location), with: TextCheckpoint.encode(lines), sync: true)
    }

    /// Completes the swap that was announced. If its file is damaged, the old segments stay as far as they are still there.
    static func complete(in location: LogLocation, segments: [Int64]) throws(FileError) {
        try location.fileSystem.syncDirectory(location.directory)
        let bytes = try location.fileSystem.readAll(path(in: location)) ?? []
        let offsets = (TextCheckpoint.decode(bytes) ?? []).joined().compactMap { Int64($0) }
        if offsets.count >= 2, let endOffset = offsets.last {
            try SegmentSwap(newSegments: offsets.dropLast(), endOffset: endOffset).replace(segments, in: location)
        }
        try location.fileSystem.removeIfPresent(path(in: location))
        try location.fileSystem.syncDirectory(location.directory)
    }

    private func replace(_ segments: [Int64], in location: LogLocation) throws(FileError) {
        let fileSystem = location.fileSystem
        for base in newSegments {
            let temporary = location.path(base, .log, LogFiles.temporarySuffix)
            if try fileSystem.status(temporary) != nil {
                try fileSystem.rename(temporary, to: location.path(base, .log))
            }
        }
        for base in segments where offsets.contains(base) {
            for index in LogFiles.Kind.indexes {
                try fileSystem.removeIfPresent(location.path(base, index))
            }
            if !newSegments.contains(base) { try fileSystem.removeIfPresent(location.path(base, .log)) }
        }
        try fileSystem.syncDirectory(location.directory)
        try CompactedSegments.forget(offsets, in: location)
        try OffsetChecksumFile.forget(offsets, in: location)
    }
}
