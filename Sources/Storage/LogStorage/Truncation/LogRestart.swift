import MartletFiles

/// Removes everything from a log, which then begins at another offset.
///
/// 1. `announce` creates a marker file. It has the summary of the earlier records, if the log is to know them.
/// 2. The log directory's checkpoints are stored with the new offsets.
/// 3. `perform` removes the old files, creates an empty segment whose name is the new offset, and removes the marker.
///
/// After a crash recovery finds the marker. If the recovery point in the checkpoint is the new offset, or unknown,
/// recovery performs the restart; otherwise no file was touched, and the old log stays.
struct LogRestart: Sendable {
    let offset: Int64
    let summary: LogSummary?
    let place: LogLocation

    private var marker: String { LogFiles.restartPath(place.directory, offset) }

    func announce() throws(FileError) {
        if let summary {
            try place.fileSystem.replace(marker, with: summary.encoded, sync: true)
        } else {
            _ = try place.fileSystem.open(marker, .replace)
        }
        try place.fileSystem.syncDirectory(place.directory)
    }

    func perform() throws(FileError) {
        for name in try place.fileSystem.list(place.directory) where LogRestart.isRemoved(name) {
            try place.fileSystem.removeIfPresent("\(place.directory)/\(name)")
        }
        // The new segment must not exist beside old ones.
        try place.fileSystem.syncDirectory(place.directory)
        _ = try place.fileSystem.open(place.path(offset, .log), .replace)
        if let summary { try store(summary) }
        try place.fileSystem.syncDirectory(place.directory)
        try withdraw()
    }

    private func store(_ summary: LogSummary) throws(FileError) {
        let snapshot = ProducerSnapshot.encode(summary.producers)
        try place.fileSystem.replace(place.path(offset, .snapshot), with: snapshot, sync: true)
        let epochsPath = "\(place.directory)/\(LogFiles.leaderEpochCheckpoint)"
        try place.fileSystem.replace(epochsPath, with: summary.epochs.encode(), sync: true)
    }

    func withdraw() throws(FileError) {
        try place.fileSystem.removeIfPresent(marker)
        try place.fileSystem.syncDirectory(place.directory)
    }

    private static func isRemoved(_ name: String) -> Bool {
        name != LogFiles.partitionMetadata && !name.hasSuffix(LogFiles.cutSuffix)
            && !name.hasSuffix(LogFiles.restartSuffix)
    }
}

extension LogRecoverer {
    /// Completes or withdraws a restart of the log that was interrupted. Returns the files that are there afterwards.
    mutating func recoverRestarts(
        _ inventory: LogInventory, recoveryPoint: Int64?
    ) throws(ReadFailure) -> LogInventory {
        if inventory.restarts.isEmpty { return inventory }
        for offset in inventory.restarts {
            let path = LogFiles.restartPath(place.directory, offset)
            let content = try disk { () throws(FileError) in try place.fileSystem.readAll(path) }
            let restart = LogRestart(offset: offset, summary: content.flatMap(LogSummary.decode), place: place)
            if recoveryPoint ?? offset == offset {
                try disk { () throws(FileError) in try restart.perform() }
                events.append(.restarted(offset: offset))
                isRestarted = true
            } else {
                try disk { () throws(FileError) in try restart.withdraw() }
            }
        }
        return try LogInventory(place)
    }
}
