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
    let location: LogLocation

    private var marker: String { LogFiles.restartPath(location.directory, offset) }
    /// While this file exists, a restart keeps the segments as `.cut` files, also if recovery completes it.
    private var keepMarker: String { "\(location.directory)/keep-at-restart" }

    func announce(keepsRecords: Bool) throws(FileError) {
        if keepsRecords {
            _ = try location.fileSystem.open(keepMarker, .replace)
            try location.fileSystem.syncDirectory(location.directory)
        }
        if let summary {
            try location.fileSystem.replace(marker, with: summary.encoded, sync: true)
        } else {
            _ = try location.fileSystem.open(marker, .replace)
        }
        try location.fileSystem.syncDirectory(location.directory)
    }

    func perform() throws(FileError) {
        if try location.fileSystem.status(keepMarker) != nil { try setSegmentsAside() }
        for name in try location.fileSystem.list(location.directory) where LogRestart.isRemoved(name) {
            try location.fileSystem.removeIfPresent("\(location.directory)/\(name)")
        }
        // The new segment must not exist beside old ones.
        try location.fileSystem.syncDirectory(location.directory)
        _ = try location.fileSystem.open(location.path(offset, .log), .replace)
        if let summary { try store(summary) }
        try StartMarker(localStartOffset: offset, deletedOffset: summary == nil ? offset : 0).raise(in: location)
        try location.fileSystem.syncDirectory(location.directory)
        try withdraw()
    }

    private func setSegmentsAside() throws(FileError) {
        let fileSystem = location.fileSystem
        for file in try fileSystem.list(location.directory).compactMap(LogFiles.parse) where file.kind == .log {
            let path = location.path(file.offset, .log)
            guard try fileSystem.status(path)?.size != 0 else { continue }
            try fileSystem.rename(path, to: try location.unusedCutPath(at: file.offset))
        }
        try fileSystem.syncDirectory(location.directory)
    }

    private func store(_ summary: LogSummary) throws(FileError) {
        let snapshot = ProducerSnapshot.encode(summary.producers)
        try location.fileSystem.replace(location.path(offset, .snapshot), with: snapshot, sync: true)
        let epochsPath = "\(location.directory)/\(LogFiles.leaderEpochCheckpoint)"
        try location.fileSystem.replace(epochsPath, with: summary.epochs.encode(), sync: true)
    }

    func withdraw() throws(FileError) {
        try location.fileSystem.removeIfPresent(marker)
        try location.fileSystem.removeIfPresent(keepMarker)
        try location.fileSystem.syncDirectory(location.directory)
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
            let path = LogFiles.restartPath(location.directory, offset)
            let content = try disk { () throws(FileError) in try location.fileSystem.readAll(path) }
            let restart = LogRestart(offset: offset, summary: content.flatMap(LogSummary.decode), location: location)
            if recoveryPoint ?? offset == offset {
                try disk { () throws(FileError) in try restart.perform() }
                events.append(.restarted(offset: offset))
                isRestarted = true
            } else {
                try disk { () throws(FileError) in try restart.withdraw() }
            }
        }
        return try LogInventory(location)
    }
}
