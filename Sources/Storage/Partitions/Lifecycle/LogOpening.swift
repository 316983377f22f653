import BugInjection
import Bytes
import Files
import LogStorage

/// The opening of one partition's log, for the blocking pool.
struct LogOpening: Sendable {
    enum Knowledge: Sendable {
        /// The partition is new on this broker, or has come back to it.
        case nothing
        /// The state in the log directory when the broker started, if the partition was there.
        case fromStart
        /// The state when this shard closed the log for a move.
        case fromMove(
            isClean: Bool, recoveryPoint: Int64, logStartOffset: Int64, highWatermark: Int64, deletedOffset: Int64)
    }

    let key: PartitionKey
    let id: TopicPartition
    let directory: DirectoryIndex
    let configuration: LogConfiguration
    let knowledge: Knowledge

    /// Up to so many new partitions are synced one by one, which does not wait for other programs' writes.
    /// It is not `SyncRounds.separateSyncs`, which counts the segments that produce requests wait for.
    private static var separateCreations: Int { Threshold.partitionsInJob.isSmall ? 1 : 8 }

    static func run(_ openings: [LogOpening], _ environment: PartitionEnvironment, now: Int64) -> [OpenedLog] {
        let new = openings.filter { if case .nothing = $0.knowledge { true } else { false } }
        for (index, brokerDirectory) in environment.directories.enumerated() {
            let own = new.filter { $0.directory.rawValue == index }
            guard own.count > separateCreations else { continue }
            // After an error each opening tries for itself, and reports its own.
            try? brokerDirectory.directory.createMissingPartitions(own.map { ($0.id, $0.key.topicID) })
        }
        return openings.map { $0.run(environment, now: now) }
    }

    func run(_ environment: PartitionEnvironment, now: Int64) -> OpenedLog {
        do throws(FileError) {
            return OpenedLog(key: key, outcome: .success(try recover(environment, now: now)))
        } catch {
            return OpenedLog(key: key, outcome: .failure(error))
        }
    }

    private func recover(_ environment: PartitionEnvironment, now: Int64) throws(FileError) -> RecoveredLog {
        let brokerDirectory = environment.directories[directory.rawValue]
        switch knowledge {
        case .nothing: return try recover(from: brokerDirectory, isNew: true, environment, now: now)
        case .fromStart: return try recover(from: brokerDirectory, isNew: false, environment, now: now)
        case .fromMove(let isClean, let recoveryPoint, let logStartOffset, let highWatermark, let deletedOffset):
            var recovered = try LogRecovery.recover(
                directory: brokerDirectory.directory.path(of: id), fileSystem: environment.fileSystem,
                configuration: configuration, wasCleanShutdown: isClean, recoveryPoint: recoveryPoint,
                logStartOffset: logStartOffset, now: now)
            recovered.highWatermark = highWatermark
            recovered.deletedOffset = deletedOffset
            return recovered
        }
    }

    private func recover(
        from brokerDirectory: BrokerDirectory, isNew: Bool, _ environment: PartitionEnvironment, now: Int64
    ) throws(FileError) -> RecoveredLog {
        try brokerDirectory.recover(
            id, topicID: key.topicID, isNew: isNew, configuration: configuration, environment.fileSystem, now: now)
    }
}

/// The result of a `LogOpening`.
struct OpenedLog: Sendable {
    let key: PartitionKey
    let outcome: Result<RecoveredLog, FileError>
}
