import Files

/// Opens the log of a partition, putting in order whatever the last process or a power loss left. For the blocking
/// pool.
public enum LogRecovery {
    /// - Parameters:
    ///   - directory: the partition's directory, which must exist.
    ///   - wasCleanShutdown: whether the log directory had its clean-shutdown marker; then no record is read.
    ///   - recoveryPoint: the offset up to which the log is known to be durable, nil if no checkpoint has it.
    ///   - logStartOffset: what the log start checkpoint says, nil if it does not name this log.
    ///   - isStartKnown: false if there is no log start checkpoint that can be read; then the leader epochs, which
    ///     begin at the log's start when they are written, have to provide it.
    ///   - now: milliseconds since 1970.
    /// - Throws: if a file cannot be read, written or synced. Damaged batches are reported in the events of the result.
    public static func recover(
        directory: String, fileSystem: any FileSystem, configuration: LogConfiguration, wasCleanShutdown: Bool,
        recoveryPoint: Int64?, logStartOffset: Int64?, isStartKnown: Bool = true, now: Int64
    ) throws(FileError) -> RecoveredLog {
        let place = LogLocation(directory: directory, fileSystem: fileSystem)
        let start = CheckpointedStart(offset: logStartOffset, isKnown: isStartKnown)
        var recoverer = LogRecoverer(
            place: place, configuration: configuration, now: now, wasCleanShutdown: wasCleanShutdown)
        if wasCleanShutdown {
            do {
                return try recoverer.run(isClean: true, recoveryPoint: recoveryPoint, start: start)
            } catch .file(let error) {
                throw error
            } catch {
                recoverer = LogRecoverer(
                    place: place, configuration: configuration, now: now, wasCleanShutdown: true,
                    events: recoverer.events)
            }
        }
        do {
            return try recoverer.run(isClean: false, recoveryPoint: recoveryPoint, start: start)
        } catch .file(let error) {
            throw error
        } catch {
            // Recovery handles every other failure itself.
            throw place.unreadable
        }
    }
}
