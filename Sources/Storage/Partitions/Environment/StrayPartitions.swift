public import MartletBytes
import MartletFiles
import MartletLogging
public import MartletMetadata

extension PartitionEnvironment {
    /// Compares what the log directories have with the metadata. Directories of partitions that are not here any more,
    /// as their topic was deleted or they were moved away while the broker was stopped, are put aside, and so is the
    /// outdated one of two copies of a partition. Of equal copies, which a crash at the end of a move leaves, the first stays.
    ///
    /// - Returns: for each log directory its partitions, by the topics that they belong to.
    public func putStraysAside(_ image: ClusterImage, of node: NodeID) -> [[TopicPartition: UUID]] {
        let log = Logger(label: "log")
        return directories.enumerated().map { index, directory in
            var holders: [TopicPartition: UUID] = [:]
            for (id, found) in directory.partitions {
                let topic = image.topics[id.topic]
                if let topic, Int(id.partition) < topic.partitions.count,
                    topic.partitions[Int(id.partition)].replicas.contains(node),
                    self.directory(of: id, topicID: topic.id) == DirectoryIndex(index)
                {
                    holders[id] = topic.id
                    continue
                }
                do throws(FileError) {
                    try directory.putAside(id, fileSystem)
                    if let found, let expected = topic?.id, expected != found {
                        BrokerDirectory.reportForeign(id, found: found, expected: expected, in: directory.path)
                        continue
                    }
                    log.warning(
                        directory.outdated.contains(id)
                            ? "another log directory has a newer copy of a partition: this one was put aside"
                            : "a partition is not on this broker any more: its directory was put aside",
                        metadata: ["partition": "\(id)", "directory": "\(directory.path)"])
                } catch {
                    log.warning(
                        "a partition is not on this broker any more, but its directory could not be put aside",
                        metadata: ["partition": "\(id)", "error": "\(error)"])
                }
            }
            return holders
        }
    }
}
