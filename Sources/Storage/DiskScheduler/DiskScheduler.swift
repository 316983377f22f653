import MartletBugInjection
public import MartletBytes
import MartletCollections
import MartletFiles
public import MartletLogStorage
public import MartletMetrics
public import MartletRuntime

/// Runs the disk work of one shard's logs. At the end of each tick, every log with staged batches is written, and then
/// every directory in which a sync is due gets one sync round. Small writes become durable in the directory's
/// write-ahead log instead, and their segments are written and synced later. `WriteRoute` has the states of a write,
/// and what a crash does in each.
///
/// For syncs a directory has three states: *idle*; *syncing*, while one round is under way and further logs wait for
/// the next; *failed*, permanently, after a write or sync error other than a lack of space. For writes it is *quick*,
/// when the shard makes them itself, or *slow*, when the blocking pool makes them. It becomes slow when a write has
/// blocked the shard for too long, and quick again when the pool has finished all writes and the last one was quick. With
/// several directories the pool makes all writes.
public final class DiskScheduler {
    /// A write that takes longer makes its directory slow.
    static let longestWrite = Interval.milliseconds(5)
    /// When more bytes than this are staged they are written before the tick ends, while they are still in the
    /// processor's cache.
    private static var earlyWriteBytes: Int { Threshold.earlyWrite.isSmall ? 512 : 256 << 10 }
    private static var writesBetweenClockReads: Int { Threshold.writesInTick.isSmall ? 1 : 32 }

    let shard: EventLoop
    let limits: WriteBehindLimits
    /// Limits the open files of the shard's logs. Whoever reads a log has to touch it there.
    public let descriptors: LogDescriptors
    var directories: [DirectoryState] = []
    private var staged: [any DiskClient] = []
    /// Clients whose staged batches a tick had no time to write. The batches are copies. A client may be listed twice.
    private var postponed = Deque<any DiskClient>()
    private var spareList = SpareList()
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

    /// Creates the scheduler of a shard, on the shard's thread. Its limits are divided evenly among the directories.
    ///
    /// - Parameter threads: those of each log directory.
    public init(shard: EventLoop, threads: [DiskThreads], limits: WriteBehindLimits) {
        self.limits = limits
        descriptors = LogDescriptors(limit: Threshold.openLogFiles.isSmall ? 1 : limits.openFiles)
        self.shard = shard
        BackgroundClosing.enableForThisThread()
        for own in threads {
            let queue = own.writeAhead.map { WriteAheadQueue($0, scheduler: self) }
            let buffers = BufferedLogs(budget: limits.bufferBytes / threads.count)
            directories.append(
                DirectoryState(
                    volume: own.volume, syncThread: own.sync.mailbox, pool: own.appenders, writeAhead: queue,
                    buffers: buffers))
        }
        outcomes = shard.makeMailbox(of: SyncOutcome.self) { [unowned self] in roundEnded($0) }
    }

    public func isFailed(_ directory: DirectoryIndex) -> Bool { directories[directory.rawValue].failure != nil }

    /// When the oldest write or sync of the directory was begun that has not ended.
    public func oldestWork(in directory: DirectoryIndex) -> MonotonicTime? {
        let state = directories[directory.rawValue]
        let starts = [state.syncing?.start, state.poolWrites.values.min(), state.writeAhead?.oldestRequest]
        return starts.compactMap(\.self).min()
    }

    /// Whether nothing is staged, no write or sync is waiting or under way, and no client is held.
    public var isIdle: Bool { staged.isEmpty && postponed.isEmpty && held.isEmpty && directories.allSatisfy(\.isIdle) }

    // MARK: Writing

    /// Schedules the write of the client's staged batches for the end of this tick, or at once if many bytes are
    /// staged.
    ///
    /// A write that is made at once may fail. So when this returns, any log of the shard may have been reverted to an
    /// earlier end.
    ///
    /// - Parameter bytes: the size of the newly staged batches.
    public func stage(_ client: any DiskClient, bytes: Int) {
        if !client.isStaged {
            client.isStaged = true
            staged.append(client)
        }
        stagedBytes += bytes
        shard.requestEndOfTick()
        guard stagedBytes >= DiskScheduler.earlyWriteBytes else { return }
        writeStaged()
        shard.wakeReceivers()
    }

    /// Checks again whether a sync of the client's log is due.
    public func requestSync(_ client: any DiskClient) {
        directories[client.directory.rawValue].waiting.append(client)
        shard.requestEndOfTick()
    }

    /// Syncs and releases what the client's log has in the write-ahead log, so that its files may be changed.
    ///
    /// Without the release:
    /// 1. A follower logs offset 5, and then truncates its log to 5.
    /// 2. It writes the new leader's offset 5 directly, and syncs it.
    /// 3. After a crash, the replay overwrites that batch with the old one.
    public func requestRelease(_ client: any DiskClient) {
        guard client.log.hasLoggedWrites, !isClosed else { return }
        if let failure = directories[client.directory.rawValue].failure {
            fail(client, with: failure)
            return
        }
        client.log.requestSyncOfLoggedWrites()
        // Callers ask again and again, and the scheduler has to become idle on a full disk too.
        if client.log.awaitsSync, !unflushed.contains(ObjectIdentifier(client)) { requestSync(client) }
    }

    /// Whether a replay might write to a log of this id in the directory. No new log may get that id there until this
    /// is false.
    public func hasLoggedWrites(of id: TopicIDPartition, in directory: DirectoryIndex) -> Bool {
        directories[directory.rawValue].writeAhead?.hasWrites(of: id) ?? false
    }

    /// Writes what was staged and starts the sync rounds. To be run once per tick, before the sockets are flushed.
    public func endOfTick() {
        writeStaged()
        writePostponed()
        for index in directories.indices {
            writeAwaitingPool(in: index)
            if let queue = directories[index].writeAhead, !isClosed {
                queue.submit()
                queue.submitReleases()
                flushOldest(in: index)
            }
            startRoundIfDue(in: index)
            startColdFlushes(in: index)
        }
        descriptors.trimIfUrgent()
    }

    private func writeStaged() {
        guard !staged.isEmpty else { return }
        var clients = spareList.takeAll(from: &staged)
        stagedBytes = 0
        for client in clients { client.isStaged = false }
        bufferStaged(of: clients)
        writeInTime(clients)
        for index in directories.indices { directories[index].writeAhead?.submit() }
        spareList.recycle(&clients)
    }

    /// Writes to the segments what was not buffered.
    ///
    /// It leaves logs to the next tick once this one has taken too long, as when it creates the first segments of a
    /// thousand partitions.
    private func writeInTime(_ clients: [any DiskClient]) {
        var writes = 0
        var isLate = false
        for client in clients where client.log.hasUnfinishedWrites {
            guard !isLate else {
                keepStaged(client)
                postponed.append(client)
                continue
            }
            write(client)
            descriptors.trimIfUrgent()
            writes += 1
            if writes.isMultiple(of: DiskScheduler.writesBetweenClockReads) {
                isLate = MonotonicTime.current() - shard.now > EventLoop.timeSlice
            }
        }
        if isLate { shard.requestTick() }
    }

    /// Goes on with the writes that earlier ticks have left, for one slice of time.
    ///
    /// They have a queue of their own. If they were staged again, each tick would look at all of them before its first write. With
    /// 30,000 logs that uses up the tick's time, and hardly anything gets written.
    private func writePostponed() {
        guard !postponed.isEmpty else { return }
        let sliceEnd = MonotonicTime.current() + EventLoop.timeSlice
        while let client = postponed.popFirst() {
            if client.log.hasStagedWrites { write(client) }
            descriptors.trimIfUrgent()
            if MonotonicTime.current() > sliceEnd { break }
        }
        if !postponed.isEmpty { shard.requestTick() }
    }

    /// Writes the client's staged batches on this thread, or has the pool write them.
    func write(_ client: any DiskClient) {
        do {
            while client.log.hasStagedWrites {
                // Buffered batches lie before the staged ones in the file.
                let isBufferEmpty = flush(client)
                guard isBufferEmpty else { break }
                if needsPool(client.directory) {
                    writeOnPool(client)
                    return
                }
                try writeHere(client)
                // The batches may have been copies, which count against the shard's memory until now.
                if !keptBytes.isEmpty { accountForKept(client) }
            }
            // Batches may have been staged while the pool is still writing earlier ones.
            keepStaged(client)
        } catch {
            writeFailed(client, with: error)
        }
    }

    private func writeHere(_ client: any DiskClient) throws(FileError) {
        let start = MonotonicTime.current()
        if client.keepsWrites {
            guard let write = client.log.takeOwnedWrite() else { return }
            let result = try write.perform()
            segmentWritten(
                client, result: result, offsets: write.offsets, bytes: write.byteCount, buffers: write.buffers)
        } else {
            guard let write = client.log.takeWrite() else { return }
            let result = try write.perform()
            segmentWritten(client, result: result, offsets: write.offsets, bytes: write.byteCount, buffers: nil)
        }
        if MonotonicTime.current() - start > DiskScheduler.longestWrite {
            directories[client.directory.rawValue].isSlow = true
        }
    }

    /// Completes a write that is in its segment's file, and sends it on to the write-ahead log or to a sync round.
    ///
    /// Unless it was offered buffer space, its route is chosen only now: the log may have failed or been retired while
    /// the pool was writing.
    func segmentWritten(
        _ client: any DiskClient, result: WriteResult, offsets: Range<Int64>, bytes: Int, buffers: [Buffer]?
    ) {
        let log = client.log
        var isLogged = false
        if let queue = directories[client.directory.rawValue].writeAhead {
            let route = queue.assignRoute(to: client, log: log, hasBufferSpace: false, now: shard.now)
            isLogged = route == .logged
            if isLogged { queue.add(CollectionOfOne(client)) }
        }
        log.writeCompleted(result, now: shard.wallTime, isLogged: isLogged)
        statistics.writes += 1
        statistics.bytesWritten += bytes
        guard !log.isRetired else { return }
        descriptors.touch(log)
        // The next round skips a log whose sync is not due, as after most deferred writes.
        if !isLogged || log.hasUnloggedWrites { directories[client.directory.rawValue].waiting.append(client) }
        client.diskWritten(offsets, in: buffers)
    }

    func writeFailed(_ client: any DiskClient, with error: FileError) {
        let isFenced = client.log.writeFailed(error).isFenced
        accountForKept(client)
        if client.log.isRetired { return }
        if isFenced { fail(client.directory, with: error, client: client) } else { client.diskFull(error) }
    }

    /// Fences the client's log and fails its directory, after an error other than a lack of space.
    public func fail(_ client: any DiskClient, with error: FileError) {
        client.log.fence(error)
        fail(client.directory, with: error, client: client)
    }

    private func fail(_ directory: DirectoryIndex, with error: FileError, client: any DiskClient) {
        fail(directory, with: error)
        if !client.log.isRetired { client.diskFailed(error) }
    }

    /// Fails a directory after an error that was met elsewhere, such as on another shard.
    public func fail(_ directory: DirectoryIndex, with error: FileError) {
        guard directories[directory.rawValue].failure == nil else { return }
        directories[directory.rawValue].failure = error
        directories[directory.rawValue].syncThread.post(.failed(error))
        directories[directory.rawValue].writeAhead?.fail(error)
    }

    // MARK: Syncing

    private func startRoundIfDue(in index: Int) {
        guard directories[index].syncing == nil else { return }
        var waiting = spareList.takeAll(from: &directories[index].waiting)
        defer { spareList.recycle(&waiting) }
        if let failure = directories[index].failure {
            for client in waiting { client.diskFailed(failure) }
            return
        }
        var syncs = takeSyncs(of: waiting)
        let awaitedCount = syncs.count
        if let queue = directories[index].writeAhead, !isClosed {
            let background = queue.takeBackgroundGroup()
            if !background.isEmpty { syncs += takeSyncs(of: background) }
        }
        startRound(of: syncs, in: index, inBackground: syncs.count - awaitedCount)
    }

    /// Takes the syncs that are due. A sync covers only what is in the files, so buffers are flushed first.
    private func takeSyncs(of clients: [any DiskClient]) -> [ClientSync] {
        guard !clients.isEmpty else { return [] }
        let now = shard.wallTime
        var syncs: [ClientSync] = []
        for client in clients where client.log.isSyncDue(now: now) {
            let isBufferEmpty = flushInBackground(client)
            guard isBufferEmpty, let sync = client.log.takeSync(now: now) else { continue }
            syncs.append(ClientSync(client: client, sync: sync))
        }
        return syncs
    }

    private func startRound(of syncs: [ClientSync], in index: Int, inBackground: Int = 0) {
        guard !syncs.isEmpty, let outcomes else { return }
        nextRound += 1
        directories[index].syncing = SyncRound(number: nextRound, start: shard.now, syncs: syncs)
        let request = SyncRequest(
            round: nextRound, syncs: syncs.map(\.sync), inBackground: inBackground, reply: outcomes)
        shard.post(.sync(request), to: directories[index].syncThread)
    }

    private func roundEnded(_ outcome: SyncOutcome) {
        guard let round = directories[outcome.directory].syncing, round.number == outcome.round else {
            preconditionFailure("the outcome belongs to no sync round that is under way")
        }
        directories[outcome.directory].syncing = nil
        statistics.syncTimes.record(nanoseconds: outcome.duration.nanoseconds)
        switch outcome.result {
        case .success(let remainders):
            for (taken, remainder) in zip(round.syncs, remainders) {
                let client = taken.client
                client.log.syncCompleted(taken.sync, leaving: remainder)
                directories[outcome.directory].writeAhead?.releaseSoon(client)
                if remainder != .none { closing?.isDurable = false }
                if !client.log.isRetired { client.diskSynced() }
            }
        case .failure(let error):
            closing?.isDurable = false
            for client in round.syncs.map(\.client) {
                client.log.syncFailed(error)
                fail(DirectoryIndex(outcome.directory), with: error, client: client)
            }
        }
        completeRetirements()
        endClosingIfDone()
    }

    // MARK: Closing

    /// Makes the logs durable for a clean stop, with a last sync round in each directory. The round fails if any shard
    /// has met an error in that directory. The scheduler must be idle, and must not be used afterwards.
    ///
    /// - Parameter completion: receives whether everything in the logs is on the disk.
    public func close(_ clients: [any DiskClient], completion: @escaping (Bool) -> Void) {
        precondition(isIdle, "logs are closed only while the scheduler is idle")
        isClosed = true
        var isDurable = true
        for client in clients {
            let isBufferEmpty = flush(client)
            if !isBufferEmpty { isDurable = false }
        }
        if clients.contains(where: \.log.isTruncating) { isDurable = false }
        closing = Closing(isDurable: isDurable, completion: completion)
        for index in directories.indices {
            var syncs: [ClientSync] = []
            for client in clients where client.directory.rawValue == index {
                guard let sync = client.log.close() else { continue }
                syncs.append(ClientSync(client: client, sync: sync))
            }
            startRound(of: syncs, in: index)
        }
        endClosingIfDone()
    }

    private func endClosingIfDone() {
        guard let ended = closing, directories.allSatisfy({ $0.syncing == nil }) else { return }
        closing = nil
        ended.completion(ended.isDurable)
    }

    // MARK: Changes by others

    /// The client's files are about to be changed outside of the scheduler: until `release` it is not retired, and the
    /// scheduler is not idle.
    public func hold(_ client: any DiskClient) { held.insert(ObjectIdentifier(client)) }

    public func release(_ client: any DiskClient) {
        held.remove(ObjectIdentifier(client))
        completeRetirements()
    }

    // MARK: Retiring

    /// Removes closed clients, and runs `completion` when their last writes and syncs have ended. From then on their
    /// files are not used any more.
    public func retire(_ clients: [any DiskClient], completion: @escaping () -> Void) {
        let gone = Set(clients.map { ObjectIdentifier($0) })
        staged.removeAll { gone.contains(ObjectIdentifier($0)) }
        for index in directories.indices {
            directories[index].waiting.removeAll { gone.contains(ObjectIdentifier($0)) }
        }
        for client in clients {
            client.log.retire()
            descriptors.remove(client.log)
            directories[client.directory.rawValue].writeAhead?.releaseSoon(client)
            accountForKept(client)
        }
        retiring.append(Retirement(clients: gone, completion: completion))
        completeRetirements()
    }

    /// Calls back for retired clients whose last writes and syncs have ended.
    func completeRetirements() {
        guard !retiring.isEmpty else { return }
        var busy = held
        for directory in directories {
            busy.formUnion(directory.poolWrites.keys)
            for taken in directory.syncing?.syncs ?? [] { busy.insert(ObjectIdentifier(taken.client)) }
        }
        let done = retiring.filter { $0.clients.isDisjoint(with: busy) }
        retiring.removeAll { $0.clients.isDisjoint(with: busy) }
        for retirement in done { retirement.completion() }
    }
}

/// What one shard has under way in one log directory.
struct DirectoryState {
    let volume: any Volume
    let syncThread: Mailbox<SyncMessage>
    let pool: BlockingPool
    /// nil if the write-ahead log is turned off.
    let writeAhead: WriteAheadQueue?
    var buffers: BufferedLogs
    var hasFlushTimer = false
    /// The clients for which a sync may be due in the next round. A client may be listed twice.
    var waiting: [any DiskClient] = []
    var syncing: SyncRound?
    var failure: FileError?
    var isSlow = false
    var isStalled = false
    /// The sum of `DiskScheduler.keptBytes` for the directory's clients.
    var keptBytes = 0
    /// The clients with a write on the pool, and since when.
    var poolWrites: [ObjectIdentifier: MonotonicTime] = [:]
    /// The clients whose writes have found no room on the pool. A client may be listed twice.
    var awaitingPool = Deque<any DiskClient>()
    /// The flushes that the pool gets at the end of this tick.
    var coldFlushes: [ColdFlush] = []

    var isIdle: Bool {
        if let writeAhead, !writeAhead.isIdle { return false }
        return syncing == nil && waiting.isEmpty && poolWrites.isEmpty && awaitingPool.isEmpty
    }
}

/// A sync that was taken from a client's log.
struct ClientSync {
    let client: any DiskClient
    let sync: LogSync
}

/// An empty list that is kept for its memory, so that a tick allocates none for its clients.
private struct SpareList {
    private var spare: [any DiskClient] = []

    /// Returns the clients of `list` and leaves it empty. Clients may be added to it while those are worked through.
    @inline(__always)
    mutating func takeAll(from list: inout [any DiskClient]) -> [any DiskClient] {
        let empty = exchange(&spare, with: [])
        return exchange(&list, with: empty)
    }

    /// Keeps the memory of a list that `takeAll` has returned. It is `inout`, since clearing a copy would allocate.
    @inline(__always)
    mutating func recycle(_ list: inout [any DiskClient]) {
        list.clear()
        spare = list
    }
}

struct SyncRound {
    var number: UInt64
    var start: MonotonicTime
    var syncs: [ClientSync]
}

private struct Closing {
    var isDurable: Bool
    let completion: (Bool) -> Void
}

private struct Retirement {
    let clients: Set<ObjectIdentifier>
    let completion: () -> Void
}

/// Counts of the scheduler's work since the process started.
public struct DiskStatistics: Sendable {
    public var writes = 0
    /// The writes that the blocking pool made, because the disk was slow or is one of several.
    public var poolWrites = 0
    public var bytesWritten = 0
    /// Bytes of entries that became durable in write-ahead logs.
    public var loggedBytes = 0
    /// The writes that a write-ahead log had no space for.
    public var refusedWrites = 0
    /// How long each sync round, and each frame of a write-ahead log, took on the disk.
    public var syncTimes = LatencyHistogram()
}
