import MartletBrokerCore
import MartletBytes
import MartletConfiguration
import MartletEmbeddedStore
import MartletFiles
import MartletLogStorage
import MartletLogging
import MartletMetadata
import MartletPartitions
import MartletRuntime

/// Opens the metadata of a broker that is alone: a journal in one of its log directories.
struct EmbeddedOpening {
    typealias Completion = (Result<(EmbeddedLog, MetadataFollower), StartupError>) -> Void

    private let context: BrokerContext
    private let loop: EventLoop
    private let jobs: PoolJobs
    /// The log directory that has the metadata.
    private let home: BrokerDirectory

    private var path: String { EmbeddedOpening.path(in: home) }
    static func path(in directory: BrokerDirectory) -> String { "\(directory.path)/metadata" }

    init(context: BrokerContext, loop: EventLoop, jobs: PoolJobs) throws(StartupError) {
        self.context = context
        self.loop = loop
        self.jobs = jobs
        let homes: [BrokerDirectory]
        do {
            // log.dirs may name a new directory before the one that has the metadata.
            homes = try context.directoriesWithMetadata()
            if homes.isEmpty, let directory = try context.directoryOfCluster() {
                throw StartupError(
                    .configuration,
                    "\(directory.path) belongs to a broker of a cluster, whose metadata is in etcd: name it by "
                        + "martlet.metadata.store=etcd://HOST:PORT/NAME, or choose an empty directory to start anew")
            }
        } catch let error as StartupError {
            throw error
        } catch {
            throw StartupError(.environment, "the metadata cannot be read: \(error)")
        }
        // A start without the log directory that has the metadata may have begun a new log in another one.
        guard homes.count <= 1 else {
            let paths = homes.map(EmbeddedOpening.path(in:)).joined(separator: " and ")
            let reason = "\(paths) both hold metadata: move the one away that does not know your topics"
            throw StartupError(.environment, reason)
        }
        home = homes.first ?? context.directories[0]
    }

    func run(_ completion: @escaping Completion) {
        var random = ProcessRandomNumberGenerator()
        context.identity.id =
            context.formattedClusterID ?? context.configuration.initialClusterID
            ?? UUID.random(using: &random).description
        EmbeddedLog.open(
            path, on: context.partitions.fileSystem, mayBeNew: !context.hasPartitions,
            wasClosed: home.directory.wasCleanShutdown, now: loop.wallTime, jobs: jobs
        ) { opened in
            switch opened {
            case .success(let metadataLog): follow(metadataLog, completion)
            case .failure(.missing):
                completion(
                    .failure(
                        StartupError(
                            .environment,
                            "\(path) has neither a journal nor a snapshot, but there are partitions: bring back its files, "
                                + "or choose empty directories to start anew")))
            case .failure(let error): completion(.failure(unusable(error)))
            }
        }
    }

    private func follow(_ metadataLog: EmbeddedLog, _ completion: @escaping Completion) {
        for notice in metadataLog.notices {
            Logger(label: "controller").warning(
                "the metadata was read with a problem", metadata: ["problem": "\(notice)"])
        }
        let follower = MetadataFollower()
        metadataLog.follow(follower.receive) {
            if let failure = follower.failure { return completion(.failure(unusable(failure))) }
            completion(.success((metadataLog, follower)))
        }
    }

    private func unusable(_ error: any Error) -> StartupError {
        StartupError(.environment, "the metadata in \(path) cannot be used: \(error)")
    }
}
