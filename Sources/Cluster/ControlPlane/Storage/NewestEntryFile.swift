import MartletEtcdStore
import MartletFiles
import MartletLogStorage

/// The file in a log directory that names the newest entry of a cluster's metadata log that this broker has followed. By
/// this entry the next start notices that etcd has another log.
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

    /// Returns nil if there is no file.
    package func read() throws -> AppliedEntry? { try fileSystem.readAll(path).map { try AppliedEntry($0) } }

    func remove() throws(FileError) {
        guard try exists() else { return }
        try fileSystem.removeFile(path)
        try fileSystem.syncDirectory(directory)
    }

    func write(_ entry: AppliedEntry) throws(FileError) {
        try fileSystem.replace(path, with: entry.encoded, sync: true)
    }
}
