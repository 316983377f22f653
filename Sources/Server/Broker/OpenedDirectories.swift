import MartletBrokerCore
import MartletBytes
import MartletConfiguration
import MartletFiles
import MartletLogStorage
import MartletLogging
import MartletPartitions
import MartletRuntime

/// The log directories of a broker, locked by this process.
struct OpenedDirectories: Sendable {
    let all: [BrokerDirectory]

    /// Opens and locks all directories, or none. They keep the order of `log.dirs`.
    static func open(
        _ configuration: BrokerConfiguration, on fileSystem: any FileSystem
    ) throws(StartupError) -> OpenedDirectories {
        var opened: [BrokerDirectory] = []
        var generator = ProcessRandomNumberGenerator()
        let paths = configuration.logDirectories
        do {
            // Formatted directories are opened first: they have the cluster's ID, which the others are opened with.
            let formatted = try paths.filter { path throws(FileError) in
                try LogDirectory.isFormatted(path, fileSystem)
            }
            var clusterID: String?
            let unformatted = paths.filter { !formatted.contains($0) }
            for path in formatted + unformatted {
                let directory = try LogDirectory.open(
                    path, fileSystem, clusterID: clusterID, nodeID: configuration.nodeId,
                    newID: UUID.random(using: &generator))
                clusterID = directory.clusterID
                do {
                    opened.append(try BrokerDirectory(directory, fileSystem))
                } catch {
                    directory.release()
                    throw error
                }
            }
        } catch {
            for directory in opened { directory.directory.release() }
            throw StartupError(.environment, "\(error)\(advice(on: error))")
        }
        guard !opened.isEmpty else { throw StartupError(.configuration, "log.dirs names no directory") }
        var all = paths.compactMap { path in opened.first { $0.path == path } }
        BrokerDirectory.markOutdatedCopies(in: &all, fileSystem)
        return OpenedDirectories(all: all)
    }

    private static func advice(on error: any Error) -> String {
        if case .otherNode(_, let found, _)? = error as? LogDirectoryError {
            return ": set node.id=\(found), or choose another directory"
        }
        var failure = error as? FileError
        if case .file(let inner)? = error as? LogDirectoryError { failure = inner }
        guard let failure, failure.isForbidden else { return "" }
        return " (not writable by this user; choose another with --data, or run as its owner)"
    }

    /// Releases the locks of the directories after a failed start.
    func release() {
        for directory in all { directory.directory.release() }
    }

    /// Records a clean stop in the directories if `isClean` is true, and releases their locks.
    func close(isClean: Bool) {
        for directory in all {
            if isClean {
                do throws(FileError) {
                    try directory.directory.markCleanShutdown(brokerEpoch: -1)
                } catch {
                    Logger(label: "log").warning(
                        "the clean stop could not be recorded: the next start will check the logs",
                        metadata: ["directory": "\(directory.path)", "error": "\(error)"])
                }
            }
            directory.directory.release()
        }
    }
}
