import MartletBrokerCore
import MartletEtcdGateway
import MartletEtcdStore
import MartletLogging
import MartletMetadata
import MartletRuntime

/// The metadata of a cluster in etcd, as this broker follows it.
final class ClusterStore {
    let etcd: any EtcdClient
    /// Makes a client like `etcd` for another thread.
    let makeClient: EtcdClientMaker
    let metadataLog: EtcdMetadataLog
    /// The address of etcd with the name of the cluster, as it was written.
    let address: String
    /// The prefix of the cluster's keys.
    let prefix: String
    let name: String
    /// Whether the brokers may remove etcd's history.
    let compactsHistory: Bool
    /// The thread for the files of the metadata.
    let jobs: PoolJobs
    /// Whether this start of the broker has founded the cluster.
    var isFounded = false
    let follower: MetadataFollower
    /// Runs when the log has stopped.
    var onStop: ((EtcdLogProblem) -> Void)?
    let copies: MetadataCopyWriter
    /// nil for a simulated etcd, which has no endpoints.
    let fence: EtcdFence?
    private let notices: ClusterNotices

    /// - Parameters:
    ///   - follower: follows the log once it is started.
    ///   - remembered: the newest entry that an earlier run has followed.
    init(
        context: BrokerContext, etcd: any EtcdClient, settings: ClusterSettings, follower: MetadataFollower,
        remembered: AppliedEntry?, loop: EventLoop, jobs: PoolJobs
    ) {
        self.follower = follower
        self.etcd = etcd
        makeClient = settings.makeClient
        address = settings.store
        name = settings.address.name
        prefix = settings.address.prefix
        compactsHistory = settings.compactsHistory
        self.jobs = jobs
        fence = (etcd as? EtcdGateway).map { EtcdFence($0, settings: settings, loop: loop) }
        let notices = ClusterNotices(context.status, address: "\(settings.address.name)")
        self.notices = notices
        var logSettings = EtcdMetadataLog.Settings(prefix: prefix)
        logSettings.compactsHistory = settings.compactsHistory
        logSettings.remembered = remembered
        let metadataLog = EtcdMetadataLog(
            etcd, timers: EventLoopTimers(loop), random: ProcessRandomNumberGenerator(), settings: logSettings,
            notify: notices.handle)
        self.metadataLog = metadataLog
        copies = MetadataCopyWriter(context: context, loop: loop, jobs: jobs) {
            // The next start believes this time, so it must not come from a clock that may be ahead.
            let copy = metadataLog.copy(
                of: follower.image, clusterID: context.identity.id, time: loop.expiryTime.timestamp)
            return (metadataLog.newestEntry, copy)
        }
        notices.onStop = { [unowned self] problem in onStop?(problem) }
    }

    /// Follows the log no longer. The next run has nothing to do with it.
    func close(now: WallTime) {
        copies.close()
        metadataLog.close(now: now) { _ in }
    }
}

/// Logs the events of the metadata log in etcd for the operator.
final class ClusterNotices {
    var onStop: (EtcdLogProblem) -> Void = { _ in }
    private let status: BrokerStatus
    private let log = Logger(label: "controller")
    private let cluster: LogValue
    /// Why etcd refuses this broker; nil if it does not.
    private var refusal: BrokerStatus.Trouble?
    /// Each cause is logged once in an outage, since etcd's members may take turns with different ones.
    private var loggedCauses: Set<String> = []

    init(_ status: BrokerStatus, address: LogValue) {
        self.status = status
        cluster = address
    }

    func handle(_ notice: EtcdLogNotice) {
        switch notice {
        case .unavailable(let error):
            setRefusal(error.refusal)
            status.set(.metadataUnavailable, isPresent: true)
            guard !loggedCauses.contains(error.cause) else { return }
            loggedCauses.insert(error.cause)
            let consequence =
                status.phase == .running ? "changes of the metadata wait for it" : "the start waits for it"
            log.warning("\(error.cause): \(consequence)", metadata: ["cluster": cluster, "error": "\(error)"])
        case .availableAgain:
            status.set(.metadataUnavailable, isPresent: false)
            setRefusal(nil)
            loggedCauses = []
            log.info("etcd responds again", metadata: ["cluster": cluster])
        case .nearlyFull(let usage):
            status.set(.metadataNearlyFull, isPresent: true)
            log.error(
                "etcd is nearly full: only the changes are stored that keep the cluster running",
                metadata: ["MiB": .init(usage.size >> 20), "quota-MiB": .init(usage.quota >> 20)])
        case .hasSpaceAgain:
            status.set(.metadataNearlyFull, isPresent: false)
            log.info("etcd has space again")
        case .sizeUnknown:
            log.warning(
                "etcd does not tell its size, so it can fill up without a warning: let the brokers read its /metrics, or upgrade it"
            )
        case .full:
            status.set(.metadataFull, isPresent: true)
            log.error("etcd has no space left: the metadata cannot change, and there is no failover")
        case .writableAgain:
            status.set(.metadataFull, isPresent: false)
            log.info("etcd takes changes again")
        case .stopped(let problem):
            status.set(.metadataStopped, isPresent: true)
            log.error("this broker does not follow the metadata any more", metadata: ["reason": "\(problem)"])
            onStop(problem)
        case .followsAgain:
            status.set(.metadataStopped, isPresent: false)
            log.info("this broker follows the metadata in etcd again")
        }
    }

    private func setRefusal(_ new: BrokerStatus.Trouble?) {
        guard new != refusal else { return }
        if let new { status.set(new, isPresent: true) }
        if let refusal { status.set(refusal, isPresent: false) }
        refusal = new
    }
}

extension EtcdError {
    fileprivate var refusal: BrokerStatus.Trouble? {
        switch self {
        case .loginRefused(let reason) where reason.contains("authentication is not enabled"): .metadataLoginsDisabled
        case .loginRefused: .metadataLoginRefused
        case .permissionDenied: .metadataPermissionDenied
        case .tlsRefused: .metadataTLSRefused
        case .noResponse, .full, .tooLarge, .refused: nil
        }
    }

    /// A text without the details, which differ from request to request.
    fileprivate var cause: String {
        if case .noResponse = self { return "etcd does not respond" }
        return refusal?.description ?? "etcd refuses requests"
    }
}
