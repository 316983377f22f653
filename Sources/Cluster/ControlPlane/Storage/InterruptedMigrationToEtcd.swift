import MartletBrokerCore
import MartletEmbeddedStore
import MartletEtcdGateway
import MartletLogging
import MartletMetadata
import MartletRuntime

/// Follows the metadata of a broker that was alone to etcd, at a later start. If the move was interrupted, it is finished.
struct InterruptedMigrationToEtcd {
    private let context: BrokerContext
    private let loop: EventLoop
    private let jobs: PoolJobs
    private let successor: LogSuccessor
    private let settings: ClusterSettings

    init(
        context: BrokerContext, loop: EventLoop, jobs: PoolJobs, successor: LogSuccessor
    ) throws(StartupError) {
        self.context = context
        self.loop = loop
        self.jobs = jobs
        self.successor = successor
        settings = try context.clusterSettings(recorded: successor.address)
        if let configured = context.cluster?.address.name, configured != settings.address.name {
            throw StartupError(
                .configuration,
                "the metadata of this broker has moved to \(successor.address), but martlet.metadata.store names the cluster "
                    + "'\(configured)'")
        }
    }

    /// - Parameters:
    ///   - image: the metadata at the end of the journal.
    ///   - completion: gets the settings of the cluster when etcd has the metadata, however long that takes.
    func finish(
        _ image: ClusterImage, _ journal: EmbeddedLog,
        completion: @escaping (Result<ClusterSettings, StartupError>) -> Void
    ) {
        let log = Logger(label: "controller")
        log.info("the metadata of this broker is in etcd", metadata: ["store": "\(successor.address)"])
        // After a clean stop, the next start expects a closed journal.
        journal.close(now: loop.wallTime) { _ in
            do {
                if try context.directoryOfCluster() != nil { return completion(.success(settings)) }
                log.warning("the move of the metadata to etcd was interrupted: it goes on now")
                let arrival = MetadataUpload(
                    context: context, settings: settings, etcd: try settings.makeClient(loop), id: successor.entry,
                    loop: loop, jobs: jobs)
                arrival.run(image) { result in
                    completion(result.map { _ in settings }.mapError { StartupError(.environment, describe($0)) })
                }
            } catch {
                completion(.failure(StartupError(.environment, "the metadata cannot move to etcd: \(error)")))
            }
        }
    }

    private func describe(_ problem: any Error) -> String {
        "the metadata of this broker was about to move to \(successor.address), but \(problem)"
    }
}
