import MartletBrokerCore
import MartletBytes
import MartletConfiguration
import MartletController
import MartletEmbeddedStore
import MartletEtcdGateway
import MartletFiles
import MartletLogStorage
import MartletLogging
import MartletMetadata
import MartletPartitions
import MartletRuntime

/// Reads the metadata at the start of a broker, and compares the log directories with it. Nothing is changed before the
/// comparison has succeeded, so a refused start leaves metadata and directories as they were.
struct MetadataOpening {
    /// The metadata, all of which `proposals.follower` has read.
    struct Opened {
        let proposals: ProposalQueue
        let home: Home
        let place: Place
        /// The replicas that a cluster member's log directories have kept from its last run.
        let kept: KeptReplicas
    }

    /// Where the metadata is.
    enum Place {
        /// In a log directory of a broker that is alone.
        case journal(EmbeddedLog)
        case etcd(ClusterStore)

        var isAlone: Bool { if case .journal = self { true } else { false } }
    }

    /// The metadata log of this broker, and the thread of its files.
    struct Home {
        let log: MovableLog
        let jobs: PoolJobs
    }

    typealias Completion = (Result<Opened, StartupError>) -> Void

    private let context: BrokerContext
    private let loop: EventLoop
    private let jobs: PoolJobs
    private let completion: Completion

    static func run(_ context: BrokerContext, on loop: EventLoop, completion: @escaping Completion) {
        let pool: BlockingPool
        do {
            // The metadata has a thread of its own, so that its changes need not wait for the many disk jobs of a start,
            // or of moves and deletions.
            pool = try BlockingPool(name: "metadata", threads: 1)
        } catch {
            return completion(.failure(StartupError(.environment, "\(error)")))
        }
        MetadataOpening(context: context, loop: loop, jobs: PoolJobs(loop: loop, pool: pool), completion: completion)
            .start()
    }

    private func start() {
        InterruptedMigrationFromEtcd(context: context, loop: loop, jobs: jobs).finish { error in
            if let error { completion(.failure(error)) } else { open() }
        }
    }

    private func open() {
        do throws(StartupError) {
            if let cluster = context.cluster, try !hasJournal() { return try openCluster(cluster) }
            try EmbeddedOpening(context: context, loop: loop, jobs: jobs).run { opened in
                switch opened {
                case .success(let (journal, follower)): adopt(journal, follower)
                case .failure(let error): completion(.failure(error))
                }
            }
        } catch {
            completion(.failure(error))
        }
    }

    private func hasJournal() throws(StartupError) -> Bool {
        do {
            return try !context.directoriesWithMetadata().isEmpty
        } catch {
            throw StartupError(.environment, "the metadata cannot be read: \(error)")
        }
    }

    private func openCluster(_ settings: ClusterSettings) throws(StartupError) {
        try ClusterOpening(context: context, settings: settings, loop: loop, jobs: jobs).run { opened in
            switch opened {
            case .success(let store): adopt(store)
            case .failure(let error): completion(.failure(error))
            }
        }
    }

    /// Uses the metadata of a cluster, unless this machine's clock is far from the other brokers'.
    private func adopt(_ store: ClusterStore) {
        ClockCheck(context: context, loop: loop, jobs: jobs).run(in: store.follower.image) { error in
            if let error { return completion(.failure(error)) }
            adopt(store.metadataLog, follower: store.follower, place: .etcd(store))
        }
    }

    /// Uses the journal of a broker that is alone, or follows it to where the log went.
    private func adopt(_ journal: EmbeddedLog, _ follower: MetadataFollower) {
        do throws(StartupError) {
            if let successor = journal.successor {
                return try InterruptedMigrationToEtcd(context: context, loop: loop, jobs: jobs, successor: successor)
                    .finish(follower.image, journal) {
                        settled in
                        do throws(StartupError) { try openCluster(try settled.get()) } catch {
                            completion(.failure(error))
                        }
                    }
            }
            guard try context.cluster.map(isFormer) ?? true else {
                let path = context.directoryList
                throw StartupError(
                    .configuration,
                    "\(path) has the metadata of a broker that is alone: start it without martlet.metadata.store, and turn "
                        + "it into the first broker of a cluster by 'martlet cluster grow'; or choose an empty directory"
                )
            }
            adopt(journal, follower: follower, place: .journal(journal))
        } catch {
            completion(.failure(error))
        }
    }

    /// Whether the metadata of this broker has come back from there.
    private func isFormer(_ cluster: ClusterSettings) throws(StartupError) -> Bool {
        do {
            for directory in try context.directoriesWithMetadata() {
                let metadata = EmbeddedOpening.path(in: directory)
                guard let store = try ReturningLog.formerStore(of: metadata, context.partitions.fileSystem),
                    try EtcdAddress(store).name == cluster.address.name
                else { continue }
                Logger(label: "controller").warning(
                    "this broker is alone, and does not use martlet.metadata.store: remove it from the configuration",
                    metadata: ["store": "\(cluster.store)"])
                return true
            }
            return false
        } catch {
            throw StartupError(.environment, "the metadata cannot be read: \(error)")
        }
    }

    private func adopt(_ metadataLog: any MetadataLog, follower: MetadataFollower, place: Place) {
        let controller = Controller(configuration: context.configuration, image: follower.image)
        if let refusal = controller.refusalOfOpenStart(isAlone: place.isAlone) ?? controller.refusalOfStartWithoutBucket
        {
            return completion(.failure(StartupError(.configuration, refusal)))
        }
        admitDirectories(follower, isAlone: place.isAlone) { marker in
            takeOverDirectories(image: follower.image, isAlone: place.isAlone, marker: marker) { taken in
                switch taken {
                case .success(let kept):
                    let home = Home(log: MovableLog(metadataLog, loop), jobs: jobs)
                    let proposals = ProposalQueue(
                        home.log, follower, monotonicClock: { loop.now }, wallClock: { loop.wallTime })
                    completion(.success(Opened(proposals: proposals, home: home, place: place, kept: kept)))
                case .failure(let error):
                    completion(.failure(StartupError(.environment, "a log directory cannot be taken over: \(error)")))
                }
            }
        }
    }

    /// - Parameter admitted: gets a marker if the directories replace those of the last run. Not called if the start fails.
    private func admitDirectories(
        _ follower: MetadataFollower, isAlone: Bool, _ admitted: @escaping (ReplacementMarker?) -> Void
    ) {
        let registered = follower.image.brokers[context.nodeID]?.registration.logDirectories ?? []
        let lost = registered.filter { id in !context.directories.contains { $0.id == id } }
        guard !lost.isEmpty else { return admitted(nil) }
        let marker = ReplacementMarker(replacing: registered, context.partitions.fileSystem)
        let isReplacement = !isAlone && lost == registered && context.directories.allSatisfy(marker.fits)
        let hasID = context.configuration.settings.isSet(.nodeId) || context.configuration.settings.isSet(.brokerId)
        if isReplacement, !hasID { return completion(.failure(idTaken(in: follower.image, isSet: false))) }
        guard isReplacement, !context.configuration.acceptsLostDirectories else {
            do throws(StartupError) { try giveUp(lost, follower.image) } catch { return completion(.failure(error)) }
            return admitted(nil)
        }
        VolumeReplacement(context: context, loop: loop, follower: follower).wait { outcome in
            guard outcome == .mayJoin else { return completion(.failure(idTaken(in: follower.image, isSet: true))) }
            Logger(label: "cluster").warning(
                "this broker's log directories were replaced: it fetches its partitions from their leaders",
                metadata: ["data": "\(context.directoryList)"])
            admitted(marker)
        }
    }

    private func takeOverDirectories(
        image: ClusterImage, isAlone: Bool, marker: ReplacementMarker?,
        completion: @escaping (Result<KeptReplicas, any Error>) -> Void
    ) {
        let registered = image.brokers[context.nodeID]?.registration.incarnationId
        jobs.run(
            { [context] in
                Result {
                    let directories = context.directories
                    let fileSystem = context.partitions.fileSystem
                    var replays: [(directory: BrokerDirectory, replay: WriteAheadReplay)] = []
                    for directory in directories {
                        try marker?.write(into: directory)
                        try directory.takeOver(newClusterID: context.identity.id, fileSystem)
                        let replay = try directory.replay(fileSystem) { image.topics[$0]?.id }
                        if let replay { replays.append((directory, replay)) }
                    }
                    var kept = KeptReplicas()
                    if !isAlone {
                        let missing = try KeptReplicas.missing(in: directories, of: context.nodeID, image, fileSystem)
                        let suspect = replays.filter(\.replay.isDamaged).flatMap(\.directory.partitions.keys)
                        let unsynced = UnsyncedReplicas(
                            node: context.nodeID, settings: context.configuration.settings, image: image)
                        kept = try KeptReplicas.claim(
                            directories, registered: registered, incarnationID: context.incarnationID,
                            missing: missing.union(suspect), unsynced: unsynced, fileSystem)
                    }
                    // Only now: the evidence of damage has to last until the claim has noted it.
                    for (directory, replay) in replays { try directory.finishReplay(replay) }
                    return kept
                }
            }, completion: completion)
    }

    /// The error for a new broker whose id was forgotten, or copied with the settings.
    private func idTaken(in image: ClusterImage, isSet: Bool) -> StartupError {
        let id = context.nodeID
        let address = image.brokers[id]?.registration.endpoints.first.map { " (\($0.host):\($0.port))" } ?? ""
        let free = (1...Int32.max).first { image.brokers[NodeID($0)] == nil } ?? 0
        guard isSet else {
            return StartupError(
                .configuration,
                "node.id is not set, and the cluster has a broker with the default id \(id)\(address). Give this one an id of "
                    + "its own, such as node.id=\(free). If it is broker \(id) itself, set node.id=\(id)")
        }
        return StartupError(
            .identity,
            "the cluster has a broker \(id)\(address), and it is running. Give this one an id of its own, such as node.id=\(free)"
        )
    }

    /// A replaced machine must not be restarted until it succeeds. Two of them may have a majority of a former etcd.
    private func refusalOfReplacedMachine(in image: ClusterImage) -> StartupError? {
        let ownHosts = Set(context.configuration.advertisedListeners?.map(\.host) ?? []).subtracting([""])
        guard image.isShared, !ownHosts.isEmpty, let registration = image.brokers[context.nodeID]?.registration,
            let host = registration.endpoints.first?.host, !ownHosts.contains(host),
            !context.directories.contains(where: { registration.logDirectories.contains($0.id) })
        else { return nil }
        return StartupError(
            .identity,
            "broker \(context.nodeID) was replaced by one on \(host), so \(context.directoryList) is outdated: "
                + "erase this machine's data before it is used again")
    }

    /// Goes on without directories of the last run if the settings allow it. Their partitions will seem to be empty.
    private func giveUp(_ lost: [UUID], _ image: ClusterImage) throws(StartupError) {
        let names = lost.map(\.description).joined(separator: ", ")
        guard context.configuration.acceptsLostDirectories else {
            if let refusal = refusalOfReplacedMachine(in: image) { throw refusal }
            let paths = context.directoryList
            throw StartupError(
                .environment,
                "none of \(paths) is the log directory with the id \(names), which broker \(context.nodeID) had: it may be "
                    + "unmounted, replaced or missing in log.dirs. Bring it back, or start without the data of its partitions "
                    + "by martlet.log.dirs.accept.lost=true.")
        }
        let log = Logger(label: "controller")
        log.error("starting without log directories that this broker had before", metadata: ["ids": "\(names)"])
        for topic in image.topics.all {
            for (index, state) in topic.partitions.enumerated() where state.replicas.contains(context.nodeID) {
                let id = TopicPartition(topic: topic.name, partition: Int32(index))
                if context.directories.contains(where: { $0.partitions[id] != nil }) { continue }
                log.error("a partition starts empty: its log directory was given up", metadata: ["partition": "\(id)"])
            }
        }
    }
}

extension BrokerContext {
    /// The id of the cluster that the log directories belong to; nil if all of them are new.
    var formattedClusterID: String? { directories.lazy.compactMap(\.directory.clusterID).first }

    /// Whether there are partitions from an earlier run. Its metadata must be there, too.
    var hasPartitions: Bool { directories.contains { !$0.directory.isNew && !$0.partitions.isEmpty } }

    /// A log directory of a broker of a cluster, if there is one.
    func directoryOfCluster() throws(FileError) -> BrokerDirectory? {
        for directory in directories where try NewestEntryFile(in: directory.path, partitions.fileSystem).exists() {
            return directory
        }
        return nil
    }

    /// The log directories with the metadata of a broker that is alone.
    func directoriesWithMetadata() throws(FileError) -> [BrokerDirectory] {
        let fileSystem = partitions.fileSystem
        var found: [BrokerDirectory] = []
        for directory in directories {
            let path = EmbeddedOpening.path(in: directory)
            if try fileSystem.status(path) != nil, try !fileSystem.list(path).isEmpty { found.append(directory) }
        }
        return found
    }
}
