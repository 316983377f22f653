import MartletBrokerCore
import MartletBytes
import MartletEtcdGateway
import MartletEtcdStore
import MartletFiles
import MartletLogStorage
import MartletLogging
import MartletMetadata
import MartletPartitions
import MartletRuntime

/// Opens the metadata of a cluster, which is in etcd. As long as etcd is unreachable, the start waits for it.
struct ClusterOpening {
    typealias Completion = (Result<ClusterStore, StartupError>) -> Void

    private let context: BrokerContext
    private let settings: ClusterSettings
    private let store: ClusterStore
    private let loop: EventLoop
    /// If true, an etcd without this cluster fails the start, which must write nothing there.
    private let hasFollowedBefore: Bool

    init(
        context: BrokerContext, settings: ClusterSettings, loop: EventLoop, jobs: PoolJobs
    ) throws(StartupError) {
        self.context = context
        self.settings = settings
        self.loop = loop
        do {
            let files = context.directories.map { NewestEntryFile(in: $0.path, context.partitions.fileSystem) }
            // A directory that was missing in the last run has an older entry.
            let remembered = try files.compactMap { try $0.read() }.max { $0.position.offset < $1.position.offset }
            hasFollowedBefore = try files.contains { try $0.exists() }
            store = ClusterStore(
                context: context, etcd: try settings.makeClient(loop), settings: settings, follower: MetadataFollower(),
                remembered: remembered, loop: loop, jobs: jobs
            )
        } catch {
            throw StartupError(.environment, "the metadata in etcd cannot be followed: \(error)")
        }
    }

    func run(_ completion: @escaping Completion) {
        if settings.createsCluster || hasFollowedBefore { return open(completion) }
        waitForCluster { open(completion) }
    }

    private func waitForCluster(loggedReasons: Set<String> = [], completion: @escaping () -> Void) {
        ClusterFounding(store.etcd, prefix: store.prefix).readClusterID { result in
            let reason: String
            switch result {
            case .success(.some): return completion()
            case .success(.none):
                reason =
                    "'martlet cluster finish' founds a new cluster, and a recovery or a restore brings back a lost one"
            case .failure(.noResponse): reason = "etcd does not respond"
            case .failure(let error): reason = "\(error)"
            }
            if !loggedReasons.contains(reason) {
                Logger(label: "cluster").warning(
                    "the broker waits until etcd has its cluster",
                    metadata: ["cluster": "\(store.name)", "reason": "\(reason)"])
            }
            loop.schedule(after: .milliseconds(500)) {
                waitForCluster(loggedReasons: loggedReasons.union([reason]), completion: completion)
            }
        }
    }

    private func open(_ completion: @escaping Completion) {
        var random = ProcessRandomNumberGenerator()
        let known = context.formattedClusterID
        let candidate = known ?? UUID.random(using: &random).description
        store.metadataLog.resolveClusterID(candidate, mayStore: !hasFollowedBefore) { id in
            if let known, known != id { return completion(.failure(otherCluster(known, id))) }
            context.identity.id = id
            store.isFounded = known == nil && id == candidate
            checkEndpoints { error in
                if let error { return completion(.failure(error)) }
                if store.isFounded { warnOfOtherClusters { follow(completion) } } else { follow(completion) }
            }
        }
    }

    private func checkEndpoints(completion: @escaping (StartupError?) -> Void) {
        guard let fence = store.fence else { return completion(nil) }
        fence.checkStart(completion: completion)
    }

    /// A new broker with a misspelt name founds a cluster of its own. So does the first one of a second cluster, which is allowed.
    private func warnOfOtherClusters(completion: @escaping () -> Void) {
        ClusterNames.read(under: EtcdAddress.root, store.etcd) { names in
            let others = names.filter { $0 != store.name }
            if !others.isEmpty {
                Logger(label: "cluster").warning(
                    "this broker founds a new cluster, and etcd has others. If it is to join one of them: stop it, correct the name "
                        + "in martlet.metadata.store, and empty its log directories",
                    metadata: ["cluster": "\(store.name)", "others": "\(others.joined(separator: ","))"])
            }
            completion()
        }
    }

    private func follow(_ completion: @escaping Completion) {
        // Until the log has been read or has stopped, nothing else retains the store.
        store.onStop = { [store] problem in
            store.onStop = nil
            guard case .otherHistory = problem, store.metadataLog.newestEntry == .none else {
                return completion(.failure(StartupError(.environment, "\(problem)")))
            }
            ClusterNames.read(under: EtcdAddress.root, store.etcd) { completion(.failure(noLog(problem, among: $0))) }
        }
        store.metadataLog.follow(store.follower.receive) {
            store.onStop = nil
            if let failure = store.follower.failure {
                return completion(
                    .failure(StartupError(.environment, "the metadata in etcd cannot be used: \(failure)")))
            }
            completion(.success(store))
        }
    }

    /// - Parameter names: of the clusters in etcd; none also if this broker may not read them.
    private func noLog(_ problem: EtcdLogProblem, among names: [String]) -> StartupError {
        let others = names.filter { $0 != store.name }.joined(separator: ", ")
        let message =
            others.isEmpty
            ? "\(problem). If etcd has lost nothing, check martlet.metadata.store: it names the cluster '\(store.name)'"
            : "etcd has no cluster '\(store.name)', only \(others): correct the name in martlet.metadata.store. If it is right, \(problem)"
        return StartupError(.environment, message)
    }

    private func otherCluster(_ known: String, _ found: String) -> StartupError {
        let paths = context.directories.filter { !$0.directory.isNew }.map(\.path).joined(separator: ", ")
        return StartupError(
            .configuration,
            "\(paths) belongs to the cluster \(known), but '\(settings.address.name)' in etcd is the cluster \(found): "
                + "correct martlet.metadata.store, or choose an empty directory")
    }
}
