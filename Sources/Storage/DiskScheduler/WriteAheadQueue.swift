import BugInjection
import Bytes
import Files
import LogStorage
import MartletCollections
import MartletMetrics
import Runtime
import WriteAheadLog

/// What one shard has in the write-ahead log of one directory: the entries of this tick, the requests under way, and the logs whose
/// writes are not released.
final class WriteAheadQueue {
    /// Producers that wait for no acknowledgement could fill the memory with requests.
    private static var mostBytesInFlight: Int { Threshold.writeAheadBytesInFlight.isSmall ? 1_024 : 16 << 20 }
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
    /// Each of them keeps a file open.
    private let mostLogs: Int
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
    private var clients: [PartitionKey: any DiskClient] = [:]
    private var hasFailed = false
    private var bypass = BypassPolicy()
    private var background = BackgroundSyncs()

    init(_ thread: WriteAheadThread, mostLogs: Int, _ scheduler: DiskScheduler) {
        self.thread = thread
        self.mostLogs = mostLogs
        self.scheduler = scheduler
    }

    var isIdle: Bool { entries.isEmpty && inFlight.isEmpty }
    /// When the oldest request was sent that has no outcome yet.
    var oldestRequest: MonotonicTime? { inFlight.first?.start }

    func hasWrites(of id: PartitionKey) -> Bool { clients[id] != nil }

    func fail(_ error: FileError) {
        hasFailed = true
        thread.mailbox.post(.failed(error))
    }

    // MARK: Writes

    /// Whether the client's next write should be logged. If so, the client counts as one with logged writes from now on.
    func admit(_ client: any DiskClient, _ log: Log) -> Bool {
        guard log.canLogNextWrite, !bypass.isSyncedDirectly(log, now: scheduler.shard.now), !hasFailed,
            bytesInFlight < WriteAheadQueue.mostBytesInFlight
        else { return false }
        if log.hasLoggedWrites { return true }
        guard clients.count < mostLogs else { return false }
        clients[client.key] = client
        return true
    }

    /// Adds the next write of each client to this tick's entries. Returns the bytes of those entries.
    func add(_ admitted: some Collection<any DiskClient>) -> Buffer {
        let size = admitted.reduce(0) { $0 + WriteAheadEntry.writeHeaderSize + Int($1.log.nextWriteBytes) }
        var writer = ByteWriter(capacity: size)
        for client in admitted {
            let log = client.log
            background.willLog(client, log)
            next.writes.append((client, log.encodeNextWrite(as: client.key, into: &writer)))
        }
        next.byteCount += size
        let buffer = writer.finish()
        entries.append(buffer)
        return buffer
    }

    /// Sends the writes that were added.
    func submit() {
        guard !entries.isEmpty else { return }
        send(next, entries)
        next = Request()
        entries = []
        next.writes.reserveCapacity(inFlight.last?.writes.count ?? 0)
    }

    private func send(_ request: consuming Request, _ entries: [Buffer]) {
        request.start = scheduler.shard.now
        bytesInFlight += request.byteCount
        let message = WriteAheadRequest(
            entries: entries, byteCount: request.byteCount, hasWrites: !request.writes.isEmpty, reply: events)
        inFlight.append(request)
        thread.mailbox.post(.append(message))
    }

    // MARK: Releases

    /// The client's log was synced or retired.
    func releaseSoon(_ client: any DiskClient) {
        guard client.log.hasLoggedWrites else { return }
        releasable.append(client)
        scheduler.shard.requestTick()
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
            if !request.releases.isEmpty { send(request, [writer.finish()]) }
        }
    }

    /// The clients whose segments should be synced now. Also tells the thread when this shard's part of a checkpoint is done.
    func takeBackgroundGroup() -> [any DiskClient] {
        let group = background.takeGroup {
            scheduler.shard.schedule(after: BackgroundSyncs.interval) { [weak self] in self?.background.isPaused = false
            }
        }
        if background.endCheckpointIfDone() { thread.mailbox.post(.checkpointed) }
        return group
    }

    // MARK: Outcomes

    private func receive(_ event: WriteAheadEvent) {
        switch event {
        case .stored(let duration): stored(takeRequest(), in: duration)
        case .refused: refused(takeRequest())
        case .failed(let error):
            let request = takeRequest()
            for (client, offset) in request.releases { client.log.endRelease(upTo: offset, isDurable: false) }
            for client in request.writes.map(\.client) + request.releases.map(\.client) {
                scheduler.fail(client, error)
            }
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
