import MartletBrokerCore
import MartletBytes
import MartletConfiguration
import MartletEmbeddedStore
import MartletEtcdGateway
import MartletEtcdStore
import MartletFiles
import MartletLogStorage
import MartletMetadata
import MartletRuntime

/// The place where a restore puts the metadata of a new cluster: the etcd that the settings name, or else the first log
/// directory. It has to be empty, so that a restore never replaces anything.
extension StoppedBroker {
    /// The metadata gets its real name when it is complete.
    private static let unfinishedName = "metadata-restoring"

    /// Finds out whether metadata could be stored. It changes nothing.
    ///
    /// - Parameter completion: gets the reason if it could not.
    package func checkRestoreTarget(on loop: EventLoop, completion: @escaping ((any Error)?) -> Void) {
        do {
            guard let founder = try makeFounder(on: loop) else {
                try checkThatDirectoriesAreEmpty()
                return completion(nil)
            }
            founder.check { completion($0.map(refusal)) }
        } catch {
            completion(error)
        }
    }

    /// Stores the first metadata of a cluster, all of it or none. It blocks for a log directory.
    ///
    /// - Parameter completion: gets the reason if that has failed.
    package func store(restored image: ClusterImage, on loop: EventLoop, completion: @escaping ((any Error)?) -> Void) {
        do {
            guard let founder = try makeFounder(on: loop) else {
                try writeToDirectory(image, now: loop.wallTime)
                return completion(nil)
            }
            founder.found(with: image) { result in
                if case .failure(let problem) = result { completion(refusal(problem)) } else { completion(nil) }
            }
        } catch {
            completion(error)
        }
    }

    /// Returns nil for a broker that is alone.
    private func makeFounder(on loop: EventLoop) throws -> LogFounder? {
        guard let store = configuration.metadataStore else { return nil }
        let settings = try ClusterSettings(store, makeClient: nil, fileSystem: fileSystem)
        var random = ProcessRandomNumberGenerator()
        return LogFounder(
            try settings.makeClient(loop), timers: EventLoopTimers(loop), random: random,
            prefix: settings.address.prefix, clusterID: UUID.random(using: &random).description,
            id: ProposalID(UUID.random(using: &random)))
    }

    private func refusal(_ problem: LogFounder.Problem) -> StartupError {
        if case .unavailable(.permissionDenied) = problem {
            return StartupError(
                .configuration,
                "\(problem). Its user may only use another name: 'martlet cluster init --etcd-user root' makes one for this name"
            )
        }
        if case .unavailable = problem { return StartupError(.environment, "\(problem)") }
        return StartupError(
            .configuration,
            "\(problem): give the restored cluster a new name in martlet.metadata.store, or an empty etcd by 'martlet etcd reset'"
        )
    }

    private func checkThatDirectoriesAreEmpty() throws {
        // `security` has the keys and settings of `martlet secure`.
        let harmless = [LogDirectory.lockName, "lost+found", "security", Self.unfinishedName]
        for path in configuration.logDirectories where try fileSystem.status(path) != nil {
            guard try fileSystem.list(path).allSatisfy(harmless.contains) else {
                throw StartupError(.configuration, "\(path) is not empty: choose another directory with --data")
            }
        }
    }

    private func writeToDirectory(_ image: ClusterImage, now: WallTime) throws {
        let path = configuration.logDirectories[0]
        let directory = try LogDirectory.open(path, fileSystem, clusterID: nil, nodeID: nil, newID: .zero)
        defer { directory.release() }
        try checkThatDirectoriesAreEmpty()
        let unfinished = "\(path)/\(Self.unfinishedName)"
        try EmbeddedLog.write(image, to: unfinished, on: fileSystem, now: now)
        try fileSystem.rename(unfinished, to: "\(path)/metadata")
        try fileSystem.syncDirectory(path)
    }
}
