import Glibc

/// Stands in for a file system as a whole where the kernel would hide its errors. It syncs each file and directory below a path.
///
/// A file's sync also reports the errors that `ClosingSyncs` has kept from its earlier descriptors.
final class FileByFileVolume: Volume {
    /// A lack of descriptors is waited out for ten seconds, because a failed sync ends all writes to its disk.
    private static let attemptsWithoutDescriptor = 1_000
    private static let pauseMicroseconds: UInt32 = 10_000

    private let fileSystem: any FileSystem
    private let path: String
    private let closingSyncs: ClosingSyncs

    init(path: String, in fileSystem: any FileSystem, closingSyncs: ClosingSyncs) {
        self.path = path
        self.fileSystem = fileSystem
        self.closingSyncs = closingSyncs
    }

    var syncsAtOnce: Bool { false }

    var hasClosingBacklog: Bool { closingSyncs.hasBacklog }

    func waitOutClosingBacklog() { closingSyncs.waitOutBacklog() }

    /// - Throws: the first error of a file or a directory.
    func sync() throws(FileError) { try syncTree(path) }

    private func syncTree(_ directory: String) throws(FileError) {
        let names = try withDescriptor { () throws(FileError) in try fileSystem.list(directory) }
        // Only root may read that folder of a file system.
        for name in names where name != "lost+found" {
            do {
                try syncEntry("\(directory)/\(name)")
            } catch {
                // Another thread may have removed it meanwhile.
                guard error.isMissing else { throw error }
            }
        }
        try withDescriptor { () throws(FileError) in try fileSystem.syncDirectory(directory) }
    }

    private func syncEntry(_ path: String) throws(FileError) {
        if try fileSystem.status(path)?.isDirectory == true { return try syncTree(path) }
        let file = try withDescriptor { () throws(FileError) in try fileSystem.open(path, .read) }
        try file.sync()
    }

    private func withDescriptor<Value>(_ operation: () throws(FileError) -> Value) throws(FileError) -> Value {
        for _ in 1..<Self.attemptsWithoutDescriptor {
            do {
                return try operation()
            } catch {
                guard error.isOutOfDescriptors else { throw error }
                usleep(Self.pauseMicroseconds)
            }
        }
        return try operation()
    }
}
