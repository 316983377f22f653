import MartletBugInjection
import MartletCollections
import MartletLogStorage
import MartletRuntime

/// The syncs of one shard's logs in one directory that no acknowledgement waits for, because their writes are in the
/// write-ahead log. They go a few at a time, so that frames get their turn on the disk in between.
struct BackgroundSyncs {
    /// A log is synced when it has logged so many bytes. A frame that meets that sync on the disk waits half a
    /// millisecond.
    private static var syncBytes: Int64 { Threshold.backgroundSync.isSmall ? 1_024 : 256 << 10 }
    /// The most logs in one sync round, which ends with the one that brings it to `syncBytes`.
    private static let groupSize = 4
    /// The most logs in a round that syncs the whole file system. That takes as long for one log as for all, but the shard needs
    /// time for each.
    private static let volumeGroupSize = 128
    /// A round is so many times larger when the write-ahead log is running out of space.
    private static let urgency = 16
    /// The time from one round to the next, unless it is urgent. Under a heavy load logs have to wait, so their syncs
    /// get larger and cost the disk less.
    static let interval = Interval.milliseconds(5)

    private var queue = Deque<any DiskClient>()
    /// Those whose syncs were requested.
    private var active: [any DiskClient] = []
    /// How many at the front of `queue` belong to the checkpoint; nil if there is none.
    private var checkpointCount: Int?
    private var isUrgent = false
    /// Whether `interval` has not passed since the last group was taken. The owner ends the pause.
    var isPaused = false

    /// Queues the client if its next write, which is about to be logged, brings it to `syncBytes`.
    mutating func willLog(_ client: any DiskClient, log: Log) {
        let missing = BackgroundSyncs.syncBytes - log.unsyncedLoggedBytes
        if missing > 0, missing <= log.nextWriteBytes { queue.append(client) }
    }

    /// Replaces the queue by the logs that have to be synced before the write-ahead log can recycle its files.
    ///
    /// - Parameter clients: all that have logged writes.
    mutating func beginCheckpoint(of clients: some Sequence<any DiskClient>) {
        precondition(checkpointCount == nil, "there is one checkpoint at a time")
        queue.removeAll()
        for client in clients { queue.append(client) }
        checkpointCount = queue.count
    }

    mutating func hurry() { isUrgent = checkpointCount != nil }

    /// Requests the syncs of the next logs once those before are done. Returns the clients whose syncs are requested.
    ///
    /// - Parameter onPause: is called when a pause begins.
    mutating func takeGroup(onPause: () -> Void) -> [any DiskClient] {
        if active.isEmpty, queue.isEmpty { return [] }
        active.removeAll { !$0.log.awaitsSync }
        guard active.isEmpty, isUrgent || !isPaused else { return active }
        let factor = isUrgent ? BackgroundSyncs.urgency : 1
        var bytesLeft = BackgroundSyncs.syncBytes * Int64(factor)
        var syncsVolume = false
        // A group ends with the checkpoint's last log, so that the checkpoint does not wait for later ones.
        while checkpointCount != 0 {
            let groupSize = syncsVolume ? BackgroundSyncs.volumeGroupSize : BackgroundSyncs.groupSize
            guard active.count < groupSize * factor, bytesLeft > 0 || syncsVolume else { break }
            guard let client = queue.popFirst() else { break }
            checkpointCount? -= 1
            bytesLeft -= client.log.unsyncedLoggedBytes
            client.log.requestSyncOfLoggedWrites()
            guard client.log.awaitsSync else { continue }
            active.append(client)
            if client.log.needsVolumeSync { syncsVolume = true }
        }
        if !active.isEmpty, !isPaused {
            isPaused = true
            onPause()
        }
        return active
    }

    /// Whether there is a checkpoint, and all of its logs are synced.
    var isCheckpointDone: Bool { checkpointCount == 0 && !active.contains(where: \.log.awaitsSync) }

    mutating func endCheckpoint() {
        checkpointCount = nil
        isUrgent = false
    }
}
