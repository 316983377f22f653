import Bytes
import KafkaProtocol
import Partitions
import Runtime

/// Decides a follower's requests to one leader, and interprets the responses. It does no I/O, and is given the time.
///
/// States of a partition: *fetching* → *storing* (its records are not durable yet) → *fetching*; *fetching* → *aligning* (its log is
/// cut, or compared with the leader's) → *fetching*; each of them → *waiting*, after an error or because of a throttle, →
/// *fetching*. The leader compares the epochs of both logs with each request, so nothing has to be agreed before the first one.
///
/// The offset in a request says what the follower has durably. So the next request waits until the records of the last
/// response are durable, for all partitions together: they usually share a disk and a sync. After `maximumStoreWait` it
/// is sent without those that are still being stored, so that a slow disk does not hold up the others. When they are
/// ready, the request that is in flight may wait at the leader for records: it is cut short.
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
        /// The leader should complete the request in flight now, although it may have no records.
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
        case truncate(to: Int64)
        case restart(at: Int64)
        /// Request the leader's start and end offsets, and call `compared`.
        case compareOffsets
        /// - Parameter failures: how often in a row.
        case wait(failures: Int)
    }

    enum State: Equatable {
        case fetching
        /// - Parameter since: the number of the request whose response had the records.
        case storing(since: Int)
        case aligning
        case waiting
    }

    private struct Followed {
        var state: State
        /// The first request that includes the partition in its current state. Responses to earlier ones are ignored.
        var firstRequest: Int
        var failures = 0
        /// The offset in the last request that named the partition. The leader's session keeps it for later requests.
        var fetchOffset: Int64 = 0
    }

    static let maximumStoreWait = Interval.milliseconds(20)
    static let firstBackoff = Interval.milliseconds(10)

    private let settings: Settings
    private var partitions: [PartitionKey: Followed] = [:]
    /// Partitions that the next request has to name, or that leave the session with it.
    private var changed: Set<PartitionKey> = []
    private var session = FetchSession()

    /// The number of the newest request.
    private var request = 0
    private var isInFlight = false
    private var isHurried = false
    private var respondedAt = MonotonicTime(nanoseconds: 0)

    private var fetching = 0
    /// How many partitions store records of the newest response.
    private var storing = 0
    private var retries: [PartitionKey: MonotonicTime] = [:]
    private var nextRetry = MonotonicTime.distantFuture
    /// Failures of whole requests in a row.
    private var failures = 0
    private var pausedUntil = MonotonicTime(nanoseconds: 0)

    init(_ settings: Settings) { self.settings = settings }

    var isEmpty: Bool { partitions.isEmpty }

    func state(of key: PartitionKey) -> State? { partitions[key]?.state }

    // MARK: Partitions

    /// Follows a partition, or goes on to follow it in a newer leader epoch.
    ///
    /// - Parameter isChanging: whether the log still stores or drops records. `logChanged` must follow then.
    mutating func add(_ key: PartitionKey, isChanging: Bool) {
        remove(key)
        partitions[key] = Followed(state: .aligning, firstRequest: request + 1)
        if !isChanging { enter(.fetching, key) }
    }

    mutating func remove(_ key: PartitionKey) {
        guard let partition = partitions.removeValue(forKey: key) else { return }
        left(partition.state, key)
        changed.insert(key)
    }

    /// The next request tells the leader where the follower's log starts.
    mutating func logStartMoved(_ key: PartitionKey) {
        if partitions[key]?.state == .fetching { changed.insert(key) }
    }

    private mutating func enter(_ state: State, _ key: PartitionKey) {
        guard let place = partitions.index(forKey: key) else { return }
        let old = partitions.values[place]
        left(old.state, key)
        partitions.values[place] = Followed(state: state, firstRequest: request + 1, failures: old.failures)
        changed.insert(key)
        switch state {
        case .fetching: fetching += 1
        case .storing: storing += 1
        case .aligning, .waiting: break
        }
    }

    private mutating func left(_ state: State, _ key: PartitionKey) {
        switch state {
        case .fetching: fetching -= 1
        case .storing(let since): if since == request { storing -= 1 }
        case .aligning: break
        case .waiting: retries[key] = nil
        }
    }

    /// Backs off from fetching the partition.
    mutating func failed(_ key: PartitionKey, at now: MonotonicTime) -> Instruction {
        guard let known = partitions[key] else { return .nothing }
        pause(key, until: now + backoff(after: known.failures))
        partitions[key]?.failures = known.failures + 1
        return .wait(failures: known.failures + 1)
    }

    /// The partition is not fetched before this time.
    mutating func pause(_ key: PartitionKey, until: MonotonicTime) {
        guard partitions[key] != nil else { return }
        enter(.waiting, key)
        retries[key] = until
        nextRetry = min(nextRetry, until)
    }

    private func backoff(after failures: Int) -> Interval {
        min(.nanoseconds(FetchPlan.firstBackoff.nanoseconds << Int64(min(failures, 16))), settings.maximumBackoff)
    }

    private mutating func retry(at now: MonotonicTime) {
        guard now >= nextRetry else { return }
        for (key, until) in retries where until <= now { enter(.fetching, key) }
        nextRetry = retries.values.min() ?? .distantFuture
    }
}

// MARK: - Requests

extension FetchPlan {
    /// Decides what to do now. To be called again after each change, until it says `wait`.
    ///
    /// - Parameter position: where the log of a partition stands.
    mutating func next(at now: MonotonicTime, position: (PartitionKey) -> FollowPosition) -> Step {
        retry(at: now)
        if isInFlight {
            guard !isHurried, changed.contains(where: { partitions[$0]?.state == .fetching }) else {
                return .wait(until: nextRetry)
            }
            isHurried = true
            return .hurry
        }
        guard fetching > 0 else { return .wait(until: nextRetry) }
        let due = storing > 0 ? max(pausedUntil, respondedAt + FetchPlan.maximumStoreWait) : pausedUntil
        return now < due ? .wait(until: min(due, nextRetry)) : .fetch(makeQuery(position))
    }

    private mutating func makeQuery(_ position: (PartitionKey) -> FollowPosition) -> FetchQuery {
        request += 1
        (isInFlight, isHurried, storing) = (true, false, 0)
        var query = FetchQuery()
        query.parameters.maxWaitMs = Int32(clamping: settings.maximumWait.milliseconds)
        query.parameters.minBytes = settings.minimumBytes
        query.parameters.maxBytes = settings.responseMaximumBytes
        query.parameters.sessionId = session.id
        query.parameters.sessionEpoch = session.epoch
        var named = session.isNew ? Array(partitions.keys) : Array(changed)
        named.sort(by: PartitionKey.areInOrder)
        changed.removeAll(keepingCapacity: true)
        query.partitions.reserveCapacity(named.count)
        for key in named {
            if partitions[key]?.state == .fetching {
                session.members.insert(key)
                let requested = wanted(key, position(key))
                partitions[key]?.fetchOffset = requested.fetchOffset
                query.partitions.append((key, requested))
            } else if session.members.remove(key) != nil {
                query.forgotten.append(key)
            }
        }
        return query
    }

    private func wanted(_ key: PartitionKey, _ position: FollowPosition) -> FetchPartition {
        var wanted = FetchPartition(
            index: key.partition, fetchOffset: position.offset, partitionMaxBytes: settings.partitionMaximumBytes)
        wanted.currentLeaderEpoch = position.leaderEpoch.rawValue
        wanted.lastFetchedEpoch = position.lastEpoch.rawValue
        wanted.logStartOffset = position.logStartOffset
        return wanted
    }

    /// The request in flight has no response, or an unusable one. The leader may still have processed it, so the next one
    /// opens another session.
    mutating func requestFailed(at now: MonotonicTime) {
        isInFlight = false
        session.reset()
        pausedUntil = now + backoff(after: failures)
        failures += 1
    }

    /// Handles a response without a top-level error. Call `judge` next for each of its partitions.
    mutating func handleResponse(sessionID: Int32, at now: MonotonicTime) {
        isInFlight = false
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
    ///   - end: finds the largest epoch of the log that is not above another one, and its end.
    mutating func judge(
        _ response: FetchResponsePartition, _ key: PartitionKey, hasRecords: Bool, _ position: FollowPosition,
        at now: MonotonicTime, end: (LeaderEpoch) -> (epoch: LeaderEpoch, endOffset: Int64)?
    ) -> Instruction {
        guard let partition = partitions[key], partition.state == .fetching, partition.firstRequest <= request else {
            return .nothing
        }
        switch response.errorCode {
        case .none: break
        case .offsetOutOfRange:
            enter(.aligning, key)
            return .compareOffsets
        default: return failed(key, at: now)
        }
        if let diverging = response.divergingEpoch {
            let common = FetchPlan.commonEnd(diverging, end(LeaderEpoch(diverging.epoch)), position)
            return cut(key, to: common, position, at: now)
        }
        if hasRecords {
            enter(.storing(since: request), key)
            return .append(fetchOffset: partition.fetchOffset)
        }
        if partition.failures > 0 { partitions[key]?.failures = 0 }
        return .advance
    }

    /// The offset up to which both logs may be equal.
    ///
    /// - Parameters:
    ///   - leaders: the largest epoch of the leader's log that is not above the follower's last one.
    ///   - own: the largest epoch of the follower's log that is not above that.
    private static func commonEnd(
        _ leaders: FetchResponsePartition.EpochEndOffset, _ own: (epoch: LeaderEpoch, endOffset: Int64)?,
        _ position: FollowPosition
    ) -> Int64 {
        guard let own else { return min(leaders.endOffset, position.logStartOffset) }
        // Where the leader's epoch is unknown here, the next request compares the one before.
        return own.epoch.rawValue == leaders.epoch ? min(own.endOffset, leaders.endOffset) : own.endOffset
    }

    private mutating func cut(
        _ key: PartitionKey, to offset: Int64, _ position: FollowPosition, at now: MonotonicTime
    ) -> Instruction {
        // To cut nothing would bring the same response again.
        guard offset >= 0, offset < position.offset else { return failed(key, at: now) }
        enter(.aligning, key)
        return offset < position.logStartOffset ? .restart(at: offset) : .truncate(to: offset)
    }

    /// The leader's log has records from `start` to `end`, and none where the follower wanted to go on.
    mutating func compared(
        _ key: PartitionKey, start: Int64, end: Int64, _ position: FollowPosition, at now: MonotonicTime
    ) -> Instruction {
        guard partitions[key]?.state == .aligning else { return .nothing }
        if start > position.offset { return .restart(at: start) }
        return cut(key, to: end, position, at: now)
    }

    /// The log has stored what `judge` had appended, or has been cut.
    mutating func logChanged(_ key: PartitionKey, _ hasSucceeded: Bool, at now: MonotonicTime) -> Instruction {
        guard hasSucceeded else { return failed(key, at: now) }
        if partitions[key]?.failures != 0 { partitions[key]?.failures = 0 }
        enter(.fetching, key)
        return .nothing
    }
}

extension PartitionKey {
    /// By topic, then by number.
    static func areInOrder(_ left: PartitionKey, _ right: PartitionKey) -> Bool {
        (left.topicID.high, left.topicID.low, left.partition) < (right.topicID.high, right.topicID.low, right.partition)
    }
}
