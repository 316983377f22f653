import MartletBytes
import MartletKafkaProtocol
import MartletPartitions
import MartletRuntime

/// Decides a follower's requests to one leader, and interprets the responses. It does no I/O, and is given the time.
///
/// Each partition has a `State`, and returns to *fetching* from all others. The leader compares the epochs of both logs
/// with each request, so nothing has to be agreed before the first one, and the plan needs nothing stored after a
/// crash.
///
/// The offset in a request says what the follower has durably: it is the acknowledgement for which producers with
/// `acks=all` wait. So the next request waits until the records of the last response are durable, for all partitions
/// together: they usually share a disk and a sync. After `maximumStoreWait` it is sent without those that are still
/// being stored, so that a slow disk does not hold up the others. But it does wait for them if they have filled their
/// disk's backlog. Otherwise a follower of a thousand partitions could pile up a response for each.
///
/// A partition that gets a large response is fetched again at once, from the end of its log, and the request says separately what is
/// durable. Otherwise its disk would be idle during each transfer, and the network during each sync.
struct FetchPlan {
    struct Settings: Sendable {
        var maximumWait = Interval.milliseconds(500)
        var minimumBytes: Int32 = 1
        var partitionMaximumBytes: Int32 = 1 << 20
        var responseMaximumBytes: Int32 = 10 << 20
        /// The longest wait after an error. The first one is `firstBackoff`; each further error doubles it.
        var maximumBackoff = Interval.seconds(1)
    }

    enum Step: Equatable {
        case fetch(FetchQuery)
        /// The leader should complete the request in flight now, although it may have no records. Otherwise:
        ///
        /// 1. Partition A is slow to store, so the next request is sent for B alone.
        /// 2. B has no new records, and the leader parks the request for `maximumWait`.
        /// 3. A becomes durable, but no request can report that. Its producers wait as long.
        case hurry
        /// There is nothing to do before this time, unless something happens.
        case wait(until: MonotonicTime)
    }

    /// What to do with a partition after a response.
    enum Instruction: Equatable {
        case nothing
        /// Append the records, which the leader has read from this offset on, and apply the leader's offsets.
        case append(fetchOffset: Int64)
        /// Apply the leader's offsets.
        case advance
        /// Remove the records from this offset on.
        case truncate(to: Int64)
        /// Remove all records, and let the log begin at this offset.
        case restart(at: Int64)
        /// Remove all records from the disk, and go on where the bucket ends.
        case restartAtEndOfTier
        /// Request the leader's start and end offsets, and call `handleOffsets`.
        case compareOffsets
        /// The partition has failed so many times in a row, and is fetched again after a backoff.
        case wait(failures: Int)
    }

    enum State: Equatable {
        /// The partition is in the request in flight, or will be in the next one. It may still store an earlier response.
        case fetching
        /// The records from the response to request number `since` are not durable yet.
        case storing(since: Int)
        /// The log is being truncated or compared with the leader's, or finishes a change that began before `add`.
        case aligning
        /// The partition is left out for a while, after an error or because of a throttle.
        case waiting
    }

    private enum RequestState {
        case idle
        case inFlight
        /// In flight, and the leader was told to complete it.
        case hurried
    }

    private struct Followed {
        var state: State
        /// The first request that includes the partition in its current state. Responses to earlier ones are ignored:
        ///
        /// 1. Request 7 names the partition in leader epoch 3.
        /// 2. The partition is added again, in epoch 5. Its log may have been truncated for the leader of epoch 4.
        /// 3. The response to request 7 arrives. Its records continue the log as it was in step 1.
        var firstRequest: Int
        var failures = 0
        /// The offset in the last request that named the partition. The leader's session keeps it for later requests.
        var fetchOffset: Int64 = 0
    }

    static let maximumStoreWait = Interval.milliseconds(20)
    static let firstBackoff = Interval.milliseconds(10)

    private let settings: Settings
    private var partitions: [TopicIDPartition: Followed] = [:]
    /// Partitions that the next request has to name, or that leave the session with it.
    private var changed: Set<TopicIDPartition> = []
    private var session = FetchSession()

    /// The number of the newest request.
    private var newestRequest = 0
    private var requestState = RequestState.idle
    private var respondedAt = MonotonicTime(nanoseconds: 0)

    /// How many partitions are in the state `fetching`.
    private var fetchingCount = 0
    /// How many partitions store records of the newest response. Those of earlier responses hold up no further request.
    private var storingCount = 0
    /// The room on the disks of the newest response that had records, and the number of its request.
    private var room: (bytes: Int, isFull: Bool, request: Int)?
    /// When each waiting partition is fetched again.
    private var retries: [TopicIDPartition: MonotonicTime] = [:]
    /// No time in `retries` is earlier than this.
    private var nextRetry = MonotonicTime.distantFuture
    /// Failures of whole requests in a row.
    private var failures = 0
    private var pausedUntil = MonotonicTime(nanoseconds: 0)

    init(_ settings: Settings) { self.settings = settings }

    var isEmpty: Bool { partitions.isEmpty }

    func state(of key: TopicIDPartition) -> State? { partitions[key]?.state }

    // MARK: Partitions

    /// Follows a partition, or goes on to follow it in a newer leader epoch.
    ///
    /// - Parameter isChanging: whether the log still stores or drops records. `logChanged` must follow then.
    mutating func add(_ key: TopicIDPartition, isChanging: Bool) {
        remove(key)
        partitions[key] = Followed(state: .aligning, firstRequest: newestRequest + 1)
        if !isChanging { move(key, to: .fetching) }
    }

    mutating func remove(_ key: TopicIDPartition) {
        guard let partition = partitions.removeValue(forKey: key) else { return }
        forget(partition.state, of: key)
        changed.insert(key)
    }

    /// The next request tells the leader where the follower's log starts.
    mutating func logStartMoved(_ key: TopicIDPartition) {
        if partitions[key]?.state == .fetching { changed.insert(key) }
    }

    private mutating func move(_ key: TopicIDPartition, to state: State) {
        guard let index = partitions.index(forKey: key) else { return }
        let old = partitions.values[index]
        forget(old.state, of: key)
        partitions.values[index] = Followed(state: state, firstRequest: newestRequest + 1, failures: old.failures)
        changed.insert(key)
        switch state {
        case .fetching: fetchingCount += 1
        case .storing: storingCount += 1
        case .aligning, .waiting: break
        }
    }

    /// Takes a state that the partition leaves out of the counts and the retries.
    private mutating func forget(_ state: State, of key: TopicIDPartition) {
        switch state {
        case .fetching: fetchingCount -= 1
        case .storing(let since): if since == newestRequest { storingCount -= 1 }
        case .aligning: break
        case .waiting: retries[key] = nil
        }
    }

    /// Backs off from fetching the partition.
    mutating func failed(_ key: TopicIDPartition, at now: MonotonicTime) -> Instruction {
        guard let known = partitions[key] else { return .nothing }
        pause(key, until: now + backoff.wait(afterFailures: known.failures + 1))
        partitions[key]?.failures = known.failures + 1
        return .wait(failures: known.failures + 1)
    }

    /// Limits the next request, after records of the newest response were appended to a disk with this room.
    mutating func limit(to disk: DiskRoom) {
        var combined = (bytes: disk.limit, isFull: disk.isFull, request: newestRequest)
        if let room, room.request == newestRequest {
            combined.bytes = max(room.bytes, disk.limit)
            combined.isFull = room.isFull || disk.isFull
        }
        room = combined
    }

    /// Whether a partition that has got so many bytes is probably behind its leader.
    func leaderHasMore(after bytes: Int) -> Bool { bytes > settings.partitionMaximumBytes / 2 }

    /// Has the next request name a partition that stores the newest response, unless that has filled a disk's backlog.
    mutating func fetchWhileStoring(_ key: TopicIDPartition) {
        guard partitions[key]?.state == .storing(since: newestRequest), room?.isFull != true else { return }
        move(key, to: .fetching)
    }

    /// Ignores an error or a divergence of a partition whose log is changing, since it cannot be truncated meanwhile.
    mutating func fetchAgainWhenStored(_ key: TopicIDPartition) {
        if partitions[key]?.state == .fetching { move(key, to: .storing(since: newestRequest)) }
    }

    /// The partition is not fetched before this time.
    mutating func pause(_ key: TopicIDPartition, until: MonotonicTime) {
        guard partitions[key] != nil else { return }
        move(key, to: .waiting)
        retries[key] = until
        nextRetry = min(nextRetry, until)
    }

    private var backoff: Backoff { Backoff(initial: FetchPlan.firstBackoff, maximum: settings.maximumBackoff) }

    private mutating func retry(at now: MonotonicTime) {
        guard now >= nextRetry else { return }
        for (key, until) in retries where until <= now { move(key, to: .fetching) }
        nextRetry = retries.values.min() ?? .distantFuture
    }
}

// MARK: - Requests

extension FetchPlan {
    /// Decides what to do now. To be called again after each change, until it says `wait`.
    ///
    /// - Parameter position: where the log of a partition stands.
    mutating func next(at now: MonotonicTime, position: (TopicIDPartition) -> FollowPosition) -> Step {
        retry(at: now)
        switch requestState {
        case .idle:
            guard fetchingCount > 0 else { return .wait(until: nextRetry) }
            var due = pausedUntil
            if storingCount > 0 {
                due = room?.isFull == true ? .distantFuture : max(due, respondedAt + FetchPlan.maximumStoreWait)
            }
            guard now >= due else { return .wait(until: min(due, nextRetry)) }
            return .fetch(beginRequest(position: position))
        case .inFlight:
            let hasChangeToReport = changed.contains { partitions[$0]?.state == .fetching }
            guard hasChangeToReport else { return .wait(until: nextRetry) }
            requestState = .hurried
            return .hurry
        case .hurried: return .wait(until: nextRetry)
        }
    }

    private mutating func beginRequest(position: (TopicIDPartition) -> FollowPosition) -> FetchQuery {
        newestRequest += 1
        requestState = .inFlight
        storingCount = 0
        var query = FetchQuery()
        query.parameters.maxWaitMs = Int32(clamping: settings.maximumWait.milliseconds)
        query.parameters.minBytes = settings.minimumBytes
        query.parameters.maxBytes = min(settings.responseMaximumBytes, Int32(clamping: room?.bytes ?? .max))
        query.parameters.sessionId = session.id
        query.parameters.sessionEpoch = session.epoch
        var named = session.isNew ? Array(partitions.keys) : Array(changed)
        named.sort(by: TopicIDPartition.areInOrder)
        changed.removeAll(keepingCapacity: true)
        query.partitions.reserveCapacity(named.count)
        for key in named {
            if partitions[key]?.state == .fetching {
                session.members.insert(key)
                let requested = row(for: key, at: position(key))
                partitions[key]?.fetchOffset = requested.fetchOffset
                query.partitions.append((key, requested))
            } else if session.members.contains(key) {
                // If it stayed in the session, the leader would read it again from its old offset.
                session.members.remove(key)
                query.forgotten.append(key)
            }
        }
        return query
    }

    private func row(for key: TopicIDPartition, at position: FollowPosition) -> FetchPartition {
        var wanted = FetchPartition(
            index: key.partition, fetchOffset: position.offset, partitionMaxBytes: settings.partitionMaximumBytes)
        wanted.currentLeaderEpoch = position.leaderEpoch.rawValue
        wanted.lastFetchedEpoch = position.lastEpoch.rawValue
        wanted.logStartOffset = position.logStartOffset
        wanted.durableOffset = position.durableOffset ?? .max
        return wanted
    }

    /// The request in flight has no response, or an unusable one. The leader may still have processed it, so the next
    /// one opens another session.
    mutating func requestFailed(at now: MonotonicTime) {
        requestState = .idle
        session.reset()
        failures += 1
        pausedUntil = now + backoff.wait(afterFailures: failures)
    }

    /// Handles a response without a top-level error. Call `handlePartition` next for each of its partitions.
    mutating func handleResponse(sessionID: Int32, at now: MonotonicTime) {
        requestState = .idle
        respondedAt = now
        failures = 0
        session.handleResponse(id: sessionID)
    }
}

// MARK: - Responses

extension FetchPlan {
    /// Decides what the response means for one partition.
    ///
    /// - Parameters:
    ///   - position: where the log stands.
    ///   - endOfEpoch: finds the largest epoch of the log that is not above another one, and its end.
    mutating func handlePartition(
        _ response: FetchResponsePartition, key: TopicIDPartition, hasRecords: Bool, position: FollowPosition,
        at now: MonotonicTime, endOfEpoch: (LeaderEpoch) -> (epoch: LeaderEpoch, endOffset: Int64)?
    ) -> Instruction {
        guard let partition = partitions[key], partition.state == .fetching else { return .nothing }
        guard partition.firstRequest <= newestRequest else { return .nothing }
        switch response.errorCode {
        case .none: break
        case .offsetOutOfRange:
            move(key, to: .aligning)
            return .compareOffsets
        case .offsetMovedToTieredStorage:
            move(key, to: .aligning)
            return .restartAtEndOfTier
        default: return failed(key, at: now)
        }
        if let diverging = response.divergingEpoch {
            let own = endOfEpoch(LeaderEpoch(diverging.epoch))
            let commonEnd = FetchPlan.commonEnd(leader: diverging, own: own, position: position)
            return truncate(key, to: commonEnd, position: position, at: now)
        }
        if hasRecords {
            move(key, to: .storing(since: newestRequest))
            return .append(fetchOffset: partition.fetchOffset)
        }
        if partition.failures > 0 { partitions[key]?.failures = 0 }
        return .advance
    }

    /// The offset up to which both logs may be equal (KIP-101, KIP-279).
    ///
    /// Records of one epoch come from one leader, so two logs are equal as far as both have that epoch. Finding such an
    /// epoch may take several requests:
    ///
    /// 1. The follower has the epochs 1 (up to offset 20) and 3. The leader has 1 (up to offset 10) and 2.
    /// 2. The follower names epoch 3, and the leader responds with 2. The follower has no epoch 2, and truncates to 20.
    /// 3. The follower names epoch 1, which the leader says ends at 10. The follower truncates to 10.
    ///
    /// - Parameters:
    ///   - leader: the largest epoch of the leader's log that is not above the follower's last one.
    ///   - own: the largest epoch of the follower's log that is not above that; nil if it has none.
    private static func commonEnd(
        leader: FetchResponsePartition.EpochEndOffset, own: (epoch: LeaderEpoch, endOffset: Int64)?,
        position: FollowPosition
    ) -> Int64 {
        guard let own else { return min(leader.endOffset, position.logStartOffset) }
        guard own.epoch.rawValue == leader.epoch else { return own.endOffset }
        return min(own.endOffset, leader.endOffset)
    }

    private mutating func truncate(
        _ key: TopicIDPartition, to offset: Int64, position: FollowPosition, at now: MonotonicTime
    ) -> Instruction {
        // A truncation that removes nothing would bring the same response again, without any pause.
        guard offset >= 0, offset < position.offset else { return failed(key, at: now) }
        move(key, to: .aligning)
        return offset < position.logStartOffset ? .restart(at: offset) : .truncate(to: offset)
    }

    /// Decides how to continue after OFFSET_OUT_OF_RANGE, given that the leader's log reaches from `start` to `end`.
    mutating func handleOffsets(
        _ key: TopicIDPartition, start: Int64, end: Int64, position: FollowPosition, at now: MonotonicTime
    ) -> Instruction {
        guard partitions[key]?.state == .aligning else { return .nothing }
        // The leader has deleted the records that the follower needs next.
        if start > position.offset { return .restart(at: start) }
        // No checksum covers the epoch of a batch. The leader cannot compare one that the partition has not reached.
        let hasDamagedEpoch = position.lastEpoch > position.leaderEpoch
        return truncate(key, to: hasDamagedEpoch ? min(end, position.offset - 1) : end, position: position, at: now)
    }

    /// Resumes a partition whose log has stored its records or has been truncated; after a backoff if that failed.
    mutating func logChanged(_ key: TopicIDPartition, hasSucceeded: Bool, at now: MonotonicTime) -> Instruction {
        guard hasSucceeded else { return failed(key, at: now) }
        if partitions[key]?.failures != 0 { partitions[key]?.failures = 0 }
        if partitions[key]?.state == .fetching {
            // The response in flight continues the log, so it stays valid.
            changed.insert(key)
        } else {
            move(key, to: .fetching)
        }
        return .nothing
    }
}

extension TopicIDPartition {
    /// Orders partitions by topic ID, then by number.
    static func areInOrder(_ left: TopicIDPartition, _ right: TopicIDPartition) -> Bool {
        (left.topicID.high, left.topicID.low, left.partition) < (right.topicID.high, right.topicID.low, right.partition)
    }
}
