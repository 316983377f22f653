import MartletFiles

/// Disk space that a log directory keeps for the producer snapshot which has to be written before segments are deleted.
/// It is allocated behind the end of the empty lock file, so it lasts over restarts. Calls block.
public struct DeletionReserve: Sendable {
    private static let byteCount: Int64 = 256 << 10

    private let path: String
    private let fileSystem: any FileSystem

    public init(in logDirectory: String, _ fileSystem: any FileSystem) {
        path = "\(logDirectory)/\(LogDirectory.lockName)"
        self.fileSystem = fileSystem
    }

    /// The reserve of the log directory that holds a log.
    init(for log: LogLocation) {
        let parentEnd = log.directory.lastIndex(of: "/") ?? log.directory.startIndex
        self.init(in: String(log.directory[..<parentEnd]), log.fileSystem)
    }

    /// Allocates the space, if the disk has it.
    public func refill() { try? fileSystem.open(path, .readWrite).allocate(at: 0, count: Self.byteCount) }

    /// Frees the space. If that fails, so does the write that needs it.
    func release() { try? fileSystem.open(path, .readWrite).truncate(to: 0) }
}
