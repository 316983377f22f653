import MartletBugInjection
public import MartletBytes
import MartletClocks
import MartletFiles

/// Opens the log of a partition, putting in order whatever the last process or a power loss left. For the blocking
/// pool.
public enum LogRecovery {
    /// - Parameters:
    ///   - directory: the partition's directory, which must exist.
    ///   - wasCleanShutdown: whether the log directory had its clean-shutdown marker; then no record below the recovery point
    ///     is read.
    ///   - recoveryPoint: the offset up to which the log is known to be durable, nil if no checkpoint has it.
    ///   - recoveryEpoch: the leader epoch of the record before the recovery point, nil if no checkpoint has it.
    ///   - logStartOffset: what the log start checkpoint says, nil if it does not name this log.
    ///   - isStartKnown: false if there is no log start checkpoint that can be read; then the start marker has to
    ///     provide it, or else the leader epochs, which begin at the log's start when they are written.
    ///   - defersSync: whether the caller gives the result to `sync` before it uses the log.
    /// - Throws: if a file cannot be read, written or synced. Damaged batches are reported in the events of the result.
    public static func recover(
        directory: String, fileSystem: any FileSystem, configuration: LogConfiguration, wasCleanShutdown: Bool,
        recoveryPoint: Int64?, recoveryEpoch: LeaderEpoch? = nil, logStartOffset: Int64?, isStartKnown: Bool = true,
        now: WallTime,
        defersSync: Bool = false
    ) throws(FileError) -> RecoveredLog {
        let location = LogLocation(directory: directory, fileSystem: fileSystem)
        let start = CheckpointedStart(offset: logStartOffset, isKnown: isStartKnown)
        var recoverer = LogRecoverer(
            location: location, configuration: configuration, now: now, wasCleanShutdown: wasCleanShutdown,
            defersSync: defersSync)
        if wasCleanShutdown {
            do {
                return try recoverer.run(
                    isClean: true, recoveryPoint: recoveryPoint, recoveryEpoch: recoveryEpoch, start: start)
            } catch .file(let error) {
                throw error
            } catch {
                recoverer = LogRecoverer(
                    location: location, configuration: configuration, now: now, wasCleanShutdown: true,
                    defersSync: defersSync, events: recoverer.events)
            }
        }
        do {
            return try recoverer.run(
                isClean: false, recoveryPoint: recoveryPoint, recoveryEpoch: recoveryEpoch, start: start)
        } catch .file(let error) {
            throw error
        } catch {
            // Recovery handles every other failure itself.
            throw location.unreadable
        }
    }

    /// The log of a directory that was made a moment ago. It touches no file.
    public static func emptyLog(
        in directory: String, fileSystem: any FileSystem, configuration: LogConfiguration, now: WallTime
    ) -> RecoveredLog {
        let location = LogLocation(directory: directory, fileSystem: fileSystem)
        return RecoveredLog(
            configuration: configuration, logStartOffset: 0, logEndOffset: 0, syncedOffset: 0, events: [],
            segments: SegmentSet(location: location, segments: [Segment(baseOffset: 0, createdAt: now)]),
            producers: ProducerState(),
            epochs: LeaderEpochCache(), snapshotOffsets: [])
    }

    /// Makes logs durable that were recovered with `defersSync`. One or two syncs of the file system take the place of three
    /// syncs for each log.
    ///
    /// - Parameter volume: the file system of all these logs. It must have been opened before their recovery.
    /// - Throws: if a sync or a rename fails. No log that `needsSync` may be used then.
    public static func sync(_ logs: [RecoveredLog], on volume: any Volume) throws(FileError) {
        guard logs.contains(where: \.needsSync) else { return }
        let isSynced = !PlantedBug.recoveredLogsNotSynced.isOn
        if isSynced { try volume.sync() }
        let unnamed = logs.filter { $0.deferredSync == .filesAndLeaderEpochs }
        for log in unnamed { try log.segments.location.renameLeaderEpochs() }
        if isSynced, !unnamed.isEmpty { try volume.sync() }
    }
}
