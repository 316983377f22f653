import Authorization
import Bytes
import KafkaProtocol
import LogStorage
import Metadata
import Partitions
import Replication
import Runtime

/// One fetch request from its arrival to its response.
///
/// States: *reading*, until all partitions are read, which may take other shards or the disk; *parked*, while there are
/// fewer bytes than the client requested and its waiting time has not passed; *completed*. A parked fetch reads again
/// when enough bytes have arrived or the waiting time is over. After the waiting time it responds with whatever it
/// finds.
final class FetchOperation: ParkedFetch {
    enum State { case reading, parked, completed }

    private let manager: FetchManager
    private let session: ClientSession
    private let request: FetchRequest
    private let context: FetchContext
    private(set) var state = State.reading {
        didSet {
            if oldValue == .parked { manager.parkedFetches -= 1 }
            if state == .parked { manager.parkedFetches += 1 }
        }
    }
    private var reads: [PartitionRead] = []
    private var outstanding = 0
    private var deadline: DeadlineToken?
    private var isTimeUp = false
    private var wantedBytes = 0
    private var isWoken = false

    init(_ manager: FetchManager, _ session: ClientSession, _ request: FetchRequest, _ context: FetchContext) {
        self.manager = manager
        self.session = session
        self.request = request
        self.context = context
    }

    func start() {
        session.beginBusy()
        session.busy.cancel = { [self] in end() }
        // A follower that has something to say does not want to wait for records.
        if request.options.replicaID >= 0 { session.busy.hurry = { [weak self] in self?.timeIsUp() } }
        read()
    }

    // MARK: Reading

    private func read() {
        if state == .parked { session.usage.run() }
        state = .reading
        context.arrivedBytes = 0
        reads = (request.isFull ? context.partitions.all : context.takeDirty()).map { PartitionRead($0) }
        var budget = request.limits.maximumBytes
        var hasRecords = false
        outstanding = 1
        for read in reads {
            begin(read, budget: budget, atLeastOneBatch: !hasRecords)
            let bytes = read.fetched.byteCount
            budget = max(budget - bytes, 0)
            if bytes > 0 { hasRecords = true }
        }
        outstanding -= 1
        if outstanding == 0 { finishReading() }
    }

    /// Reads a partition at once if its records are on this shard and in memory. Otherwise `end` is called later.
    private func begin(_ read: PartitionRead, budget: Int, atLeastOneBatch: Bool) {
        let (wanted, options, rack) = (read.interest.target.wanted, request.options, request.rack)
        if session.identity.isRestricted, options.replicaID < 0, !mayRead(read.interest.target.key) {
            read.fetched = FetchedPartition(index: wanted.index, unread: .topicAuthorizationFailed)
            return
        }
        let (destination, topicID) = manager.locate(read.interest.target.key, &session.recentTopics)
        switch destination {
        case .broker, .nobody(.notLeaderOrFollower):
            read.fetched = FetchedPartition(index: wanted.index, error: .notLeaderOrFollower)
        case .nobody(let error): read.fetched = FetchedPartition(index: wanted.index, unread: error)
        case .here(let hosted):
            read.source = .here(hosted)
            // The partition is read even if the byte budget is used up: the response needs its offsets and errors.
            var reader = hosted.reader(wanted, options, budget: budget, atLeastOneBatch: atLeastOneBatch)
            if let rack, let redirected = reader.redirected(to: rack) {
                read.fetched = redirected
            } else if let fetched = reader.read() {
                read.fetched = fetched
            } else {
                outstanding += 1
                reader.readFromDisk { [self] in end(read, $0) }
            }
        case .shard(let owner):
            read.source = .shard(owner, PartitionKey(topicID: topicID, partition: wanted.index))
            outstanding += 1
            manager.host.call(
                owner, topicID, wanted.index, mustLead: false,
                { served, reply in
                    switch served {
                    case .success(let hosted):
                        var reader = hosted.reader(wanted, options, budget: budget, atLeastOneBatch: true)
                        if let rack, let redirected = reader.redirected(to: rack) { return reply(redirected) }
                        if let fetched = reader.read() { return reply(fetched) }
                        reader.readFromDisk(then: reply)
                    case .failure(let refused): reply(FetchedPartition(index: wanted.index, error: refused.error))
                    }
                }, then: { [self] in end(read, $0) })
        }
    }

    private func mayRead(_ key: FetchKey) -> Bool {
        let access = session.identity.access
        if let entry = entry(of: key) { return access.mayRead(entry) }
        return key.isByID || access.may(.read, .topic(key.name.text), in: .fetch)
    }

    private func end(_ read: PartitionRead, _ fetched: FetchedPartition) {
        guard state == .reading else { return }
        read.fetched = fetched
        outstanding -= 1
        if outstanding == 0 { finishReading() }
    }

    private func finishReading() {
        guard !session.isClosed else { return end() }
        let bytes = trim()
        let limits = request.limits
        let mustRespond = isTimeUp || limits.maximumWait <= .zero || reads.isEmpty && request.isFull
        if mustRespond || bytes >= limits.minimumBytes || reads.contains(where: \.mustSpeakNow) {
            respond(bytes: bytes)
        } else {
            park(missing: limits.minimumBytes - bytes)
        }
    }

    /// Several shards read at the same time, so together they may have read too much. Leaves out the records that do
    /// not fit, but keeps those of one partition in any case.
    ///
    /// - Returns: the number of bytes of the remaining records.
    private func trim() -> Int {
        var total = 0
        for read in reads {
            let bytes = read.fetched.byteCount
            if bytes > 0, total > 0, total + bytes > request.limits.maximumBytes {
                read.fetched.leaveOut()
            } else {
                total += bytes
            }
        }
        return total
    }

    // MARK: Waiting

    private func park(missing: Int) {
        state = .parked
        session.usage.rest()
        wantedBytes = missing
        context.parked = self
        var hasMissedSomething = false
        for read in reads {
            let isUpToDate = follow(read)
            if !isUpToDate { hasMissedSomething = true }
            if !isUpToDate || read.hasChanges || read.fetched.wasLeftOut { context.markDirty(read.interest) }
        }
        reads.removeAll()
        if deadline == nil {
            deadline = manager.loop.schedule(after: request.limits.maximumWait) { [weak self] in self?.timeIsUp() }
        }
        if hasMissedSomething { wake() } else { arrived(bytes: context.arrivedBytes) }
    }

    /// Subscribes to what changes in the partition after this read. Returns false if it has changed already or is
    /// closed.
    private func follow(_ read: PartitionRead) -> Bool {
        let header = read.fetched.header
        switch read.source {
        case .here(let hosted):
            let feed = PartitionReader.feed(of: hosted.replica, request.options)
            read.interest.subscribe(to: feed)
            return !hosted.replica.isClosed && feed.end == read.fetched.readableEnd
        case .shard(let owner, let key):
            guard header.errorCode == .none, !read.interest.isWithdrawn else { return true }
            let seen = PartitionMarks(end: read.fetched.readableEnd, logStartOffset: header.logStartOffset)
            let relay = RelayKey(partition: key, options: request.options)
            read.interest.subscribe(to: manager.relays.publisher(of: relay, on: owner, seen: seen))
            return true
        case .elsewhere: return true
        }
    }

    func arrived(bytes: Int) {
        guard state == .parked else { return }
        wantedBytes = wantedBytes > bytes ? wantedBytes - bytes : 0
        if wantedBytes == 0 { wake() }
    }

    private func wake() {
        guard !isWoken else { return }
        isWoken = true
        manager.wake(self)
    }

    func readAgain() {
        isWoken = false
        if state == .parked { read() }
    }

    private func timeIsUp() {
        if let deadline { manager.loop.cancel(deadline) }
        deadline = nil
        isTimeUp = true
        if state == .parked { read() }
    }

    // MARK: The end

    private func respond(bytes: Int) {
        if session.usage.meter != nil, request.options.replicaID < 0 {
            let throttle = session.usage.countFetch(bytes: bytes, session.quotas)
            let throttleMs = session.pause(throttle, after: .fetch)
            if throttleMs > 0 { return respondThrottled(throttleMs) }
        }
        let included = request.isFull ? reads : reads.filter(\.hasChanges)
        let endpoints = request.options.version >= 16 ? nameLeaders(included) : []
        FetchResponseBuilder(
            reply: request.reply, sessionID: request.sessionID, nodeEndpoints: endpoints, reads: included
        )
        .write(to: session)
        count(included)
        if context.isSession { remember() }
        end()
        session.finishBusy()
    }

    /// Adds the leaders of partitions that another broker leads. Returns where these brokers are reached.
    private func nameLeaders(_ reads: [PartitionRead]) -> [NodeEndpoint] {
        guard reads.contains(where: { $0.fetched.header.errorCode != .none }) else { return [] }
        var hints = session.leaderHints
        for read in reads {
            let header = read.fetched.header
            read.fetched.header.currentLeader = hints.leader(
                of: header.index, entry(of: read.interest.target.key), because: header.errorCode)
        }
        return hints.endpoints
    }

    private func entry(of key: FetchKey) -> TopicEntry? {
        let topics = manager.host.topics
        return key.isByID ? topics[key.topicID] : topics[key.name.text]
    }

    /// Records in the session the offsets sent to the client, and which partitions the next response has to include.
    private func remember() {
        // Partitions whose records did not fit come first in the next response.
        for read in reads where read.fetched.wasLeftOut { context.markDirty(read.interest) }
        for read in reads {
            let header = read.fetched.header
            read.interest.sentHighWatermark = header.errorCode == .none ? header.highWatermark : -1
            read.interest.sentLogStartOffset = header.logStartOffset
            let isUpToDate = follow(read)
            if !isUpToDate || read.mustSpeakNow || read.fetched.byteCount > 0 {
                context.markDirty(read.interest)
            }
        }
    }

    /// Responds to a client that is over its quota: without partitions, all of which remain for the next response. If
    /// the request was to open a session, none is opened, and the client requests one again.
    private func respondThrottled(_ throttleMs: Int32) {
        let sessionID = request.isFull ? 0 : request.sessionID
        FetchResponseBuilder(reply: request.reply, sessionID: sessionID, throttleMs: throttleMs, reads: []).write(
            to: session)
        count([])
        for read in reads where !request.isFull { context.markDirty(read.interest) }
        if request.isFull { manager.sessions.remove(context.id) }
        end()
        session.finishBusy()
    }

    private func count(_ reads: [PartitionRead]) {
        let requests = session.requests
        requests.count(.none, in: .fetch)
        for read in reads {
            let error = read.fetched.header.errorCode
            requests.count(error, in: .fetch)
            metrics(of: read)?.fetched(bytes: read.fetched.byteCount, error)
        }
        requests.completed(.fetch, session.usage.times)
    }

    private func metrics(of read: PartitionRead) -> TopicMetrics? {
        if case .here(let hosted) = read.source { return hosted.metrics }
        return entry(of: read.interest.target.key)?.metrics
    }

    private func end() {
        guard state != .completed else { return }
        state = .completed
        if let deadline { manager.loop.cancel(deadline) }
        deadline = nil
        if context.parked === self { context.parked = nil }
        if !context.isSession {
            context.close()
            manager.spareContext = context
        }
        reads.removeAll()
    }
}
