import MartletBrokerCore
import MartletClocks
import MartletEmbeddedStore
import MartletFiles
import MartletLogStorage
import MartletMetadata
import MartletPartitions

/// The metadata of a cluster on its way back into a log directory of its last broker.
///
/// The folder `metadata-returning` has a complete copy. As long as it exists, etcd may still have the metadata: then that counts,
/// and the copy is worthless. Once etcd has nothing, the copy takes its place as `metadata`. All calls block.
struct ReturningLog: Sendable {
    private static let folder = "metadata-returning"
    /// The file with the address of the store that the metadata has left. It stays with the metadata.
    private static let formerStoreFile = "former-store"

    private let directory: String
    /// Where the metadata of a broker that is alone is.
    let metadata: String
    private let logDirectories: [String]
    private let fileSystem: any FileSystem

    /// - Parameter directory: the log directory that gets the metadata.
    init(into directory: BrokerDirectory, _ context: BrokerContext) {
        self.directory = directory.path
        metadata = EmbeddedOpening.path(in: directory)
        logDirectories = context.directoryPaths
        fileSystem = context.partitions.fileSystem
    }

    /// The copy that the last run has left; nil if there is none.
    static func find(_ context: BrokerContext) throws(FileError) -> ReturningLog? {
        for directory in context.directories {
            let log = ReturningLog(into: directory, context)
            if try log.fileSystem.status(log.copy) != nil { return log }
        }
        return nil
    }

    /// The store from which the metadata in a folder has come back; nil if it was never elsewhere.
    static func formerStore(of metadata: String, _ fileSystem: any FileSystem) throws(FileError) -> String? {
        try fileSystem.readAll("\(metadata)/\(formerStoreFile)").map { String(decoding: $0, as: UTF8.self) }
    }

    private var copy: String { "\(directory)/\(ReturningLog.folder)" }

    /// nil if the copy was interrupted.
    func formerStore() throws(FileError) -> String? { try ReturningLog.formerStore(of: copy, fileSystem) }

    func write(_ image: ClusterImage, from store: String, now: WallTime) throws {
        try EmbeddedLog.write(image, to: copy, on: fileSystem, now: now)
        // The copy is complete when this file has its name.
        try fileSystem.replace("\(copy)/\(ReturningLog.formerStoreFile)", with: Array(store.utf8), sync: true)
        try fileSystem.syncDirectory(copy)
    }

    /// Removes the copy.
    func discard() throws(FileError) {
        try fileSystem.removeDirectory(copy)
        try fileSystem.syncDirectory(directory)
    }

    /// Puts the copy in the place of what an earlier time of the broker has left.
    func settle() throws(FileError) {
        for path in logDirectories {
            try MetadataCopyFile(in: path, fileSystem).remove()
            try NewestEntryFile(in: path, fileSystem).remove()
        }
        if try fileSystem.status(metadata) != nil { try fileSystem.removeDirectory(metadata) }
        try fileSystem.rename(copy, to: metadata)
        try fileSystem.syncDirectory(directory)
    }
}
