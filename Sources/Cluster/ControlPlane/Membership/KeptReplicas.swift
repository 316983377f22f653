import MartletBugInjection
import MartletBytes
import MartletEtcdStore
import MartletFiles
import MartletLogStorage
import MartletLogging
import MartletMetadata
import MartletPartitions

/// The log directories in which this start of the broker finds the replicas of the last run, by their ids.
struct KeptReplicas: Sendable {
    /// The log directories that have every record.
    var complete: [UUID] = []
    /// The log directories that may lack unsynced records.
    var synced: [UUID] = []
    /// The partitions that may lack records all the same.
    var lost: Set<TopicPartition> = []
    /// The run that the metadata knows.
    private(set) var registered: UUID?
    /// The marks that the registered run has left, by the ids of their log directories.
    private(set) var marks: [UUID: WriteMark] = [:]

    /// The line of a run that does not sync before each acknowledgement, unless a topic demands it.
    private static let unsyncedLine = "unsynced-by-default"

    /// Compares the directories with the registration, and prepares them for the next one. For the blocking pool.
    ///
    /// A directory names the runs of the broker that may have written to it. If the registered run is not among them, the directory was
    /// emptied, or comes from a backup.
    ///
    /// - Parameters:
    ///   - registered: the run that the metadata knows; nil if the broker was never registered.
    ///   - incarnationID: this run, which will be registered.
    ///   - missing: what `missing` has found.
    static func claim(
        _ directories: [BrokerDirectory], registered: UUID?, incarnationID: UUID, missing: Set<TopicPartition> = [],
        unsynced: UnsyncedReplicas, _ fileSystem: any FileSystem
    ) throws(FileError) -> KeptReplicas {
        var kept = KeptReplicas(lost: missing, registered: registered)
        for directory in directories {
            let path = path(in: directory)
            let (known, lost, syncedByDefault, marks) = try read(path, fileSystem)
            kept.marks[directory.id] = marks.first { $0.incarnationID == registered }
            // The last start created empty logs in place of the missing ones, and ended before it could report that to
            // the cluster.
            if known.last != registered { kept.lost.formUnion(lost) }
            let isKept = registered.map(known.contains) ?? false || PlantedBug.emptiedDirectoryKept.isOn
            if isKept {
                if directory.directory.wasCleanShutdown {
                    kept.complete.append(directory.id)
                } else {
                    kept.synced.append(directory.id)
                    kept.lost.formUnion(unsynced.find(in: directory, syncedByDefault: syncedByDefault, fileSystem))
                }
            }
            // If this start ends before it is registered, the next one still has to find the registered run.
            let next = (isKept ? registered.map { [$0] } ?? [] : []) + [incarnationID]
            var text = (next.map { "\($0)\n" } + kept.lost.map { "\($0.topic) \($0.partition)\n" }).joined()
            if let mark = kept.marks[directory.id] { text += "\(mark.text)\n" }
            if !unsynced.syncsByDefault { text += "\(unsyncedLine)\n" }
            if try fileSystem.replaceUnlessDiskFull(path, with: CheckedText.encode(text), sync: true) {
                try fileSystem.syncDirectory(directory.path)
            } else {
                try overwrite(path, with: text, fileSystem)
            }
        }
        return kept
    }

    private static func path(in directory: BrokerDirectory) -> String { "\(directory.path)/broker-incarnations" }

    /// Replaces the mark of the present run in a directory that it has claimed. For the blocking pool.
    ///
    /// - Returns: whether the mark is durable.
    static func store(
        _ mark: WriteMark, in directory: BrokerDirectory, _ fileSystem: any FileSystem
    ) throws(FileError) -> Bool {
        let path = path(in: directory)
        let others = try lines(of: path, fileSystem).filter { WriteMark($0) == nil }
        guard others.contains(where: { UUID(String($0)) == mark.incarnationID }) else { return false }
        let text = others.map { "\($0)\n" }.joined() + "\(mark.text)\n"
        guard try fileSystem.replaceUnlessDiskFull(path, with: CheckedText.encode(text), sync: true) else {
            return false
        }
        try fileSystem.syncDirectory(directory.path)
        return true
    }

    /// Gives up the directories that were set back to an earlier moment of the registered run.
    ///
    /// - Parameter published: the broker's mark in etcd.
    /// - Returns: the ids of these directories.
    mutating func removeDirectories(setBackFrom published: WriteMark) -> [UUID] {
        guard published.incarnationID == registered else { return [] }
        let setBack = published.directoriesSetBack(given: marks).filter((complete + synced).contains)
        complete.removeAll(where: setBack.contains)
        synced.removeAll(where: setBack.contains)
        return setBack
    }

    /// Writes into the block that the file has already, so that a broker with a full disk starts. If even that finds no space, or is
    /// torn, the next start takes the directory for an emptied one, which is safe.
    private static func overwrite(_ path: String, with text: String, _ fileSystem: any FileSystem) throws(FileError) {
        do throws(FileError) {
            let file = try fileSystem.open(path, .readWrite)
            let padding = max(Int(try file.size()) - CheckedText.encode(text).count, 0)
            try file.writeAll(CheckedText.encode(text + String(repeating: "\n", count: padding)), at: 0)
            try file.sync()
        } catch {
            guard error.isOutOfSpace || error.isMissing else { throw error }
            Logger(label: "cluster").warning(
                "a log directory is full, and cannot note this start: after the next one its replicas have to catch up before they lead",
                metadata: ["file": "\(path)"])
        }
    }

    /// The partitions that the metadata would let this broker lead, although their files are not there or were cut short. For the blocking pool.
    static func missing(
        in directories: [BrokerDirectory], of node: NodeID, _ image: ClusterImage, _ fileSystem: any FileSystem
    ) throws -> Set<TopicPartition> {
        if PlantedBug.emptiedDirectoryKept.isOn { return [] }
        var eligible: [TopicPartition] = []
        for topic in image.topics.all {
            for (index, state) in topic.partitions.enumerated()
            where state.inSyncReplicas.contains(node) || state.eligibleLeaderReplicas.contains(node) {
                eligible.append(TopicPartition(topic: topic.name, partition: Int32(index)))
            }
        }
        let lacking = try fileSystem.mapConcurrently(eligible) { (id) throws(FileError) -> TopicPartition? in
            for directory in directories where try directory.hasLog(of: id, fileSystem) { return nil }
            return id
        }
        var missing = Set(lacking.compactMap { $0 })
        missing.subtract(neverCreated(among: missing, in: directories, image, fileSystem))
        if !missing.isEmpty {
            let first = missing.map { "\($0)" }.sorted().prefix(5).joined(separator: ", ")
            Logger(label: "cluster").warning(
                "the files of partitions are missing or too short: other replicas lead them, where there are any",
                metadata: ["count": .init(missing.count), "first": "\(first)"])
        }
        return missing
    }

    /// The partitions that were so new when the last run ended that none of its files knows of them. Their replicas have lost
    /// nothing. If they counted as lost, an empty partition would get no leader until all its brokers are back.
    ///
    /// A disk that was set back looks the same, so this relies on the comparison of logs before an election.
    private static func neverCreated(
        among lacking: Set<TopicPartition>, in directories: [BrokerDirectory], _ image: ClusterImage,
        _ fileSystem: any FileSystem
    ) -> Set<TopicPartition> {
        guard image.formatLevel.comparesLogs else { return [] }
        var unknown = lacking.filter { id in !directories.contains { $0.hasTrace(of: id) } }
        for directory in directories where !unknown.isEmpty {
            guard let copy = try? MetadataCopyFile(in: directory.path, fileSystem).read() else { return [] }
            unknown = unknown.filter { Int($0.partition) >= copy.image.topics[$0.topic]?.partitions.count ?? 0 }
        }
        return unknown
    }

    /// Empty for a file that is missing or damaged.
    private static func lines(of path: String, _ fileSystem: any FileSystem) throws(FileError) -> [Substring] {
        guard let bytes = try fileSystem.readAll(path), let text = CheckedText.decode(bytes) else { return [] }
        return String(decoding: text, as: UTF8.self).split(separator: "\n")
    }

    private static func read(
        _ path: String, _ fileSystem: any FileSystem
    ) throws(FileError) -> (runs: [UUID], lost: [TopicPartition], syncedByDefault: Bool, marks: [WriteMark]) {
        let lines = try lines(of: path, fileSystem)
        let lost = lines.compactMap { (line: Substring) -> TopicPartition? in
            let words: [Substring] = line.split(separator: " ")
            guard words.count == 2, let partition = Int32(words[1]) else { return nil }
            return TopicPartition(topic: String(words[0]), partition: partition)
        }
        let runs = lines.compactMap { UUID(String($0)) }
        return (runs, lost, !lines.contains { $0 == unsyncedLine }, lines.compactMap { WriteMark($0) })
    }
}
