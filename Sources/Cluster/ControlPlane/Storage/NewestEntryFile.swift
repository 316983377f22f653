import MartletEtcdStore
import MartletFiles
import MartletLogStorage
import MartletLogging
import MartletMetadata

/// The file in a log directory that names the newest entry of a cluster's metadata log that this broker has followed. By
/// this entry the next start notices that etcd has another log.
///
/// From format level 2 on it has the entry twice, so that a damaged file is not taken for the sign of another log.
package struct NewestEntryFile: Sendable {
    private static let name = "metadata-entry-checkpoint"

    package let path: String
    private let directory: String
    private let fileSystem: any FileSystem

    package init(in directory: String, _ fileSystem: any FileSystem) {
        self.directory = directory
        self.fileSystem = fileSystem
        path = "\(directory)/\(NewestEntryFile.name)"
    }

    func exists() throws(FileError) -> Bool { try fileSystem.status(path) != nil }

    /// Returns nil if there is no file, or a damaged one.
    package func read() throws(FileError) -> AppliedEntry? {
        guard let bytes = try fileSystem.readAll(path) else { return nil }
        let half = Array(bytes.prefix(bytes.count / 2))
        let isRepeated = bytes == half + half && half.contains { $0 != 0 }
        if let entry = try? AppliedEntry(isRepeated ? half : bytes) { return entry }
        Logger(label: "controller").error("a damaged file is ignored", metadata: ["file": "\(path)"])
        return nil
    }

    func remove() throws(FileError) {
        guard try exists() else { return }
        try fileSystem.removeFile(path)
        try fileSystem.syncDirectory(directory)
    }

    func write(_ entry: AppliedEntry, at level: FormatLevel) throws(FileError) {
        let bytes = level.repeatsNewestEntry ? entry.encoded + entry.encoded : entry.encoded
        try fileSystem.replace(path, with: bytes, sync: true)
    }
}
