import MartletFiles

/// An empty file `<offset>.durable`, which says that a log was synced up to that offset. It stands in for a recovery point that
/// the checkpoint lacks after a clean stop.
///
/// Only the marker of the clean stop shows that such a log is durable, and a start removes that. Without this file:
///
/// 1. The checkpoint is lost while the broker is stopped, and an old batch is damaged.
/// 2. The broker starts, and is killed before it has written a checkpoint.
/// 3. The next start takes the damage for an interrupted write, and truncates the log there.
///
/// The offset is not added to the checkpoint, because recovery concludes more from a line there. For example, no batch ends behind
/// it after a clean stop. This offset is too low for that if the last segment or its index is damaged.
public enum DurableMarker {
    /// Marks the end of a log that was stopped cleanly, unless the log is empty. No broker may have it open. Blocks.
    ///
    /// - Throws: if the directory or a file cannot be read, or the marker cannot be stored.
    public static func create(in directory: String, _ fileSystem: any FileSystem) throws(FileError) {
        let inventory = LogInventory(names: try fileSystem.list(directory))
        let end = try LogEnd.endOfLastSegment(of: inventory, in: directory, fileSystem)
        // A replacement that still has its `.swap` name may become the last segment.
        let offset = max(end?.offset ?? 0, inventory.swaps.last ?? 0)
        guard offset > 0 else { return }
        try LogLocation(directory: directory, fileSystem: fileSystem).createMarker(LogFiles.durableName(offset))
    }
}
