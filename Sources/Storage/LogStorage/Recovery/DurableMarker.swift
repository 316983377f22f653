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
    /// - Throws: if the directory or that segment cannot be read, or the marker cannot be stored.
    public static func create(in directory: String, _ fileSystem: any FileSystem) throws(FileError) {
        let inventory = LogInventory(names: try fileSystem.list(directory))
        let location = LogLocation(directory: directory, fileSystem: fileSystem)
        var offset = inventory.highestNamedOffset
        if let base = inventory.segments.last {
            let file = try fileSystem.open(location.path(base, .log), .read)
            if try file.size() <= Segment.blockSize {
                let end = try certainEnd(of: file, baseOffset: base)
                offset = max(offset, end)
            }
        }
        guard offset > 0 else { return }
        try location.createMarker(LogFiles.durableName(offset))
    }

    /// The end of a segment's last batch whose offsets are certain, or else `baseOffset`. Its records may be damaged.
    ///
    /// The offsets of a batch are certain if the next batch begins behind them. They are also certain if they agree with its
    /// count of records, and no gap lies before them.
    private static func certainEnd(of file: any File, baseOffset: Int64) throws(FileError) -> Int64 {
        var walker = BatchWalker(file, .blocking, from: 0, to: try file.size(), expectedOffset: baseOffset)
        var previousEnd = baseOffset
        var end = baseOffset
        do throws(ReadFailure) {
            while let header = try walker.next() {
                let followsGap = header.baseOffset > previousEnd
                let agreesWithCount = header.nextOffset - header.baseOffset == Int64(header.recordCount)
                end = agreesWithCount && !followsGap ? header.nextOffset : previousEnd
                previousEnd = header.nextOffset
            }
        } catch .file(let error) {
            throw error
        } catch {
            // A header is damaged, so the batches behind it are unknown.
        }
        return end
    }
}
