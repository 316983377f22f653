import MartletFiles
import MartletRecords

/// An empty file in a partition's directory, whose name says where the log starts.
///
/// It is stored before a segment is deleted, so recovery can tell a deleted segment from a lost one. The checkpoints of the log
/// directory have the same offsets, but they are written later, and need space that a full disk does not have.
///
/// The name ends with a CRC-32C of its offsets. Otherwise one damaged digit would raise the start, and all replicas would follow.
struct StartMarker: Sendable, Equatable {
    /// A log that starts at offset 0 has no file.
    static let zero = StartMarker(localStartOffset: 0, deletedOffset: 0)

    /// See `Log.localStartOffset`.
    let localStartOffset: Int64
    /// See `Log.deletedOffset`.
    let deletedOffset: Int64

    private var name: String {
        let offsets = "\(LogFiles.digits(localStartOffset))-\(LogFiles.digits(deletedOffset))"
        let checksum = Array(offsets.utf8).withUnsafeBytes { CRC32C.of($0) }
        return "\(offsets)-\(checksum)\(LogFiles.startSuffix)"
    }

    /// Returns nil for the name of any other file, and for a damaged one.
    static func parse(_ name: String) -> StartMarker? {
        guard name.hasSuffix(LogFiles.startSuffix) else { return nil }
        let offsets = name.split(separator: "-").prefix(2).compactMap { Int64($0) }
        guard offsets.count == 2, offsets[1] <= offsets[0], offsets[0] < OffsetCheckpoint.offsetLimit else {
            return nil
        }
        let marker = StartMarker(localStartOffset: offsets[0], deletedOffset: offsets[1])
        return marker.name == name ? marker : nil
    }

    /// Stores this start, unless a later one is stored already. It is durable once the directory has been synced.
    func raise(in location: LogLocation) throws(FileError) {
        let stored = try location.fileSystem.list(location.directory).compactMap(Self.parse)
        // Names sort as their offsets do.
        guard name > (stored.last ?? .zero).name else { return }
        try replace(stored, in: location)
    }

    /// As `raise`, for a start that no deletion of files depends on.
    func raiseUnlessDiskFull(in location: LogLocation) throws(FileError) {
        do {
            try raise(in: location)
        } catch {
            guard error.isTransient else { throw error }
        }
    }

    /// Stores this start in place of others, which are sorted.
    func replace(_ stored: [StartMarker], in location: LogLocation) throws(FileError) {
        for marker in stored.dropLast() { try location.fileSystem.removeIfPresent(marker.path(in: location)) }
        if let newest = stored.last {
            do {
                return try location.fileSystem.rename(newest.path(in: location), to: path(in: location))
            } catch {
                // A sync and a deletion of segments may do this at the same time.
                guard error.isMissing else { throw error }
            }
        }
        _ = try location.fileSystem.open(path(in: location), .readWriteCreate)
    }

    private func path(in location: LogLocation) -> String { "\(location.directory)/\(name)" }
}
