import MartletServerEnvironment

/// The facts about a log directory. Unknown ones are nil.
package struct DirectoryFacts: Sendable {
    enum Kind: Sendable, Equatable {
        case directory
        /// The directory does not exist. `above` is its nearest parent that does.
        case missing(above: String)
        case noDirectory
    }

    let path: String
    var kind = Kind.directory
    /// Whether this user can write to the directory, or to the parent in which it will be created.
    var isWritable = true
    /// The user ID of the directory's owner, and that of this process.
    var owner: UInt32 = 0
    var user: UInt32 = 0
    var mount: Mount?
    var device: UInt64 = 0
    /// The size and the free space of the file system, in bytes.
    var space: (total: Int64, usable: Int64)?
    /// The number of files that the file system can hold, and how many are free; nil if it has no such limit.
    var files: (total: Int64, free: Int64)?
    /// Whether a process has locked the directory, and which one.
    var isLocked = false
    var holder: ProcessName?
    /// The nanoseconds that appending 4 KiB and syncing took, measured several times; empty if it was not measured.
    var syncs: [Int64] = []
    var partitionCount = 0
    /// The latest modification time of anything in the directory, in milliseconds since 1970.
    var latestChange: Int64?
    /// A file or directory that shows that Apache Kafka formatted the directory; nil if there is none.
    var foreignName: String?
    /// The node ID in `meta.properties`.
    var nodeId: Int32?

    /// The median duration of a sync in nanoseconds.
    var medianSync: Int64? { syncs.isEmpty ? nil : syncs.sorted()[syncs.count / 2] }
}
