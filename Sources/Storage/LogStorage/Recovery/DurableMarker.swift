import MartletFiles
import MartletRecords

/// An empty file `<offset>.durable`, which says that a log was synced up to that offset. It stands in for a recovery point that
/// the checkpoint lacks after a clean stop.
///
/// Only the marker of the clean stop shows that such a log is durable, and a start removes that. Without this file:
///
/// 1. The checkpoint is lost while the broker is stopped, and an old batch is damaged.
/// 2. The broker starts, and is killed before it has written a checkpoint.
/// 3. The next start takes the damage for an interrupted write, and truncates the log there.
///
/// The offset is not added to the checkpoint, because recovery concludes more from a line there. For example, it expects no batch
/// behind that offset after a clean stop, and the marker can be lower than the log's end.
public enum DurableMarker {
    /// Marks a log that was stopped cleanly. No broker may have it open. Blocks.
    ///
    /// A clean stop leaves a producer snapshot at the end of each log that is not small. So the names of the files tell the
    /// offset, which is safer than the last batch, whose offsets may be damaged. Only a small segment is read.
    ///
    /// - Throws: if the directory or that segment cannot be opened, or the marker cannot be stored.
    public static func create(in directory: String, _ fileSystem: any FileSystem) throws(FileError) {
        let inventory = LogInventory(names: try fileSystem.list(directory))
        let location = LogLocation(directory: directory, fileSystem: fileSystem)
        var offsets = inventory.segments + inventory.swaps + inventory.snapshots
        if let base = inventory.segments.last, let end = try endIfSmall(segment: base, in: location) {
            offsets.append(end)
        }
        guard let offset = offsets.max(), offset > 0 else { return }
        try location.createMarker(LogFiles.durableName(offset))
    }

    /// The end of the last batch whose offsets are certain: its checksum is valid, and no gap lies before it.
    /// nil if the segment is not small, or has no such batch.
    private static func endIfSmall(segment base: Int64, in location: LogLocation) throws(FileError) -> Int64? {
        let file = try location.fileSystem.open(location.path(base, .log), .read)
        let size = try file.size()
        guard size <= Segment.blockSize else { return nil }
        var walker = BatchWalker(file, .blocking, from: 0, to: size, expectedOffset: base)
        var expectedOffset = base
        var end: Int64?
        while let header = try? walker.next(), header.baseOffset == expectedOffset {
            expectedOffset = header.nextOffset
            if (try? walker.isChecksumValid(header)) == true { end = header.nextOffset }
        }
        return end
    }
}
