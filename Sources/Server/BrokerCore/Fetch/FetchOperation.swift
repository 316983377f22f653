import MartletAuthorization
import MartletBytes
import MartletCollections
import MartletKafkaProtocol
import MartletLogStorage
import MartletMetadata
import MartletPartitions
import MartletReplication
import MartletRuntime

/// One fetch request from its arrival to its response.
///
/// A fetch reads its partitions. If they have fewer bytes than the client requested, it discards what it has read, and
/// parks. It reads again when enough bytes have arrived or its waiting time is over. After the waiting time it responds
/// with whatever it finds. When memory runs short its response is smaller, and without any it waits for its turn. `FetchPace`
/// limits the records that it copies. A fetch stores nothing: after a crash, the client sends it again.
final class FetchOperation: ParkedFetch {
    enum State {
        /// Not all partitions are read yet. Some may wait for other shards or for the disk.
        case reading
        /// The fetch waits for records, or in the `FetchQueue` for a tick that has time for it.
        case parked
        /// The fetch has found records, but there is no memory for its response. It reads again when there is.
        case waitingForMemory
        /// The response is written, or the connection has closed.
        case completed
    }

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
    /// The partitions that the response may include, in the order in which they are read. It has no memory while the fetch waits.
    private var reads: [PartitionRead] = []
    /// The number of replies that other shards and the disk still owe.
    private var outstanding = 0
    private var deadline: DeadlineToken?
    private var isTimeUp = false
    /// How many more bytes have to arrive before the parked fetch reads again.
    private var missingBytes = 0
    /// Whether the fetch is in the `FetchQueue`.
    private var isWoken = false
    /// The most bytes of records that the client and the memory budget allow at this read.
    private var maximumBytes = 0
    /// The response is full once so many bytes of its records have to be copied.
    private let copyLimit: Int
    /// Those bytes so far: of this shard's partitions while it reads, and of the whole response after `trim`.
    private var copiedBytes = 0
    /// Whether the present read is the fetch's turn in the `WideFetchQueue`. It then takes no time from the `FetchQueue`.
    private var hasWideTurn = false
    /// Whether the fetch has waited for memory, and has got it.
    private var hasMemory = false

    init(_ request: FetchRequest, context: FetchContext, session: ClientSession, manager: FetchManager) {
        self.manager = manager
        self.session = session
        self.request = request
        self.context = context
        let isOfBroker = request.options.replicaID >= 0 || session.peerKind == .broker
        copyLimit = isOfBroker ? .max : session.fetchPace.copyLimit(minimumBytes: request.limits.minimumBytes)
    }

    var isOfFollower: Bool { request.options.replicaID >= 0 }

    /// Serves the request. Unless that ends at once, the connection serves no other request until the response.
    ///
    /// - Parameter hasWideTurn: whether the `WideFetchQueue` has admitted the request.
    func start(hasWideTurn: Bool) {
        self.hasWideTurn = hasWideTurn
        if isOfFollower || hasWideTurn || manager.queue.hasTime {
            read()
        } else {
            state = .parked
            wake()
        }
        guard state != .completed else { return }
        session.beginBusy()
        session.busy.cancel = { [self] in end() }
        // A follower's next request ends the wait: it has a new offset to report, for which producers may be waiting.
        if isOfFollower { session.busy.hurry = { [self] in timeIsUp() } }
    }

    // MARK: Reading

    private func read() {
        if state == .parked { session.usage.resumeTiming() }
        state = .reading
        context.arrivedBytes = 0
        context.copies.reset()
        maximumBytes = min(request.limits.maximumBytes, session.connection.outputAllowance)
        copiedBytes = 0
        swap(&reads, &manager.spare.reads)
        if request.isFull {
            reads.reserveCapacity(context.partitions.all.count)
            for interest in context.partitions.all { reads.append(PartitionRead(interest)) }
        } else {
            context.takeDirty(into: &reads)
        }
        readPartitions(from: 0, bytesBefore: 0)
    }

    /// Reads the partitions from index `first` on.
    ///
    /// It stops at a partition that needs the disk, and is called again when that is read. So a consumer that catches
    /// up on many partitions reads no more than its response has space for, and the syncs of producers wait behind only
    /// one of its reads.
    ///
    /// - Parameter bytesBefore: the bytes that were read from the partitions before `first`.
    private func readPartitions(from first: Int, bytesBefore: Int) {
        var elsewhere = ShardBatches<ShardReads.Partition>()
        var bytes = bytesBefore
        var readCount = 0
        for index in first..<reads.count {
            readCount += 1
            if let pending = readPartition(at: index, bytesBefore: bytes, elsewhere: &elsewhere) {
                readFromDisk(pending, at: index, bytesBefore: bytes)
                break
            }
            bytes += reads[index].fetched.byteCount
            copiedBytes += reads[index].fetched.copiedBytes
        }
        var countElsewhere = 0
        elsewhere.forEachBatch { owner, partitions in
            countElsewhere += partitions.count
            read(partitions, on: owner)
        }
        if hasWideTurn {
            manager.wideRequests.readBegan(for: session, partitionsElsewhere: countElsewhere)
        } else {
            manager.queue.countRead(by: self, partitions: readCount, bytes: bytes - bytesBefore)
        }
        if outstanding == 0 { finishReading() }
    }

    /// Reads a partition if its records are on this shard and in memory.
    ///
    /// - Parameter elsewhere: gets the partition if another shard owns it.
    /// - Returns: the read that the disk has to do, if any.
    private func readPartition(
        at index: Int, bytesBefore: Int, elsewhere: inout ShardBatches<ShardReads.Partition>
    ) -> PendingRead? {
        let interest = reads[index].interest
        let wanted = interest.target.wanted
        if session.identity.isRestricted, !mayRead(interest.target.key) {
            reads[index].fetched = FetchedPartition(index: wanted.index, unread: .topicAuthorizationFailed)
            return nil
        }
        if let idleOffsets = interest.idleOffsets {
            idleOffsets.fill(&reads[index].fetched.header)
            return nil
        }
        let budget = copiedBytes < copyLimit ? max(maximumBytes - bytesBefore, 0) : 0
        let (destination, topicID) = manager.locate(interest.target.key, using: &session.recentTopics)
        switch destination {
        case .broker, .nobody(.notLeaderOrFollower): reads[index].fetched.header.errorCode = .notLeaderOrFollower
        case .nobody(let error): reads[index].fetched = FetchedPartition(index: wanted.index, unread: error)
        case .here(let hosted):
            reads[index].source = .here(hosted)
            // The partition is read even if the byte budget is used up: the response needs its offsets and errors.
            // The first batch of a response may exceed the budget, or a large one would block its consumer (KIP-74).
            let reader = hosted.reader(
                wanted, request.options, budget: budget, atLeastOneBatch: bytesBefore == 0, copies: context.copies)
            return reader.read(into: &reads[index].fetched, rack: request.rack)
        case .shard(let owner):
            reads[index].source = .shard(owner, TopicIDPartition(topicID: topicID, partition: wanted.index))
            let partition = ShardReads.Partition(index: index, topicID: topicID, wanted: wanted, budget: budget)
            elsewhere.append(partition, for: owner)
        }
        return nil
    }

    private func readFromDisk(_ pending: PendingRead, at index: Int, bytesBefore: Int) {
        outstanding += 1
        pending.finish { [self] fetched in
            // The connection may have closed meanwhile.
            guard state == .reading else { return }
            outstanding -= 1
            reads[index].fetched = fetched
            copiedBytes += fetched.copiedBytes
            readPartitions(from: index + 1, bytesBefore: bytesBefore + fetched.byteCount)
        }
    }

    private func read(_ partitions: [ShardReads.Partition], on owner: ShardIndex) {
        outstanding += 1
        let wanted = ShardReads(
            partitions: partitions, options: request.options, rack: request.rack, copies: context.copies,
            copyLimit: copyLimit)
        manager.host.peers.call(owner) { host, reply in
            wanted.read(on: host, completion: reply)
        } completion: { [self] (results: [FetchedPartition]) in
            guard state == .reading else { return }
            outstanding -= 1
            for position in results.indices { reads[partitions[position].index].fetched = results[position] }
            if outstanding == 0 { finishReading() }
        }
    }

    private func mayRead(_ key: FetchKey) -> Bool {
        let access = session.identity.access
        if isOfFollower { return access.mayReplicate() }
        if let entry = entry(of: key) { return access.mayRead(entry) }
        // A client without the permission must not learn whether a name exists. An unknown ID has no name to check.
        return key.isByID || access.may(.read, on: .topic(key.name.text), in: .fetch)
    }

    /// Responds or parks, now that all partitions are read.
    private func finishReading() {
        if hasWideTurn { manager.wideRequests.readEnded(for: session) }
        hasWideTurn = false
        guard !session.isClosed else { return end() }
        // Others may have taken memory while other shards or the disk were read.
        maximumBytes = min(maximumBytes, session.connection.outputAllowance)
        let (bytes, isShortened) = trim()
        let missing = min(request.limits.minimumBytes, maximumBytes) - bytes
        if missing > 0, copiedBytes < copyLimit, mayWait { return park(missing: missing) }
        if bytes > MemoryBudget.smallOutputBytes {
            guard hasMemory || !session.connection.mustWaitForOutputMemory else { return waitForMemory() }
            session.connection.reserveOutputMemory(bytes: bytes)
        }
        if isShortened, copyLimit != .max { session.fetchPace.responseWasShortened() }
        respond(bytes: bytes)
        session.connection.releaseOutputMemory()
        end()
        recycleReads()
        session.finishBusy()
    }

    /// Whether a fetch that has found too few bytes may wait for more.
    private var mayWait: Bool {
        if isTimeUp || request.limits.maximumWait <= .zero { return false }
        // A full request without partitions has nothing to wait for. An incremental one waits for those of its session.
        if reads.isEmpty { return !request.isFull }
        // A read from the bucket ends with its block. To wait for more would delay each block by the whole waiting time.
        return !reads.indices.contains { reads[$0].needsResponseNow || reads[$0].hasRemoteRecords }
    }

    /// Leaves out the records that do not fit into the response, but keeps those of one partition in any case. Several
    /// shards read at the same time, so together they may have read too much.
    ///
    /// - Returns: the number of bytes of the remaining records, and whether any partition's records are left out.
    private func trim() -> (bytes: Int, isShortened: Bool) {
        var total = 0
        var isShortened = false
        copiedBytes = 0
        for index in reads.indices {
            let bytes = reads[index].fetched.byteCount
            if bytes > 0, total > 0, total + bytes > maximumBytes || copiedBytes >= copyLimit {
                reads[index].fetched.leaveOut()
            } else {
                total += bytes
                copiedBytes += reads[index].fetched.copiedBytes
            }
            if reads[index].fetched.wasLeftOut { isShortened = true }
        }
        return (total, isShortened)
    }

    // MARK: Waiting

    /// Discards what was read, and reads again when it is this connection's turn. The client's waiting time does not end
    /// this, since its next request would be the last in line again.
    private func waitForMemory() {
        state = .waitingForMemory
        session.usage.pauseTiming()
        for index in reads.indices { context.markDirty(reads[index].interest) }
        recycleReads()
        session.waitForMemoryOfRecords { [self] in
            guard state == .waitingForMemory else { return }
            hasMemory = true
            state = .parked
            wake()
        }
    }

    private func park(missing: Int) {
        state = .parked
        if hasMemory { session.connection.releaseOutputMemory() }
        hasMemory = false
        session.usage.pauseTiming()
        missingBytes = missing
        context.parked = self
        var hasMissedSomething = false
        for index in reads.indices {
            let isUpToDate = subscribe(after: &reads[index])
            if !isUpToDate { hasMissedSomething = true }
            // This read is discarded, so whatever the client has not been sent yet has to be read again.
            if !isUpToDate || reads[index].hasChanges || reads[index].fetched.wasLeftOut {
                context.markDirty(reads[index].interest)
            }
        }
        recycleReads()
        if deadline == nil {
            deadline = manager.loop.schedule(after: request.limits.maximumWait) { [self] in timeIsUp() }
        }
        if hasMissedSomething { wake() } else { arrived(bytes: context.arrivedBytes) }
    }

    /// Subscribes to what changes in the partition after this read. A kept context also remembers an idle partition's offsets.
    ///
    /// The partition may have changed between the read and the subscription:
    ///
    /// 1. The fetch reads partition A, finds nothing, and waits for the disk to read B.
    /// 2. Records arrive in A, to which the fetch has not subscribed yet.
    /// 3. The fetch subscribes and parks. Nothing would wake it for those records.
    ///
    /// So the end that the read saw is compared with the present one. For a partition of another shard its owner
    /// compares them, and sends a message if they differ.
    ///
    /// - Returns: false if a partition of this shard has changed since the read, or is closed.
    private func subscribe(after read: inout PartitionRead) -> Bool {
        switch read.source {
        case .here(let hosted):
            let feed = PartitionReader.feed(of: hosted.replica, request.options)
            read.interest.subscribe(to: feed)
            let hasChanged = feed.end != read.fetched.readableEnd || feed.generation != read.fetched.generation
            let isUpToDate = !hosted.replica.isClosed && !hasChanged
            if isUpToDate, hosted.replica.log.logStartOffset == read.fetched.header.logStartOffset { keepIfIdle(&read) }
            return isUpToDate
        case .shard(let owner, let key):
            guard read.fetched.header.errorCode == .none, !read.interest.isWithdrawn else { return true }
            let seen = PartitionMarks(
                end: read.fetched.readableEnd, logStartOffset: read.fetched.header.logStartOffset,
                generation: read.fetched.generation)
            let relay = RelayKey(partition: key, options: request.options)
            // This comes first: a stand-in that `publisher` makes would have these marks, although its owner has not confirmed them.
            if context.isKept, manager.relays.marks(of: relay) == seen { keepIfIdle(&read) }
            read.interest.subscribe(to: manager.relays.publisher(of: relay, on: owner, seen: seen))
            return true
        case .notRead: return true
        }
    }

    /// Spares later reads of a partition whose subscription shows every change since this read.
    private func keepIfIdle(_ read: inout PartitionRead) {
        guard context.isKept, read.isIdle else { return }
        read.interest.idleOffsets = IdleOffsets(read.fetched.header)
    }

    func arrived(bytes: Int) {
        guard state == .parked else { return }
        missingBytes = missingBytes > bytes ? missingBytes - bytes : 0
        if missingBytes == 0 { wake() }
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
        var head = FetchResponseBuilder.Head(reply: request.reply, sessionID: request.sessionID)
        if session.usage.meter != nil, !isOfFollower {
            let throttle = session.usage.countFetch(bytes: bytes, quotas: session.quotas)
            head.throttleMs = session.pause(throttle, after: .fetch)
        }
        var included = 0
        if head.throttleMs == 0 {
            if context.isSession {
                // Partitions whose records did not fit come first in the next response, in the order in which they were
                // read. Otherwise a busy partition could fill every response, and starve those behind it.
                for index in reads.indices where reads[index].fetched.wasLeftOut {
                    context.markDirty(reads[index].interest)
                }
            }
            included = request.isFull ? reads.count : reads.moveChangesToFront()
            if context.isSession {
                for index in reads.indices { rememberSent(&reads[index]) }
            } else if context.isKept {
                for index in reads.indices where reads[index].isIdle { _ = subscribe(after: &reads[index]) }
            }
        } else if request.isFull {
            // A client that is over its quota gets no partitions. No session is opened, and it requests one again.
            head.sessionID = 0
            manager.sessions.remove(context.id)
        } else {
            // The throttled response is empty, so the session stays as if nothing had been read.
            for index in reads.indices { context.markDirty(reads[index].interest) }
        }
        if request.options.version >= 16 { head.nodeEndpoints = nameLeaders(first: included) }
        head.topicCount = reads.groupByTopic(first: included)
        head.partitionCount = included
        if included > 0 { head.copiedBytes = copiedBytes }
        FetchResponseBuilder.write(head, reads: &reads, to: session)
        countInMetrics(first: included)
    }

    /// Adds the leaders of partitions that another broker leads (KIP-951). Returns where these brokers are reached.
    private func nameLeaders(first count: Int) -> [NodeEndpoint] {
        guard (0..<count).contains(where: { reads[$0].fetched.header.errorCode != .none }) else { return [] }
        var hints = session.leaderHints
        for index in 0..<count {
            let header = reads[index].fetched.header
            reads[index].fetched.header.currentLeader = hints.leader(
                of: header.index, in: entry(of: reads[index].interest.target.key), because: header.errorCode)
        }
        return hints.endpoints
    }

    private func entry(of key: FetchKey) -> TopicEntry? {
        manager.entry(of: key, using: &session.recentTopics)
    }

    /// Records in the session the offsets sent to the client, and whether the next response has to include the
    /// partition.
    private func rememberSent(_ read: inout PartitionRead) {
        let interest = read.interest
        interest.sentHighWatermark = read.fetched.header.errorCode == .none ? read.fetched.header.highWatermark : -1
        interest.sentLogStartOffset = read.fetched.header.logStartOffset
        let isUpToDate = subscribe(after: &read)
        // A client that leaves the partition out of its next request means the same offset, and gets the same again.
        if !isUpToDate || read.needsResponseNow || read.fetched.byteCount > 0 { context.markDirty(interest) }
    }

    private func countInMetrics(first count: Int) {
        let requests = session.requests
        requests.count(.none, in: .fetch)
        for index in 0..<count {
            let error = reads[index].fetched.header.errorCode
            session.count(error, in: .fetch)
            guard let topic = metrics(of: &reads[index]) else { continue }
            let bytes = isOfFollower ? 0 : reads[index].fetched.byteCount
            topic.fetched(bytes: bytes, error)
            if error == .none, !isOfFollower { session.usage.activity.read(topic, bytes: bytes) }
        }
        requests.completed(.fetch, times: session.usage.times)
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
        if !context.isSession { manager.sessionless.release(context) }
    }

    /// Gives up the memory of the reads. It is about as much as that of the partitions, and no budget counts it.
    private func recycleReads() {
        reads.clear()
        // An array that grows has up to twice the capacity that it needs.
        if reads.capacity <= 2 * SpareFetchMemory.maximumPartitions { swap(&manager.spare.reads, &reads) }
        reads = []
    }
}
