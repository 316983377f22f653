import MartletBytes
import MartletFiles
import MartletLogStorage
import MartletLogging

/// The checkpoint files of one log directory: where each of its logs stands, so that the next start need not read what
/// is below a recovery point.
struct CheckpointFiles {
    private var recoveryPoints: [TopicPartition: Int64]
    private var recoveryEpochs: [TopicPartition: Int64]
    private var logStartOffsets: [TopicPartition: Int64]
    private var highWatermarks: [TopicPartition: Int64]
    private var cleanedOffsets: [TopicPartition: Int64]
    private var deletedOffsets: [TopicPartition: Int64]
    private var topicIDs: [TopicPartition: UUID]
    /// The durable offsets of each file, where they are known and have the present `topicIDs`.
    private var durable: [OffsetCheckpoint: [TopicPartition: Int64]]
    private let path: String
    private let fileSystem: any FileSystem
    /// Whether something was noted that the files do not say.
    private(set) var isDirty = false
    /// How often a recovery point has moved since the files were written.
    private(set) var movedRecoveryPoints = 0
    /// Why the files could not be written the last time; nil if they were.
    private(set) var failure: FileError?

    init(of directory: BrokerDirectory, _ fileSystem: any FileSystem) {
        recoveryPoints = directory.recoveryPoints
        recoveryEpochs = directory.recoveryEpochs
        logStartOffsets = directory.logStartOffsets
        highWatermarks = directory.highWatermarks
        cleanedOffsets = directory.cleanedOffsets
        deletedOffsets = directory.deletedOffsets ?? [:]
        topicIDs = directory.checkpointedTopicIDs
        // A broker without a bucket never writes this file.
        durable = directory.deletedOffsets == nil ? [.deletedOffset: [:]] : [:]
        path = directory.path
        self.fileSystem = fileSystem
    }

    /// The number of logs that have a recovery point.
    var count: Int { recoveryPoints.count }

    /// The partitions that the files speak of.
    var partitions: Set<TopicPartition> {
        Set(
            [recoveryPoints, recoveryEpochs, logStartOffsets, highWatermarks, cleanedOffsets, deletedOffsets].flatMap(
                \.keys))
    }

    mutating func update(_ checkpoint: LogCheckpoint) {
        let id = checkpoint.id
        if topicIDs[id] != checkpoint.topicID {
            topicIDs[id] = checkpoint.topicID
            durable = durable.filter { _, offsets in offsets[id] == nil }
        }
        let before = recoveryPoints.updateValue(checkpoint.recoveryPoint, forKey: id)
        if before != checkpoint.recoveryPoint { movedRecoveryPoints += 1 }
        highWatermarks[id] = checkpoint.highWatermark
        cleanedOffsets[id] = checkpoint.cleanedOffset > 0 ? checkpoint.cleanedOffset : nil
        deletedOffsets[id] = checkpoint.deletedOffset
        let recoveryEpoch = checkpoint.recoveryEpoch.map { Int64($0.rawValue) }
        if recoveryEpochs[id] != recoveryEpoch {
            recoveryEpochs[id] = recoveryEpoch
            // The line of the recovery point has the epoch too, so it is outdated even if its offset has stayed.
            durable[.recoveryPoint] = nil
        }
        logStartOffsets[id] = checkpoint.logStartOffset
        isDirty = true
    }

    mutating func forget(_ id: TopicPartition) {
        recoveryPoints[id] = nil
        recoveryEpochs[id] = nil
        highWatermarks[id] = nil
        cleanedOffsets[id] = nil
        logStartOffsets[id] = nil
        deletedOffsets[id] = nil
        topicIDs[id] = nil
        isDirty = true
    }

    /// Writes the files that are out of date. A file that cannot be written stays marked as out of date.
    ///
    /// The files are always synced. Without its recovery point, a start would mistake old damage for a torn write, and
    /// truncate the log there.
    mutating func write() {
        guard isDirty else { return }
        do throws(FileError) {
            // It comes first, because the other files can make a restart drop segments.
            try write(.deletedOffset, deletedOffsets)
            try write(.recoveryEpoch, recoveryEpochs)
            try write(.recoveryPoint, recoveryPoints, leaderEpochs: recoveryEpochs)
            try write(.logStartOffset, logStartOffsets)
            try write(.highWatermark, highWatermarks)
            try write(.cleaner, cleanedOffsets)
            isDirty = false
            movedRecoveryPoints = 0
            failure = nil
        } catch {
            if failure == nil {
                Logger(label: "log").warning(
                    "the checkpoint files of a log directory could not be written: the next start reads more of its logs",
                    metadata: ["directory": "\(path)", "error": "\(error)"])
            }
            failure = error
        }
    }

    /// Each new file costs the disk several writes, which the syncs of logs have to wait for.
    private mutating func write(
        _ file: OffsetCheckpoint, _ offsets: [TopicPartition: Int64], leaderEpochs: [TopicPartition: Int64] = [:]
    ) throws(FileError) {
        guard durable[file] != offsets else { return }
        durable[file] = nil
        try file.write(offsets, topicIDs: topicIDs, leaderEpochs: leaderEpochs, in: path, fileSystem, sync: true)
        durable[file] = offsets
    }
}
