import MartletBytes
import MartletConfiguration
import MartletDiskScheduler
import MartletFiles
import MartletKafkaProtocol
import MartletLogStorage
import MartletLogging
import MartletMetadata
import MartletQuotas
import MartletRecords
import MartletReplication
import MartletRuntime

/// Shared by the partitions of one shard: the disk scheduler, the buffers of a tick, and the receivers of their events.
final class PartitionResources {
    let loop: EventLoop
    let environment: PartitionEnvironment
    let configuration: LiveConfiguration
    let directoryManagers: [LogDirectoryManager]
    let disk: DiskScheduler
    let admission: WriteAdmission
    let codecs = CodecScratch()
    let tails = TailCache(capacity: 16 << 20)
    let refusedBatches: RefusedBatches
    let producerLedger: StateLedger<ChargedProducer>
    var health: DirectoryHealth
    var members: ClusterMembers
    /// The newest metadata that the partitions have been given.
    var image = ClusterImage.empty
    /// Until when `image` counts as current. The control plane sets it before it sends the first image.
    var metadataDeadline = MonotonicTime.distantFuture
    /// The pointers in the copy of a cluster's metadata that this broker has written to its disk.
    var copiedPointers = ClusterImage.empty.remote
    /// Whether a round of the backup is taking its cut.
    var areHighWatermarksFrozen = false
    /// The outcomes of this tick's writes and syncs.
    var outcomes = TickOutcomes()
    var repairTotals = RepairTotals()
    var host = HostActions()
    /// nil if the broker has no bucket.
    weak var remoteLogs: (any RemoteLogs)?

    init(
        loop: EventLoop, environment: PartitionEnvironment, configuration: LiveConfiguration,
        directoryManagers: [LogDirectoryManager]
    ) {
        self.loop = loop
        self.environment = environment
        self.configuration = configuration
        self.directoryManagers = directoryManagers
        let logs = configuration.atStart.logs
        // The partitions of a request are spread over the shards, so each sees only its share of them.
        let fewestLogs = (logs.fewestBufferedPartitions + environment.shardCount - 1) / environment.shardCount
        let limits = WriteBehindLimits(
            bufferBytes: logs.writeBufferBytes / environment.shardCount, fewestLogs: fewestLogs,
            openFiles: max(environment.openFileLimit / environment.shardCount, 16))
        disk = DiskScheduler(shard: loop, threads: environment.diskThreads, limits: limits)
        admission = WriteAdmission(loop: loop, disk: disk, environment: environment)
        refusedBatches = RefusedBatches(loop: loop)
        producerLedger = StateLedger(budget: environment.producerBudget)
        health = DirectoryHealth(count: environment.directories.count)
        members = ClusterMembers(node: environment.nodeID, incarnationID: environment.incarnationID)
    }

    /// Whether the topics' settings are known to be recent. Retention and compaction remove no records while they are not. Otherwise:
    ///
    /// 1. This broker is paused, or cut off from etcd. An operator raises the retention of a topic.
    /// 2. The broker deletes a segment by the former retention.
    /// 3. It returns and becomes the leader. The other replicas follow its log start, and delete those records too.
    var isMetadataCurrent: Bool { loop.now < metadataDeadline }

    /// Runs a job that changes files on a thread of their log directory, and `completion` here with its result.
    func change<Result: Sendable>(
        in directory: DirectoryIndex, job: @escaping @Sendable () -> Result, completion: @escaping (Result) -> Void
    ) {
        loop.run(on: environment.diskThreads[directory.rawValue].writers, job: job, completion: completion)
    }

    /// As `change`, for a job that only reads.
    func read<Result: Sendable>(
        in directory: DirectoryIndex, job: @escaping @Sendable () -> Result, completion: @escaping (Result) -> Void
    ) {
        loop.run(on: environment.diskThreads[directory.rawValue].readers, job: job, completion: completion)
    }

    private static let log = Logger(label: "log")
    var log: Logger { PartitionResources.log }

    func directoryManager(of directory: DirectoryIndex) -> LogDirectoryManager { directoryManagers[directory.rawValue] }

    /// Sends the directory managers the offsets of logs that have changed since the last report.
    func reportCheckpoints(of moved: [HostedPartition]) {
        for (directory, partitions) in Dictionary(grouping: moved, by: \.directory) {
            directoryManager(of: directory).mailbox.post(.updateCheckpoints(partitions.map(\.checkpoint)))
        }
    }

    /// Something could not be written: deleted files go now.
    func freeSpace(in directory: DirectoryIndex) { directoryManager(of: directory).mailbox.post(.freeSpace) }
}

/// Callbacks from partitions to their host, which sets them before there are partitions.
struct HostActions {
    /// Enforces retention in a directory at once.
    var enforceRetention: (DirectoryIndex) -> Void = { _ in }
    /// Takes the next step of the `ProducerSweep`, if one is due.
    var sweepProducers: () -> Void = {}
    /// Tells all shards that a directory has failed. One that does not write there would keep its replicas in sync.
    var directoryFailed: (DirectoryIndex, FileError) -> Void = { _, _ in }
    /// Ends the compaction of a partition's log, then runs the action.
    var endCompaction: (HostedPartition, @escaping () -> Void) -> Void = { _, action in action() }
    /// Called when records at the beginning of a log were deleted, and that survives a restart.
    var keptStartMoved: (HostedPartition) -> Void = { _ in }
    /// Requests corrupt records from other replicas.
    var foundDamage: (HostedPartition) -> Void = { _ in }
    /// Leaves a partition to other brokers while its log is being repaired, or follows them again.
    var repairChanged: (HostedPartition) -> Void = { _ in }
    /// Asks the controller to remove this replica from the in-sync replicas.
    var leaveInSyncReplicas: (HostedPartition) -> Void = { _ in }
    /// Asks the controller to remove this follower from the in-sync and the eligible replicas.
    var giveUpEligibility: (HostedPartition) -> Void = { _ in }
    /// Gives a replica the role that the metadata has for it.
    var assignRole: (HostedPartition) -> Void = { _ in }
    /// Begins to move a partition to the log directory of a path.
    var move: (HostedPartition, String, @escaping (ErrorCode) -> Void) -> Void = { $2(.unknownServerError) }
}

/// The results of a tick's disk work that are delivered at its end, and the buffers that it needs until then.
struct TickOutcomes {
    /// Batches that became committed, or failed.
    var acknowledgements: [Acknowledgement] = []
    /// Partitions with a reverted write whose failures are still in `acknowledgements`.
    var reverted: Set<TopicIDPartition> = []
    /// An empty list that reuses the memory of the one that was delivered last.
    private var spareAcknowledgements: [Acknowledgement] = []
    /// Partitions whose offsets have changed since the last report to the managers of their directories.
    private var moved: [HostedPartition] = []
    /// Leaders whose in-sync replicas may have to change.
    var changing: [HostedPartition] = []
    /// Memory of batches that do not lie in a frame, until they are written.
    private var memory: [UnsafeMutableRawBufferPointer] = []

    mutating func markMoved(_ hosted: HostedPartition) {
        guard !hosted.status.hasMoved else { return }
        hosted.status.hasMoved = true
        moved.append(hosted)
    }

    /// Those of the partitions that are still open.
    mutating func takeMoved() -> [HostedPartition] {
        defer { moved.removeAll(keepingCapacity: true) }
        for hosted in moved { hosted.status.hasMoved = false }
        return moved.filter { !$0.replica.isClosed }
    }

    /// Memory that is valid until the end of the tick.
    mutating func allocate(_ count: Int) -> UnsafeMutableRawBufferPointer {
        let bytes = UnsafeMutableRawBufferPointer.allocate(byteCount: count, alignment: 16)
        memory.append(bytes)
        return bytes
    }

    /// Keeps a batch of another thread until the end of the tick.
    mutating func keep(_ parcel: BufferParcel) -> UnsafeMutableRawBufferPointer {
        let bytes = parcel.open()
        memory.append(bytes)
        return bytes
    }

    /// Takes the acknowledgements of this tick; `putBack` returns their memory.
    mutating func takeAcknowledgements() -> [Acknowledgement] {
        var taken: [Acknowledgement] = []
        swap(&taken, &spareAcknowledgements)
        swap(&taken, &acknowledgements)
        if !reverted.isEmpty { reverted.removeAll() }
        return taken
    }

    mutating func putBack(_ delivered: consuming [Acknowledgement]) {
        delivered.removeAll(keepingCapacity: true)
        spareAcknowledgements = delivered
    }

    mutating func freeMemory() {
        for bytes in memory { bytes.deallocate() }
        memory.removeAll(keepingCapacity: true)
    }
}

// MARK: - Log directories without space, or that have failed

extension PartitionResources {
    private static let reminderInterval = Interval.seconds(10)

    /// Something could not be written for lack of disk space or file descriptors.
    func directoryFull(_ directory: DirectoryIndex, _ error: FileError) {
        if error.isOutOfSpace { freeSpace(in: directory) }
        guard health.lacked(directory) else { return }
        host.enforceRetention(directory)
        log.error(
            error.isOutOfDescriptors
                ? "appends fail: the process has no file descriptors left"
                : "appends fail: a log directory has no space left",
            metadata: ["directory": "\(path(of: directory))", "error": "\(error)"])
        loop.schedule(after: PartitionResources.reminderInterval) { [weak self] in
            guard let self, health.reminded(directory) else { return }
            logSpace(in: directory)
        }
    }

    func directoryWritten(_ directory: DirectoryIndex) {
        if health.written(directory) { logSpace(in: directory) }
    }

    func directoryFailed(_ directory: DirectoryIndex, _ error: FileError) {
        guard health.fail(directory) else { return }
        host.directoryFailed(directory, error)
        log.error(
            "a write or a sync failed: the log directory takes no more writes until the broker is restarted",
            metadata: ["directory": "\(path(of: directory))", "error": "\(error)"])
    }

    private func logSpace(in directory: DirectoryIndex) {
        log.info(
            "appends succeed again: the log directory has space", metadata: ["directory": "\(path(of: directory))"])
    }

    private func path(of directory: DirectoryIndex) -> String { environment.directories[directory.rawValue].path }
}
