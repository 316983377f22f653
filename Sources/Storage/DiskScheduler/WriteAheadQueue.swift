import MartletBugInjection
import MartletBytes
import MartletCollections
import MartletFiles
import MartletLogStorage
import MartletMetrics
import MartletRuntime
import MartletWriteAheadLog

/// What one shard has in the write-ahead log of one directory: the entries of this tick, the requests under way, and
/// the logs whose writes are not released.
final class WriteAheadQueue {
    /// So that a request fits into the smallest file.
    private static var releasesInRequest: Int { Threshold.writeAheadReleases.isSmall ? 1 : 256 }
    private static let releaseRetryInterval = Interval.milliseconds(20)

    private struct Request {
        var writes: [(client: any DiskClient, offsets: Range<Int64>)] = []
        var releases: [(client: any DiskClient, endOffset: Int64)] = []
        var byteCount = 0
        var start = MonotonicTime.distantFuture
    }

    private unowned let scheduler: DiskScheduler
    private let thread: WriteAheadThread

    /// Made at the first request: a shard that has logged nothing takes no part in checkpoints.
    private lazy var events: Mailbox<WriteAheadEvent> = {
        let events = scheduler.shard.makeMailbox(of: WriteAheadEvent.self) { [unowned self] in receive($0) }
        thread.mailbox.post(.attach(events))
        return events
    }()
    private var next = Request()
    private var entries: [Buffer] = []
    private var inFlight = Deque<Request>()
    private var bytesInFlight = 0
    private var releasable: [any DiskClient] = []
    /// The clients whose logs have logged writes.
    private var clients: [TopicIDPartition: any DiskClient] = [:]
    private var hasFailed = false
    private var recentLogs = RecentLogs()
    private var background = BackgroundSyncs()

    init(_ thread: WriteAheadThread, scheduler: DiskScheduler) {
        self.thread = thread
        self.scheduler = scheduler
    }

    var isIdle: Bool { entries.isEmpty && inFlight.isEmpty }
    /// When the oldest request was sent that has no outcome yet.
    var oldestRequest: MonotonicTime? { inFlight.first?.start }

    func hasWrites(of id: TopicIDPartition) -> Bool { clients[id] != nil }

    func fail(_ error: FileError) {
        hasFailed = true
        thread.mailbox.post(.failed(error))
    }

    // MARK: Writes

    /// Has the route of the client's next write chosen, once. If it uses the write-ahead log, the client counts as one
    /// with logged writes from now on, and `add` must follow.
    ///
    /// - Parameter log: the client's. Passing it saves a call and a retain for each write.
    func assignRoute(to client: any DiskClient, log: Log, hasBufferSpace: Bool, now: MonotonicTime) -> WriteRoute {
        let write = log.nextWrite
        if case .loggable = write.kind { recentLogs.recordWrite(to: ObjectIdentifier(log), now: now) }
        let conditions = WriteRoute.Conditions(
            hasBufferSpace: hasBufferSpace, areManyLogsWritten: recentLogs.areMany(now: now),
            bytesInFlight: bytesInFlight, hasDirectoryFailed: hasFailed)
        let route = WriteRoute.choose(for: write, under: conditions)
        if route.usesWriteAheadLog, !write.followsLoggedWrite { clients[client.key] = client }
        return route
    }

    /// Adds the next write of each client to this tick's entries. Returns the bytes of those entries.
    @discardableResult
    func add(_ admitted: some Collection<any DiskClient>) -> Buffer {
        let size = admitted.reduce(0) { $0 + WriteAheadEntry.writeHeaderSize + Int($1.log.nextWriteBytes) }
        var writer = ByteWriter(capacity: size)
        for client in admitted {
            let log = client.log
            background.willLog(client, log: log)
            let offsets = log.encodeNextWrite(as: client.key, into: &writer)
            next.writes.append((client, offsets))
        }
        next.byteCount += size
        let buffer = writer.finish()
        entries.append(buffer)
        return buffer
    }

    /// Sends the writes that were added.
    func submit() {
        guard !entries.isEmpty else { return }
        send(next, entries: entries)
        next = Request()
        entries = []
        next.writes.reserveCapacity(inFlight.last?.writes.count ?? 0)
    }

    private func send(_ request: consuming Request, entries: [Buffer]) {
        request.start = scheduler.shard.now
        bytesInFlight += request.byteCount
        let message = WriteAheadRequest(
            entries: entries, byteCount: request.byteCount, hasWrites: !request.writes.isEmpty, reply: events)
        inFlight.append(request)
        scheduler.shard.post(.append(message), to: thread.mailbox)
    }

    // MARK: Releases

    /// Releases at the end of the tick what can be released, after the client's log was synced or retired.
    func releaseSoon(_ client: any DiskClient) {
        guard client.log.hasLoggedWrites else { return }
        releasable.append(client)
        scheduler.shard.requestEndOfTick()
    }

    /// Sends the releases that have become possible. It follows `submit`: a release covers only earlier entries.
    func submitReleases() {
        precondition(entries.isEmpty, "writes are sent before their releases")
        while !releasable.isEmpty {
            var request = Request()
            var writer = ByteWriter()
            while request.releases.count < WriteAheadQueue.releasesInRequest, let client = releasable.popLast() {
                guard let offset = client.log.beginRelease() else { continue }
                WriteAheadEntry.writeRelease(client.key, endOffset: offset, into: &writer)
                request.releases.append((client, offset))
            }
            request.byteCount = writer.count
            if !request.releases.isEmpty { send(request, entries: [writer.finish()]) }
        }
    }

    /// The clients whose segments should be synced now. Also tells the thread when this shard's part of a checkpoint is
    /// done.
    func takeBackgroundGroup() -> [any DiskClient] {
        let group = background.takeGroup(onPause: { scheduleEndOfPause() })
        if background.isCheckpointDone {
            background.endCheckpoint()
            thread.mailbox.post(.checkpointed)
        }
        return group
    }

    private func scheduleEndOfPause() {
        scheduler.shard.schedule(after: BackgroundSyncs.interval) { [weak self] in
            self?.background.isPaused = false
        }
    }

    // MARK: Outcomes

    private func receive(_ event: WriteAheadEvent) {
        switch event {
        case .stored(let duration): stored(takeRequest(), in: duration)
        case .refused: refused(takeRequest())
        case .failed(let error): failed(takeRequest(), with: error)
        case .checkpoint: background.beginCheckpoint(of: clients.values)
        case .hurry: background.hurry()
        }
    }

    private func takeRequest() -> Request {
        guard let request = inFlight.popFirst() else { preconditionFailure("an outcome belongs to a request") }
        bytesInFlight -= request.byteCount
        return request
    }

    private func stored(_ request: Request, in duration: Interval) {
        if !request.writes.isEmpty {
            scheduler.statistics.syncTimes.record(nanoseconds: duration.nanoseconds)
            scheduler.statistics.loggedBytes += request.byteCount
        }
        for (client, offsets) in request.writes {
            let log = client.log
            log.writeConfirmed(offsets)
            if !log.isRetired { client.diskSynced() }
        }
        for (client, offset) in request.releases {
            client.log.endRelease(upTo: offset, isDurable: true)
            if !client.log.hasLoggedWrites { clients[client.key] = nil }
            // The log may have been synced further, or retired, meanwhile.
            releaseSoon(client)
        }
    }

    private func failed(_ request: Request, with error: FileError) {
        for (client, offset) in request.releases { client.log.endRelease(upTo: offset, isDurable: false) }
        for (client, _) in request.writes { scheduler.fail(client, with: error) }
        for (client, _) in request.releases { scheduler.fail(client, with: error) }
    }

    /// The write-ahead log had no space. Writes are synced in their segments instead; releases have to try again.
    private func refused(_ request: Request) {
        scheduler.statistics.refusedWrites += request.writes.count
        for (client, offsets) in request.writes {
            client.log.writeRefused(offsets)
            if !client.log.isRetired { scheduler.requestSync(client) }
        }
        guard !request.releases.isEmpty else { return }
        for (client, offset) in request.releases { client.log.endRelease(upTo: offset, isDurable: false) }
        scheduler.shard.schedule(after: WriteAheadQueue.releaseRetryInterval) { [weak self] in
            for (client, _) in request.releases { self?.releaseSoon(client) }
        }
    }
}
