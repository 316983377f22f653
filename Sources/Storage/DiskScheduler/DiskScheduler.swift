import BugInjection
public import Bytes
import Files
import LogStorage
import MartletCollections
public import MartletMetrics
public import Runtime

/// Runs the disk work of one shard's logs. At the end of each tick, every log with staged batches is written, and then
/// every directory in which a sync is due gets one sync round. Small writes become durable in the directory's write-ahead log instead,
/// and their segments are written and synced later.
///
/// For syncs a directory has three states: *idle*; *syncing*, while one round is under way and further logs wait for
/// the next; *failed*, permanently, after a write or sync error other than a lack of space. For writes it is *quick*, when
/// the shard makes them itself, or *slow*, when the blocking pool makes them. It becomes slow when a write has blocked
/// the shard for too long, and quick again when the pool has finished all writes and the last one was quick.
public final class DiskScheduler {
    /// A write that takes longer makes its directory slow.
    static let longestWrite = Interval.milliseconds(5)
    /// When more bytes than this are staged they are written before the tick ends, while they are still in the
    /// processor's cache.
    private static var earlyWriteBytes: Int { Threshold.earlyWrite.isSmall ? 512 : 256 << 10 }
    private static var writesBetweenClockReads: Int { Threshold.writesInTick.isSmall ? 1 : 32 }

    let shard: EventLoop
    let pool: BlockingPool
    let limits: WriteBehindLimits
    var directories: [DirectoryState] = []
    private var staged: [any DiskClient] = []
    /// An empty list that is kept to reuse its memory.
    private var spareList: [any DiskClient] = []
    private var stagedBytes = 0
    private var outcomes: Mailbox<SyncOutcome>?
    private var nextRound: UInt64 = 0
    private var retiring: [Retirement] = []
    private var closing: Closing?
    /// Whether `close` was called. No log's files may change after that.
    public private(set) var isClosed = false
    /// Clients whose files are being changed outside of the scheduler.
    private var held: Set<ObjectIdentifier> = []
    /// Bytes of batches that were copied because they could not be written in their tick. They count against the
    /// shard's memory until they are written.
    var keptBytes: [ObjectIdentifier: Int] = [:]
    /// Clients whose buffers have found no space lately.
    var unflushed: Set<ObjectIdentifier> = []

    /// Counts for the metrics: writes, bytes, and the times of the sync rounds.
    public internal(set) var statistics = DiskStatistics()

    /// - Parameter threads: those of each log directory.
    public init(shard: EventLoop, pool: BlockingPool, threads: [DiskThreads], limits: WriteBehindLimits) {
        self.limits = limits
        self.shard = shard
        self.pool = pool
        directories = threads.map { own in
            DirectoryState(
                syncThread: own.sync.mailbox,
                writeAhead: own.writeAhead.map { WriteAheadQueue($0, mostLogs: limits.openLogs / threads.count, self) },
                buffers: BufferedLogs(budget: limits.bufferBytes / threads.count))
        }
        outcomes = shard.makeMailbox(of: SyncOutcome.self) { [unowned self] in finished($0) }
    }

    public func isFailed(_ directory: DirectoryIndex) -> Bool { directories[directory.rawValue].failure != nil }

    /// When the oldest write or sync of the directory was begun that has not ended.
    public func oldestWork(in directory: DirectoryIndex) -> MonotonicTime? {
        let state = directories[directory.rawValue]
        return [state.syncing?.start, state.poolWrites.values.min(), state.writeAhead?.oldestRequest].compactMap(\.self)
            .min()
    }

    /// Whether nothing is staged, no write or sync is waiting or under way, and no client is held.
    public var isIdle: Bool {
        staged.isEmpty && held.isEmpty
            && directories.allSatisfy {
                $0.syncing == nil && $0.waiting.isEmpty && $0.poolWrites.isEmpty && $0.writeAhead?.isIdle ?? true
            }
    }

    // MARK: Writing

    /// Schedules the write of the client's staged batches for the end of this tick, or at once if many bytes are staged.
    ///
    /// A write that is made at once may fail. So when this returns, any log of the shard may have been reverted to an earlier end.
    ///
    /// - Parameter bytes: the size of the newly staged batches.
    public func stage(_ client: any DiskClient, bytes: Int) {
        addToStaged(client)
        stagedBytes += bytes
        if stagedBytes >= DiskScheduler.earlyWriteBytes { writeStaged() } else { shard.requestTick() }
    }

    private func addToStaged(_ client: any DiskClient) {
        guard !client.isStaged else { return }
        client.isStaged = true
        staged.append(client)
    }

    /// Checks again whether a sync of the client's log is due.
    public func requestSync(_ client: any DiskClient) {
        directories[client.directory.rawValue].waiting.append(client)
        shard.requestTick()
    }

    /// Syncs and releases what the client's log has in the write-ahead log, so that its files may be changed.
    public func requestRelease(_ client: any DiskClient) {
        guard client.log.hasLoggedWrites, !isClosed else { return }
        if let failure = directories[client.directory.rawValue].failure { return fail(client, failure) }
        client.log.requestSyncOfLoggedWrites()
        // Callers ask again and again, and the scheduler has to become idle on a full disk too.
        if client.log.awaitsSync, !unflushed.contains(ObjectIdentifier(client)) { requestSync(client) }
    }

    /// Whether a replay might write to a log of this id in the directory. No new log may get that id there until this is false.
    public func hasLoggedWrites(of id: PartitionKey, in directory: DirectoryIndex) -> Bool {
        directories[directory.rawValue].writeAhead?.hasWrites(of: id) ?? false
    }

    /// Writes what was staged and starts the sync rounds. To be run once per tick, before the sockets are flushed.
    public func endOfTick() {
        writeStaged()
        for index in directories.indices {
            if let queue = directories[index].writeAhead, !isClosed {
                queue.submit()
                queue.submitReleases()
                flushOldest(in: index)
            }
            startRound(index)
        }
    }

    private func writeStaged() {
        guard !staged.isEmpty else { return }
        var clients = spareList
        spareList = []
        swap(&clients, &staged)
        stagedBytes = 0
        for client in clients { client.isStaged = false }
        buffer(clients)
        writeInTime(clients)
        for index in directories.indices { directories[index].writeAhead?.submit() }
        clients.clear()
        spareList = clients
    }

    /// Leaves logs to the next tick once this one has taken too long, as when it creates the first segments of a thousand partitions.
    private func writeInTime(_ clients: [any DiskClient]) {
        var writes = 0
        var isLate = false
        for client in clients where client.log.nextWriteBytes > 0 {
            guard !isLate else {
                keepStaged(client)
                addToStaged(client)
                continue
            }
            write(client)
            writes += 1
            if writes.isMultiple(of: DiskScheduler.writesBetweenClockReads) {
                isLate = MonotonicTime.current() - shard.now > EventLoop.timeSlice
            }
        }
        if isLate { shard.requestTick() }
    }

    /// Writes the client's staged batches on this thread, or has the pool write them if the directory is slow.
    func write(_ client: any DiskClient) {
        do {
            while client.log.hasStagedWrites, flush(client) {
                if directories[client.directory.rawValue].isSlow { return try writeOnPool(client) }
                try writeHere(client)
            }
            // Batches may have been staged while the pool is still writing earlier ones.
            keepStaged(client)
        } catch {
            writeFailed(client, error)
        }
    }

    private func writeHere(_ client: any DiskClient) throws(FileError) {
        let start = MonotonicTime.current()
        if client.keepsWrites {
            guard let write = try client.log.takeOwnedWrite() else { return }
            try write.perform()
            written(client, write.offsets, write.byteCount, in: write.buffers)
        } else {
            guard let write = try client.log.takeWrite() else { return }
            try write.perform()
            written(client, write.offsets, write.byteCount, in: nil)
        }
        if MonotonicTime.current() - start > DiskScheduler.longestWrite {
            directories[client.directory.rawValue].isSlow = true
        }
    }

    func written(_ client: any DiskClient, _ offsets: Range<Int64>, _ bytes: Int, in buffers: [Buffer]?) {
        let log = client.log
        let queue = directories[client.directory.rawValue].writeAhead
        let isLogged = queue?.admit(client, log) ?? false
        if isLogged { _ = queue?.add(CollectionOfOne(client)) }
        log.writeCompleted(now: shard.wallClockMs, isLogged: isLogged)
        statistics.writes += 1
        statistics.bytesWritten += bytes
        guard !log.isRetired else { return }
        if !isLogged || log.hasUnloggedWrites { directories[client.directory.rawValue].waiting.append(client) }
        client.diskWritten(offsets, in: buffers)
    }

    func writeFailed(_ client: any DiskClient, _ error: FileError) {
        let isFenced = client.log.writeFailed(error).isFenced
        accountForKept(client)
        if client.log.isRetired { return }
        if isFenced { fail(client.directory, error, client: client) } else { client.diskFull(error) }
    }

    /// Something else than a lack of space has made a change of the client's files fail.
    public func fail(_ client: any DiskClient, _ error: FileError) {
        client.log.fence(error)
        fail(client.directory, error, client: client)
    }

    private func fail(_ directory: DirectoryIndex, _ error: FileError, client: any DiskClient) {
        if directories[directory.rawValue].failure == nil {
            directories[directory.rawValue].failure = error
            directories[directory.rawValue].syncThread.post(.failed(error))
            directories[directory.rawValue].writeAhead?.fail(error)
        }
        if !client.log.isRetired { client.diskFailed(error) }
    }

    // MARK: Syncing

    private func startRound(_ index: Int) {
        guard directories[index].syncing == nil else { return }
        var waiting = spareList
        spareList = []
        swap(&waiting, &directories[index].waiting)
        defer {
            waiting.clear()
            spareList = waiting
        }
        if let failure = directories[index].failure {
            for client in waiting { client.diskFailed(failure) }
            return
        }
        let awaited = takeSyncs(of: waiting)
        guard let queue = directories[index].writeAhead, !isClosed else { return startRound(index, awaited) }
        let background = takeSyncs(of: queue.takeBackgroundGroup())
        startRound(index, background.isEmpty ? awaited : awaited + background, inBackground: background.count)
    }

    private func takeSyncs(of clients: [any DiskClient]) -> [(client: any DiskClient, sync: LogSync)] {
        guard !clients.isEmpty else { return [] }
        let now = shard.wallClockMs
        return clients.compactMap { client in
            guard client.log.isSyncDue(now: now), flushUnlessDiskFull(client) else { return nil }
            return client.log.takeSync(now: now).map { (client, $0) }
        }
    }

    private func startRound(_ index: Int, _ clients: [(client: any DiskClient, sync: LogSync)], inBackground: Int = 0) {
        guard let outcomes, !clients.isEmpty else { return }
        nextRound += 1
        directories[index].syncing = SyncRound(number: nextRound, start: shard.now, clients: clients)
        directories[index].syncThread.post(
            .sync(
                SyncRequest(round: nextRound, syncs: clients.map(\.sync), inBackground: inBackground, reply: outcomes)))
    }

    private func finished(_ outcome: SyncOutcome) {
        guard let round = directories[outcome.directory].syncing, round.number == outcome.round else {
            preconditionFailure("the outcome belongs to no sync round that is under way")
        }
        directories[outcome.directory].syncing = nil
        statistics.syncTimes.record(nanoseconds: outcome.duration.nanoseconds)
        switch outcome.result {
        case .success(let remainders):
            for ((client, sync), remainder) in zip(round.clients, remainders) {
                client.log.syncCompleted(sync, leaving: remainder)
                directories[outcome.directory].writeAhead?.releaseSoon(client)
                if remainder != .none { closing?.isWhole = false }
                if !client.log.isRetired { client.diskSynced() }
            }
        case .failure(let error):
            closing?.isWhole = false
            for (client, _) in round.clients {
                client.log.syncFailed(error)
                fail(DirectoryIndex(outcome.directory), error, client: client)
            }
        }
        settle()
        endClosingIfDone()
    }

    // MARK: Closing

    /// Makes the logs durable for a clean stop, with a last sync round in each directory. The round fails if any shard
    /// has met an error in that directory. The scheduler must be idle, and must not be used afterwards.
    ///
    /// - Parameter then: receives whether everything in the logs is on the disk.
    public func close(_ clients: [any DiskClient], then: @escaping (Bool) -> Void) {
        precondition(isIdle, "logs are closed only while the scheduler is idle")
        isClosed = true
        let unwritten = clients.filter { !flush($0) }
        closing = Closing(isWhole: unwritten.isEmpty && !clients.contains { $0.log.isTruncating }, then: then)
        for index in directories.indices {
            let syncs = clients.filter { $0.directory.rawValue == index }.compactMap { client in
                client.log.close().map { (client: client, sync: $0) }
            }
            startRound(index, syncs)
        }
        endClosingIfDone()
    }

    private func endClosingIfDone() {
        guard directories.allSatisfy({ $0.syncing == nil }), let ended = closing.take() else { return }
        ended.then(ended.isWhole)
    }

    // MARK: Changes by others

    /// The client's files are about to be changed outside of the scheduler: until `release` it is not retired, and the
    /// scheduler is not idle.
    public func hold(_ client: any DiskClient) { held.insert(ObjectIdentifier(client)) }

    public func release(_ client: any DiskClient) {
        held.remove(ObjectIdentifier(client))
        settle()
    }

    // MARK: Retiring

    /// Removes closed clients, and runs `then` when their last writes and syncs have ended. From then on their files
    /// are not used any more.
    public func retire(_ clients: [any DiskClient], then: @escaping () -> Void) {
        let gone = Set(clients.map { ObjectIdentifier($0) })
        staged.removeAll { gone.contains(ObjectIdentifier($0)) }
        for index in directories.indices {
            directories[index].waiting.removeAll { gone.contains(ObjectIdentifier($0)) }
        }
        for client in clients {
            client.log.retire()
            directories[client.directory.rawValue].writeAhead?.releaseSoon(client)
            accountForKept(client)
        }
        retiring.append(Retirement(clients: gone, then: then))
        settle()
    }

    /// Calls back for retired clients whose last writes and syncs have ended.
    func settle() {
        guard !retiring.isEmpty else { return }
        var busy = held
        for directory in directories {
            busy.formUnion(directory.poolWrites.keys)
            for (client, _) in directory.syncing?.clients ?? [] { busy.insert(ObjectIdentifier(client)) }
        }
        let done = retiring.filter { $0.clients.isDisjoint(with: busy) }
        retiring.removeAll { $0.clients.isDisjoint(with: busy) }
        for retirement in done { retirement.then() }
    }
}

struct DirectoryState {
    let syncThread: Mailbox<SyncMessage>
    /// nil if the write-ahead log is turned off.
    let writeAhead: WriteAheadQueue?
    var buffers: BufferedLogs
    var hasFlushTimer = false
    var waiting: [any DiskClient] = []
    var syncing: SyncRound?
    var failure: FileError?
    var isSlow = false
    /// The clients with a write on the pool, and since when.
    var poolWrites: [ObjectIdentifier: MonotonicTime] = [:]
}

struct SyncRound {
    var number: UInt64
    var start: MonotonicTime
    var clients: [(client: any DiskClient, sync: LogSync)]
}

private struct Closing {
    var isWhole: Bool
    let then: (Bool) -> Void
}

private struct Retirement {
    let clients: Set<ObjectIdentifier>
    let then: () -> Void
}

/// Counts of the scheduler's work since the process started.
public struct DiskStatistics: Sendable {
    public var writes = 0
    /// The writes that the blocking pool made, because the disk was slow.
    public var poolWrites = 0
    public var bytesWritten = 0
    /// Bytes of entries that became durable in write-ahead logs.
    public var loggedBytes = 0
    /// The writes that a write-ahead log had no space for.
    public var refusedWrites = 0
    /// How long each sync round, and each frame of a write-ahead log, took on the disk.
    public var syncTimes = LatencyHistogram()
}
