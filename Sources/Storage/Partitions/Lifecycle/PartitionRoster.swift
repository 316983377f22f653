import MartletBytes

/// The partitions that one shard has, in whatever state, and how they are spread over the log directories.
final class PartitionRoster {
    private(set) var all: [TopicIDPartition: PartitionLifecycle] = [:]
    /// Partitions of present topics that had a directory at the start of the broker, and were moved away before or
    /// after it. They may come back, without the files that they had at the start.
    var movedAway: Set<TopicIDPartition> = []
    /// Where partitions of present topics are to be created that this broker does not have yet.
    var preferredDirectories: [TopicIDPartition: DirectoryIndex] = [:]
    /// Partitions in each log directory.
    private var counts: [Int]

    init(directoryCount: Int) { counts = Array(repeating: 0, count: directoryCount) }

    subscript(key: TopicIDPartition) -> PartitionLifecycle? { all[key] }

    func add(_ partition: PartitionLifecycle) {
        all[partition.key] = partition
        counts[partition.directory.rawValue] += 1
    }

    func remove(_ partition: PartitionLifecycle) {
        guard all.removeValue(forKey: partition.key) != nil else { return }
        counts[partition.directory.rawValue] -= 1
    }

    func moved(_ partition: PartitionLifecycle, to directory: DirectoryIndex) {
        counts[partition.directory.rawValue] -= 1
        counts[directory.rawValue] += 1
        partition.directory = directory
    }

    /// Whether nothing is under way with any partition that ends by itself soon.
    var isSettled: Bool { all.values.allSatisfy { $0.isSettled || $0.state == .claiming } }

    /// The log directory with the fewest partitions; those that take no new ones (`cordoned.log.dirs`) only when all
    /// working ones are such.
    func leastUsed(where isOpen: (DirectoryIndex) -> Bool, avoiding isFailed: (DirectoryIndex) -> Bool)
        -> DirectoryIndex
    {
        let working = counts.indices.map { DirectoryIndex($0) }.filter { !isFailed($0) }
        let open = working.filter(isOpen)
        let places = open.isEmpty ? working : open
        return places.min { counts[$0.rawValue] < counts[$1.rawValue] } ?? 0
    }
}
