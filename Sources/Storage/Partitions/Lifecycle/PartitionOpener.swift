import MartletBugInjection
import MartletBytes
import MartletConfiguration
import MartletDiskScheduler
import MartletFiles
import MartletLogStorage
import MartletLogging
import MartletReplication
import MartletRuntime

/// Opens the logs of the partitions that are assigned to this shard: some at a time, on the blocking pool.
final class PartitionOpener {
    /// The partitions that wait to be opened in one log directory.
    private struct Queue {
        var partitions: [PartitionLifecycle] = []
        /// The index of the next one.
        var position = 0
        /// How many jobs are on the directory's pool.
        var jobs = 0

        /// Takes the partitions of the next job; none if the queue is empty.
        mutating func takeGroup() -> [PartitionLifecycle] {
            let sizes = PartitionOpener.jobSizes
            let size = min(max(partitions.count / PartitionOpener.concurrentJobs, sizes.lowerBound), sizes.upperBound)
            let group = Array(partitions[position...].prefix(size))
            position += group.count
            if position == partitions.count {
                partitions = []
                position = 0
            }
            return group
        }
    }

    /// Jobs on the pool of a directory at a time.
    private static let concurrentJobs = 4
    /// Partitions in a job. Each job syncs the file system once, so a long queue gets larger jobs.
    private static var jobSizes: ClosedRange<Int> { Threshold.partitionsInJob.isSmall ? 2...2 : 32...512 }
    /// After this time a log that could not be opened for lack of disk space or descriptors is tried again.
    private static let retryInterval = Interval.seconds(5)
    private static let releaseInterval = Interval.milliseconds(20)
    private static let mostReleaseWaits = 50

    private let resources: PartitionResources
    private let topics: TopicTable
    private let roster: PartitionRoster
    /// Called for each partition that has been opened; set by the host.
    var opened: (HostedPartition) -> Void = { _ in }
    /// By log directory, so that one that hangs delays no other.
    private var queues: [Queue]
    private var isStopped = false
    /// Receives the results of the claims of directory names.
    private lazy var claimResults = resources.loop.makeMailbox(of: ClaimResult.self) { [unowned self] in claimEnded($0)
    }

    init(_ resources: PartitionResources, _ topics: TopicTable, _ roster: PartitionRoster) {
        self.resources = resources
        self.topics = topics
        self.roster = roster
        queues = resources.environment.directories.map { _ in Queue() }
    }

    /// Adds new partitions of this shard, which are opened as soon as their names are free.
    func assign(_ partitions: [NameClaim]) {
        var claims: [DirectoryIndex: [NameClaim]] = [:]
        for name in partitions {
            resources.environment.progress.found()
            let known =
                roster.movedAway.contains(name.key)
                ? nil : resources.environment.directory(of: name.id, topicID: name.topicID)
            let partition = PartitionLifecycle(
                name.id, topicID: name.topicID, directory: known ?? chooseDirectory(for: name), isNew: known == nil)
            roster.add(partition)
            if known == nil {
                claims[partition.directory, default: []].append(partition.name)
            } else {
                enqueue(partition)
            }
        }
        for (directory, claims) in claims {
            resources.directoryManager(of: directory).mailbox.post(.claim(claims, reply: claimResults))
        }
        openMore()
    }

    private func chooseDirectory(for name: NameClaim) -> DirectoryIndex {
        guard let preferred = roster.preferredDirectories.removeValue(forKey: name.key), isOpen(preferred),
            !isUnusable(preferred)
        else { return roster.leastUsed(where: isOpen, avoiding: isUnusable) }
        return preferred
    }

    private func isUnusable(_ directory: DirectoryIndex) -> Bool {
        resources.disk.isFailed(directory) || resources.disk.isStalled(directory)
    }

    /// Whether new partitions may be put into the log directory.
    private func isOpen(_ directory: DirectoryIndex) -> Bool {
        !resources.configuration.current.isCordoned(resources.environment.directories[directory.rawValue].path)
    }

    /// Starts no further opens; those in progress complete.
    func stop() { isStopped = true }

    // MARK: Names

    private func claimEnded(_ result: ClaimResult) {
        switch result {
        case .granted(let names): for name in names { granted(name) }
        case .delayed(let names): for name in names { delayed(name) }
        }
        openMore()
    }

    private func granted(_ name: NameClaim) {
        guard let partition = roster[name.key] else { return }
        if partition.state == .offline { resources.environment.progress.failed(-1) }
        enqueue(partition)
    }

    private func delayed(_ name: NameClaim) {
        guard let partition = roster[name.key], partition.state == .claiming else { return }
        resources.log.error(
            "a partition cannot be opened until the checkpoint files have forgotten a deleted one of its name",
            metadata: ["topic": "\(partition.id.topic)", "partition": .init(partition.id.partition)])
        goOffline(partition)
    }

    // MARK: Opening

    private func enqueue(_ partition: PartitionLifecycle) {
        if partition.state != .queued { partition.enter(.queued) }
        queues[partition.directory.rawValue].partitions.append(partition)
    }

    private func openMore() {
        for index in queues.indices { openMore(inQueue: index) }
    }

    private func openMore(inQueue index: Int) {
        while queues[index].jobs < PartitionOpener.concurrentJobs, !isStopped {
            let group = queues[index].takeGroup()
            guard !group.isEmpty else { return }
            let wanted = group.filter { $0.state == .queued && !$0.isDeleted }
            open(wanted.compactMap(beginOpening), in: DirectoryIndex(index))
        }
    }

    private func beginOpening(_ partition: PartitionLifecycle) -> LogOpening? {
        guard let entry = topics[partition.topicID] else { return nil }
        guard !resources.disk.hasLoggedWrites(of: partition.key, in: partition.directory) else {
            awaitRelease(partition)
            return nil
        }
        partition.enter(.opening)
        let rules = entry.rules(logs: resources.configuration.atStart.logs)
        return LogOpening(
            key: partition.key, id: partition.id, directory: partition.directory,
            configuration: resources.logConfiguration(of: partition.key, rules: rules),
            knowledge: partition.isNew ? .nothing : .fromStart)
    }

    /// The replica has come back, and a replay would put batches of its old log into the new one. The release takes
    /// longer than a moment only on a disk that is full or has failed.
    private func awaitRelease(_ partition: PartitionLifecycle) {
        partition.releaseWaits += 1
        guard partition.releaseWaits <= PartitionOpener.mostReleaseWaits else {
            partition.enter(.opening)
            return failed(partition, FileError("release the write-ahead log's entries of", "\(partition.id)", code: 28))
        }
        resources.loop.schedule(after: PartitionOpener.releaseInterval) { [weak self] in
            self?.queues[partition.directory.rawValue].partitions.append(partition)
            self?.openMore()
        }
    }

    private func open(_ openings: [LogOpening], in index: DirectoryIndex) {
        guard !openings.isEmpty else { return }
        queues[index.rawValue].jobs += 1
        let environment = resources.environment
        let directory = environment.directories[index.rawValue].directory
        let now = resources.loop.wallTime
        let job = { @Sendable in LogOpening.run(openings, in: directory, environment, now: now) }
        resources.change(in: index, job: job) { [self] logs in
            queues[index.rawValue].jobs -= 1
            for log in logs { register(log) }
            openMore()
        }
    }

    /// Opens the log of a partition that was closed for a move.
    ///
    /// - Parameter completion: is called after each attempt.
    func open(_ opening: LogOpening, completion: @escaping () -> Void) {
        let environment = resources.environment
        let now = resources.loop.wallTime
        resources.change(in: opening.directory, job: { opening.run(environment, now: now) }) { [self] log in
            // The recovery state from the broker's start no longer applies, so a further attempt does not go through
            // the queue.
            let retry: (PartitionLifecycle) -> Void = { [weak self] partition in
                partition.enter(.exchanging)
                self?.open(opening, completion: completion)
            }
            register(log, retry: retry, completion: completion)
        }
    }

    /// - Parameter completion: is called when the partition is open or offline.
    private func register(
        _ log: OpenedLog, retry: ((PartitionLifecycle) -> Void)? = nil, completion: @escaping () -> Void = {}
    ) {
        guard let partition = roster[log.key] else { preconditionFailure("a partition stays while its log is opened") }
        switch log.outcome {
        case .failure(let error):
            failed(partition, error, retry: retry)
            completion()
        case .success(let recovered):
            for event in recovered.events { report(event, partition.id) }
            correctCheckpoint(of: partition, recovered) { [self] in
                serve(partition, recovered)
                completion()
            }
        }
    }

    /// Replaces a wrong checkpoint before the log takes records. Otherwise:
    ///
    /// 1. A disk loses the offsets 20 to 29 of a log whose recovery point is 30.
    /// 2. The log acknowledges new records at offset 20, and the broker crashes before it has stored their leader epoch.
    /// 3. Below the recovery point, a batch with an unknown epoch counts as damaged.
    ///
    /// `completion` is also called if the checkpoint cannot be written, since a log on a full disk has to be readable.
    private func correctCheckpoint(
        of partition: PartitionLifecycle, _ recovered: RecoveredLog, completion: @escaping () -> Void
    ) {
        guard recovered.isCheckpointWrong, !partition.isDeleted, let entry = topics[partition.topicID] else {
            return completion()
        }
        // This instance is not served, because it would miss the changes of the metadata until the checkpoint is stored.
        let hosted = makeHostedPartition(partition, of: entry, recovered)
        resources.keep(hosted.checkpoint) { _ in completion() }
    }

    private func makeHostedPartition(
        _ partition: PartitionLifecycle, of entry: TopicEntry, _ recovered: RecoveredLog
    ) -> HostedPartition {
        let rules = entry.rules(logs: resources.configuration.atStart.logs)
        let log = Log(recovered)
        // The topic's settings may have changed while the log was being opened, for example to a longer retention.
        log.configure(resources.logConfiguration(of: partition.key, rules: rules))
        let replica = Partition(
            id: partition.id, topicID: entry.id, node: resources.environment.nodeID, log: log,
            highWatermark: recovered.highWatermark)
        return HostedPartition(replica, directory: partition.directory, rules: rules, metrics: entry.metrics, resources)
    }

    private func serve(_ partition: PartitionLifecycle, _ recovered: RecoveredLog) {
        resources.environment.progress.opened(checkedBytes: recovered.checkedBytes)
        // A replica that was removed while its log was being opened must not be served. Otherwise:
        //
        // 1. Its files are deleted, but the topic's entry keeps the replica.
        // 2. The partition is moved back to this broker, and the old replica fetches from where it was.
        // 3. It joins the in-sync replicas without the records that were in the deleted files.
        guard !partition.isDeleted, let entry = topics[partition.topicID] else { return partition.enter(.open) }
        let number = Int(partition.id.partition)
        precondition(entry.partitions[number].hosted == nil, "a shard has one replica of a partition")
        let hosted = makeHostedPartition(partition, of: entry, recovered)
        entry.partitions[number].hosted = hosted
        // The checkpoints may lack this log, because they were damaged or are of an earlier version.
        if recovered.logEndOffset > 0 { resources.outcomes.markMoved(hosted) }
        opened(hosted)
        partition.enter(.open)
    }

    private func report(_ event: LogEvent, _ id: TopicPartition) {
        let message = "\(id): \(event)"
        switch event.level {
        // Logged at debug level, since there may be 10,000 partitions that were opened without incident.
        case .info: resources.log.debug("\(message)")
        case .warning: resources.log.warning("\(message)")
        case .error: resources.log.error("\(message)")
        }
    }

    // MARK: Failures

    /// - Parameter retry: opens the partition again; nil to put it into the queue.
    private func failed(
        _ partition: PartitionLifecycle, _ error: FileError, retry: ((PartitionLifecycle) -> Void)? = nil
    ) {
        // Opening is retried every few seconds, but the failure is logged once.
        if topics[partition.topicID]?.route(partition.id.partition)?.isOffline == false {
            resources.log.error(
                "a partition cannot be opened",
                metadata: [
                    "topic": "\(partition.id.topic)", "partition": .init(partition.id.partition), "error": "\(error)",
                ])
        }
        partition.hasFailedToOpen = !error.isTransient
        // A dead disk without partitions has no other write that fails, and would get all new ones.
        if partition.isNew, error.isDiskFailure { resources.directoryFailed(partition.directory, error) }
        goOffline(partition)
        guard error.isTransient, !partition.isDeleted else { return }
        if error.isOutOfSpace { resources.freeSpace(in: partition.directory) }
        resources.loop.schedule(after: PartitionOpener.retryInterval) { [weak self] in
            guard let self, partition.state == .offline, !partition.isDeleted, !isStopped else { return }
            resources.environment.progress.failed(-1)
            if let retry { return retry(partition) }
            enqueue(partition)
            openMore()
        }
    }

    private func goOffline(_ partition: PartitionLifecycle) {
        resources.environment.progress.failed(1)
        topics[partition.topicID]?.partitions[Int(partition.id.partition)].isOffline = true
        partition.enter(.offline)
    }
}
