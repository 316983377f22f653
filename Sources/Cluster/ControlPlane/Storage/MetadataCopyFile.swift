import MartletBytes
import MartletCollections
import MartletConfiguration
import MartletEtcdStore
import MartletFiles
import MartletLogStorage
import MartletMetadata

/// The file in a log directory with the broker's copy of the cluster's metadata. It has credentials, so only its owner may read it.
/// All calls block.
package struct MetadataCopyFile: Sendable {
    package let path: String
    private let directory: String
    private let fileSystem: any FileSystem

    package init(in directory: String, _ fileSystem: any FileSystem) {
        self.directory = directory
        self.fileSystem = fileSystem
        path = "\(directory)/metadata-copy"
    }

    /// Returns nil if there is no file.
    package func read() throws -> MetadataCopy? { try fileSystem.readAll(path).map { try MetadataCopy($0) } }

    /// Replaces the file; durable on return. If that fails the old copy stays, unless it has a password that was dropped since.
    ///
    /// - Parameter bytes: `copy`, encoded.
    func write(_ copy: MetadataCopy, _ bytes: [UInt8]) throws(FileError) {
        do throws(FileError) {
            try fileSystem.replacePrivate(path, with: bytes)
        } catch {
            guard let old = try? read(), !old.image.passwords.isSubset(of: copy.image.passwords) else { throw error }
            try remove()
            try fileSystem.replacePrivate(path, with: bytes)
        }
        try fileSystem.syncDirectory(directory)
    }

    func remove() throws(FileError) {
        try fileSystem.removePrivate(path)
        try fileSystem.syncDirectory(directory)
    }
}

extension ClusterImage {
    /// The secrets that the metadata has in clear text.
    fileprivate var passwords: Set<String> {
        let ofMirrors = mirrors.settings.values.joined().filter { MirrorsImage.isSecret($0.key) }
        let ofBrokers = configuredResources.filter { $0.kind == .broker }.flatMap { configuration(of: $0) }
            .filter { BrokerKeys.isSensitive($0.key) }
        return Set(ofMirrors.map(\.value) + ofBrokers.map(\.value))
    }
}
