import MartletBytes
import MartletDiskScheduler
import MartletLogStorage
import MartletReplication
import MartletRuntime

/// Slows the producers of one shard's partitions to the pace of the disks and of the followers.
///
/// No batch is refused. If one finds its `DiskBacklog` or its `ReplicationWindow` full, it is appended, and its connection is not read
/// until there is room. So a limit is exceeded by what each connection has delivered before it heard of that. The `RequestGate`
/// bounds the sum of these excesses.
final class WriteAdmission {
    private struct Directory {
        let progress: DiskProgress
        var backlog: DiskBacklog
        var producers = ProducerQueue()
        /// The bytes that have become durable in this tick; nil if no sync has ended in it.
        var storedInTick: Int?
        /// Producers that were just let go need a moment to fill the room that they got.
        var nextAdmission = MonotonicTime.distantPast
        var hasOverdueWork = false
        /// Since when the backlog has waited for its next sync; nil while it is empty.
        var waitingSince: MonotonicTime?
        private(set) var isOverrun = false

        init(progress: DiskProgress, now: MonotonicTime) {
            self.progress = progress
            backlog = DiskBacklog(now: now)
        }

        /// Tells all shards whether producers have overrun the backlog. Followers alone do not, or they could keep the
        /// producers from their share.
        mutating func updateOverrun() {
            let isOverrunNow = producers.bytes >= backlog.limit && backlog.bytes >= 2 * backlog.limit
            guard isOverrunNow != isOverrun else { return }
            isOverrun = isOverrunNow
            progress.setOverrun(isOverrun)
        }
    }

    private static let admissionInterval = Interval.milliseconds(5)
    /// Work is overdue when it has taken this much longer than the backlog explains.
    private static let tolerance = Interval.milliseconds(200)

    /// Stops or resumes the reading of a connection. The calls for each connection come in pairs.
    var setWaiting: (ProducerConnection, _ isWaiting: Bool) -> Void = { _, _ in }
    private let loop: EventLoop
    private let disk: DiskScheduler
    private var directories: [Directory]
    /// The leaders whose replication windows are full, with their waiting producers.
    private var paced: [TopicIDPartition: (leader: HostedPartition, producers: Set<ProducerConnection>)] = [:]

    init(loop: EventLoop, disk: DiskScheduler, environment: PartitionEnvironment) {
        self.loop = loop
        self.disk = disk
        directories = environment.diskProgress.map { Directory(progress: $0, now: loop.now) }
    }

    // MARK: Counting

    /// Counts batches that were just appended. Those of a topic that acknowledges without a sync are left to the kernel's limit of
    /// dirty pages.
    @inline(__always)
    func appended(bytes: Int, to hosted: HostedPartition) {
        guard hosted.rules.flushMessages <= 1 else { return }
        hosted.unsynced.add(bytes, endOffset: hosted.log.logEndOffset)
        directories[hosted.directory.rawValue].backlog.add(bytes)
    }

    /// Called when a sync has made batches of the log durable.
    func synced(_ hosted: HostedPartition) {
        let index = hosted.directory.rawValue
        directories[index].storedInTick = (directories[index].storedInTick ?? 0) + hosted.takeSettledBytes()
    }

    /// Called when batches of the log may have ceased to wait for a sync in another way, as by a failed write.
    func recount(_ hosted: HostedPartition) {
        directories[hosted.directory.rawValue].backlog.drop(hosted.takeSettledBytes())
    }

    /// Called when the partition takes no more batches.
    func remove(_ hosted: HostedPartition) {
        directories[hosted.directory.rawValue].backlog.drop(hosted.unsynced.remove(upTo: .max))
        releaseProducers(of: hosted)
    }

    // MARK: Holding writers back

    /// Has the connection of a batch that was just appended wait, if the disk or the followers are too far behind.
    @inline(__always)
    func pace(_ token: AcknowledgementToken, afterAppending bytes: Int, to hosted: HostedPartition) {
        hosted.window.add(bytes)
        if directories[hosted.directory.rawValue].backlog.isFull || hosted.window.mayBeFull {
            holdIfNeeded(ProducerConnection(shard: token.shard, session: token.session), bytes: bytes, hosted)
        }
    }

    @inline(never)
    private func holdIfNeeded(_ producer: ProducerConnection, bytes: Int, _ hosted: HostedPartition) {
        let index = hosted.directory.rawValue
        if directories[index].backlog.isFull, !hosted.unsynced.isEmpty {
            directories[index].progress.noteSaturation(at: loop.now)
            let isNew = directories[index].producers.add(producer, bytes: bytes)
            if isNew { setWaiting(producer, true) }
            directories[index].updateOverrun()
        }
        guard hosted.window.mayBeFull else { return }
        let isWindowFull = hosted.updateWindow(now: loop.now)
        guard isWindowFull else { return }
        let isNew = paced[hosted.key, default: (hosted, [])].producers.insert(producer).inserted
        if isNew { setWaiting(producer, true) }
    }

    /// The room for a follower or a mirror that has just appended batches.
    func roomForFollower(in directory: DirectoryIndex) -> DiskRoom {
        let backlog = directories[directory.rawValue].backlog
        if backlog.isFull { directories[directory.rawValue].progress.noteSaturation(at: loop.now) }
        return DiskRoom(limit: backlog.limit, isFull: backlog.isFull)
    }

    // MARK: Letting them go on

    /// Lets go all producers that may wait for a partition, so that their next requests learn that it has moved or failed.
    func releaseProducers(of hosted: HostedPartition) {
        for producer in directories[hosted.directory.rawValue].producers.admit(room: .max) {
            setWaiting(producer, false)
        }
        directories[hosted.directory.rawValue].updateOverrun()
        hosted.window = ReplicationWindow()
        releasePaced(hosted.key)
    }

    private func releasePaced(_ key: TopicIDPartition) {
        guard let waiting = paced.removeValue(forKey: key) else { return }
        for producer in waiting.producers.sorted() { setWaiting(producer, false) }
    }

    /// To be run once per tick, after the disk's work.
    func finishTick() {
        for index in directories.indices {
            if let stored = directories[index].storedInTick.take() { countSync(of: stored, in: index) }
            if directories[index].hasOverdueWork { lookForOverdueWork(in: index) }
            if !directories[index].producers.isEmpty { admitProducers(in: index) }
            if directories[index].isOverrun { directories[index].updateOverrun() }
            let isEmpty = directories[index].backlog.bytes == 0
            directories[index].waitingSince = isEmpty ? nil : directories[index].waitingSince ?? loop.now
        }
        guard !paced.isEmpty else { return }
        for (key, waiting) in paced {
            let isWindowFull = waiting.leader.updateWindow(now: loop.now)
            if !isWindowFull { releasePaced(key) }
        }
    }

    private func countSync(of bytes: Int, in index: Int) {
        directories[index].backlog.stored(bytes, now: loop.now)
        directories[index].producers.stored(bytes)
        let duration = loop.now - (directories[index].waitingSince ?? loop.now)
        directories[index].progress.noteSync(storedBytes: bytes, duration: duration, at: loop.now)
        if bytes > 0 { directories[index].waitingSince = nil }
    }

    private func admitProducers(in index: Int) {
        guard loop.now >= directories[index].nextAdmission else { return }
        let backlog = directories[index].backlog
        // Without work under way, as on a full disk, no sync will make room.
        let isIdle = disk.oldestWork(in: DirectoryIndex(index)) == nil
        let admitted = directories[index].producers.admit(room: isIdle ? backlog.limit : backlog.limit - backlog.bytes)
        guard !admitted.isEmpty else { return }
        for producer in admitted { setWaiting(producer, false) }
        directories[index].nextAdmission = loop.now + WriteAdmission.admissionInterval
        // The timer only has to cause a tick, since these producers may send nothing.
        loop.schedule(after: WriteAdmission.admissionInterval) {}
    }

    // MARK: Overdue work

    /// Has the directories probed whose work takes longer than their backlogs explain. To be run every second.
    func lookForOverdueWork() {
        for index in directories.indices { lookForOverdueWork(in: index) }
    }

    private func lookForOverdueWork(in index: Int) {
        let directory = directories[index]
        let start = disk.oldestWork(in: DirectoryIndex(index)) ?? .distantFuture
        let due = start + directory.backlog.expectedTime + WriteAdmission.tolerance
        directories[index].hasOverdueWork = due < loop.now
        if due < loop.now {
            directory.progress.noteOverdueWork(since: due)
        } else if directory.hasOverdueWork {
            directory.progress.noteEndOfOverdueWork()
        }
    }
}

/// How much a follower or a mirror may fetch for its disk.
public struct DiskRoom: Sendable {
    /// The most bytes that one response should have.
    public let limit: Int
    /// Whether the next fetch has to wait until the records of the last one are durable.
    public let isFull: Bool
}

extension HostedPartition {
    /// Has batches that were just appended written. A write that is made at once may fail, as for `DiskScheduler.stage`.
    @inline(__always)
    func scheduleWrite(bytes: Int, _ resources: PartitionResources) {
        resources.admission.appended(bytes: bytes, to: self)
        resources.disk.stage(self, bytes: bytes)
    }

    /// Removes the bytes that wait for no sync any more from `unsynced`, and returns their size.
    fileprivate func takeSettledBytes() -> Int {
        guard !unsynced.isEmpty else { return 0 }
        let settled = log.acknowledgeableOffset
        // A failed write may have moved the log's end back.
        return unsynced.remove(upTo: settled >= log.logEndOffset ? .max : settled)
    }

    /// Returns whether the replication window is full.
    fileprivate func updateWindow(now: MonotonicTime) -> Bool {
        let replicated = replica.leadership?.offsetOfNeededFollowers(
            minimumInSyncReplicas: replica.minimumInSyncReplicas)
        return window.update(replicated: replicated, logEndOffset: log.logEndOffset, now: now)
    }
}
