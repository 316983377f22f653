import Authorization
import Bytes
import KafkaProtocol
import LogStorage
import MartletCollections
import Metadata
import Partitions
import Replication
import Runtime

/// One fetch request from its arrival to its response.
///
/// States: *reading*, until all partitions are read, which may take other shards or the disk; *parked*, while there are
/// fewer bytes than the client requested and its waiting time has not passed; *completed*. A parked fetch reads again
/// when enough bytes have arrived or the waiting time is over. After the waiting time it responds with whatever it
/// finds. It also begins as parked if the tick has no time left for it.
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
    /// The reads, while `outstanding` of them wait for other shards or the disk.
    private var unfinished: [PartitionRead] = []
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

    var isOfFollower: Bool { request.options.replicaID >= 0 }

    func start() {
        if isOfFollower || manager.queue.hasTime {
            read()
        } else {
            state = .parked
            wake()
        }
        guard state != .completed else { return }
        session.beginBusy()
        session.busy.cancel = { [self] in end() }
        // A follower that has something to say does not want to wait for records.
        if isOfFollower { session.busy.hurry = { [self] in timeIsUp() } }
    }

    // MARK: Reading

    /// A read that cannot be done at once.
    private enum LaterRead {
        /// - Parameter bytesBefore: what the partitions in front of it have.
        case disk(PendingRead, bytesBefore: Int)
        case shard(ShardIndex, topicID: UUID, budget: Int)
    }

    private func read() {
        if state == .parked { session.usage.run() }
        state = .reading
        context.arrivedBytes = 0
        var reads = exchange(&manager.spareReads, with: [])
        if request.isFull {
            for interest in context.partitions.all { reads.append(PartitionRead(interest)) }
        } else {
            context.takeDirty(into: &reads)
        }
        readOn(&reads, from: 0, bytes: 0)
    }

    /// Stops at a partition that needs the disk, and goes on when that is read. So a consumer that catches up on many partitions reads no
    /// more than its response has space for, and the syncs of producers wait behind one read of it.
    ///
    /// - Parameter bytes: what the partitions before `first` have.
    private func readOn(_ reads: inout [PartitionRead], from first: Int, bytes bytesBefore: Int) {
        var later: [(place: Int, read: LaterRead)] = []
        var (place, bytes) = (first, bytesBefore)
        while place < reads.count {
            let read = begin(&reads[place], bytesBefore: bytes)
            bytes += reads[place].fetched.byteCount
            place += 1
            guard let read else { continue }
            later.append((place - 1, read))
            if case .disk = read { break }
        }
        manager.queue.noteRead(by: self, partitions: place - first, bytes: bytes - bytesBefore)
        outstanding += later.count
        guard outstanding > 0 else { return finishReading(&reads) }
        swap(&unfinished, &reads)
        for (place, read) in later { finish(read, at: place) }
    }

    /// Reads a partition if its records are on this shard and in memory.
    private func begin(_ read: inout PartitionRead, bytesBefore: Int) -> LaterRead? {
        let budget = max(request.limits.maximumBytes - bytesBefore, 0)
        let wanted = read.interest.target.wanted
        if session.identity.isRestricted, !mayRead(read.interest.target.key) {
            read.fetched = FetchedPartition(index: wanted.index, unread: .topicAuthorizationFailed)
            return nil
        }
        let (destination, topicID) = manager.locate(read.interest.target.key, &session.recentTopics)
        switch destination {
        case .broker, .nobody(.notLeaderOrFollower): read.fetched.header.errorCode = .notLeaderOrFollower
        case .nobody(let error): read.fetched = FetchedPartition(index: wanted.index, unread: error)
        case .here(let hosted):
            read.source = .here(hosted)
            // The partition is read even if the byte budget is used up: the response needs its offsets and errors.
            let reader = hosted.reader(wanted, request.options, budget: budget, atLeastOneBatch: bytesBefore == 0)
            guard let pending = reader.read(into: &read.fetched, rack: request.rack) else { return nil }
            return .disk(pending, bytesBefore: bytesBefore)
        case .shard(let owner):
            read.source = .shard(owner, PartitionKey(topicID: topicID, partition: wanted.index))
            return .shard(owner, topicID: topicID, budget: budget)
        }
        return nil
    }

    private func finish(_ read: LaterRead, at place: Int) {
        switch read {
        case .disk(let pending, let bytesBefore):
            pending.finish { [self] fetched in
                guard receive(fetched, at: place) else { return }
                var reads = exchange(&unfinished, with: [])
                readOn(&reads, from: place + 1, bytes: bytesBefore + fetched.byteCount)
            }
        case .shard(let owner, let topicID, let budget):
            let (wanted, options, rack) = (unfinished[place].interest.target.wanted, request.options, request.rack)
            manager.host.call(
                owner, topicID, wanted.index, mustLead: false,
                { served, reply in
                    switch served {
                    case .success(let hosted):
                        hosted.reader(wanted, options, budget: budget, atLeastOneBatch: true).read(
                            rack: rack, then: reply)
                    case .failure(let refused): reply(FetchedPartition(index: wanted.index, error: refused.error))
                    }
                },
                then: { [self] fetched in
                    guard receive(fetched, at: place), outstanding == 0 else { return }
                    var reads = exchange(&unfinished, with: [])
                    finishReading(&reads)
                })
        }
    }

    private func mayRead(_ key: FetchKey) -> Bool {
        let access = session.identity.access
        if isOfFollower { return access.mayReplicate() }
        if let entry = entry(of: key) { return access.mayRead(entry) }
        return key.isByID || access.may(.read, .topic(key.name.text), in: .fetch)
    }

    /// False if the fetch has ended meanwhile.
    private func receive(_ fetched: FetchedPartition, at place: Int) -> Bool {
        guard state == .reading else { return false }
        unfinished[place].fetched = fetched
        outstanding -= 1
        return true
    }

    private func finishReading(_ reads: inout [PartitionRead]) {
        let bytes = trim(&reads)
        let limits = request.limits
        let mustRespond = isTimeUp || limits.maximumWait <= .zero || reads.isEmpty && request.isFull
        if session.isClosed {
            end()
        } else if mustRespond || bytes >= limits.minimumBytes
            || reads.indices.contains(where: { reads[$0].mustSpeakNow })
        {
            respond(&reads, bytes: bytes)
            end()
            session.finishBusy()
        } else {
            park(&reads, missing: limits.minimumBytes - bytes)
        }
        guard reads.capacity <= 2 * FetchInterests.reusable else { return }
        reads.clear()
        swap(&manager.spareReads, &reads)
    }

    /// Several shards read at the same time, so together they may have read too much. Leaves out the records that do
    /// not fit, but keeps those of one partition in any case.
    ///
    /// - Returns: the number of bytes of the remaining records.
    private func trim(_ reads: inout [PartitionRead]) -> Int {
        var total = 0
        for place in reads.indices {
            let bytes = reads[place].fetched.byteCount
            if bytes > 0, total > 0, total + bytes > request.limits.maximumBytes {
                reads[place].fetched.leaveOut()
            } else {
                total += bytes
            }
        }
        return total
    }

    // MARK: Waiting

    private func park(_ reads: inout [PartitionRead], missing: Int) {
        state = .parked
        session.usage.rest()
        wantedBytes = missing
        context.parked = self
        var hasMissedSomething = false
        for place in reads.indices {
            let isUpToDate = follow(&reads[place])
            if !isUpToDate { hasMissedSomething = true }
            if !isUpToDate || reads[place].hasChanges || reads[place].fetched.wasLeftOut {
                context.markDirty(reads[place].interest)
            }
        }
        if deadline == nil {
            deadline = manager.loop.schedule(after: request.limits.maximumWait) { [self] in timeIsUp() }
        }
        if hasMissedSomething { wake() } else { arrived(bytes: context.arrivedBytes) }
    }

    /// Subscribes to what changes in the partition after this read. Returns false if it has changed already or is
    /// closed.
    private func follow(_ read: inout PartitionRead) -> Bool {
        switch read.source {
        case .here(let hosted):
            let feed = PartitionReader.feed(of: hosted.replica, request.options)
            read.interest.subscribe(to: feed)
            return !hosted.replica.isClosed && feed.end == read.fetched.readableEnd
        case .shard(let owner, let key):
            guard read.fetched.header.errorCode == .none, !read.interest.isWithdrawn else { return true }
            let seen = PartitionMarks(end: read.fetched.readableEnd, logStartOffset: read.fetched.header.logStartOffset)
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

    private func respond(_ reads: inout [PartitionRead], bytes: Int) {
        var head = FetchResponseBuilder.Head(reply: request.reply, sessionID: request.sessionID)
        if session.usage.meter != nil, !isOfFollower {
            head.throttleMs = session.pause(session.usage.countFetch(bytes: bytes, session.quotas), after: .fetch)
        }
        var included = 0
        if head.throttleMs == 0 {
            // Partitions whose records did not fit come first in the next response, in the order in which they were read.
            for place in reads.indices where reads[place].fetched.wasLeftOut {
                context.markDirty(reads[place].interest)
            }
            included = request.isFull ? reads.count : reads.moveChangesToFront()
            for place in reads.indices where context.isSession { remember(&reads[place]) }
        } else if request.isFull {
            // A client that is over its quota gets no partitions. No session is opened, and it requests one again.
            head.sessionID = 0
            manager.sessions.remove(context.id)
        } else {
            for place in reads.indices { context.markDirty(reads[place].interest) }
        }
        if request.options.version >= 16 { head.nodeEndpoints = nameLeaders(in: &reads, first: included) }
        head.topicCount = reads.groupByTopic(first: included)
        head.partitionCount = included
        FetchResponseBuilder.write(head, &reads, to: session)
        count(&reads, first: included)
    }

    /// Adds the leaders of partitions that another broker leads. Returns where these brokers are reached.
    private func nameLeaders(in reads: inout [PartitionRead], first count: Int) -> [NodeEndpoint] {
        guard (0..<count).contains(where: { reads[$0].fetched.header.errorCode != .none }) else { return [] }
        var hints = session.leaderHints
        for place in 0..<count {
            let header = reads[place].fetched.header
            reads[place].fetched.header.currentLeader = hints.leader(
                of: header.index, entry(of: reads[place].interest.target.key), because: header.errorCode)
        }
        return hints.endpoints
    }

    private func entry(of key: FetchKey) -> TopicEntry? {
        let topics = manager.host.topics
        return key.isByID ? topics[key.topicID] : topics[key.name.text]
    }

    /// Records in the session the offsets sent to the client, and whether the next response has to include the partition.
    private func remember(_ read: inout PartitionRead) {
        let interest = read.interest
        interest.sentHighWatermark = read.fetched.header.errorCode == .none ? read.fetched.header.highWatermark : -1
        interest.sentLogStartOffset = read.fetched.header.logStartOffset
        if !follow(&read) || read.mustSpeakNow || read.fetched.byteCount > 0 { context.markDirty(interest) }
    }

    private func count(_ reads: inout [PartitionRead], first count: Int) {
        let requests = session.requests
        requests.count(.none, in: .fetch)
        for place in 0..<count {
            let error = reads[place].fetched.header.errorCode
            requests.count(error, in: .fetch)
            guard let topic = metrics(of: &reads[place]) else { continue }
            let bytes = isOfFollower ? 0 : reads[place].fetched.byteCount
            topic.fetched(bytes: bytes, error)
            if error == .none, !isOfFollower { session.usage.activity.read(topic, bytes: bytes) }
        }
        requests.completed(.fetch, session.usage.times)
    }

    private func metrics(of read: inout PartitionRead) -> TopicMetrics? {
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
    }
}
