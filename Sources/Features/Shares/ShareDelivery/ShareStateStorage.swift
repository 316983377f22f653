import MartletBugInjection
import MartletBytes
import MartletClocks
import MartletKafkaMessages
import MartletKafkaProtocol

/// Decides when a partition's leader loads and stores the delivery state of one share group. It also tracks the
/// requests that wait for a write.
///
/// The group's coordinator keeps the state in `__consumer_offsets`. A leader first *claims* it: it gets the state with
/// a new fencing token, and the coordinator refuses writes with any other token. Each write has the whole state and a
/// sequence number. So writes may overlap, a failed one is replaced by the next, and nothing is ever rolled back.
///
///     unclaimed ─▶ findingStartOffset ─▶ claiming ─▶ claimed ─▶ closed (also from every other state)
///         ▲               │ fails           │ fails
///         └──────── claimBackoff ◀──────────┘
///
/// A retry that already has its start offset goes straight to `claiming`.
///
/// While it is `claimed`, `WriteState` says what the next write waits for:
///
///     idle ── a change ───────▶ waitingForTickEnd ─┬─ a small state is sent ─▶ idle
///       └──── while failing ──▶ backingOff ────────┴─ a large state is sent ─▶ throttled ─▶ idle
///
/// A write is *committed* when all in-sync replicas of the coordinator's log have it, as a record with `acks=all` is.
///
/// **If the leader crashes**, the next one begins as `unclaimed`, and claims what the coordinator has committed:
///
/// * `unclaimed`, `findingStartOffset`: nothing was delivered here, so nothing is lost.
/// * `claiming`, `claimBackoff`: the same. A claim that was committed has fixed a new group's start offset. Without
///   one, the next leader chooses it again.
/// * `claimed` and `idle`, with no write in flight: only the locks are lost. Their records are delivered again, and the
///   interrupted delivery does not count. In an ordered group, a record with a key first waits until its lock would have ended.
/// * `waitingForTickEnd`, `backingOff`, `throttled`, or with writes in flight: unsent changes are lost too, and each
///   write in flight is committed whole or not at all. No member has been told that these acknowledgements succeeded,
///   and no dead letter was written for them.
/// * `closed`: nothing more is lost. Closing has the effect of a crash, except that the waiters get an error.
///
/// **If the coordinator crashes**, claims and writes fail, and are repeated at its successor. The token is part of the
/// stored state, so it stays valid. Once a write fails or a waiter times out, no record is delivered until a write
/// succeeds.
///
/// Each input returns effects, which the caller performs in their order. An effect may cause further inputs at once.
/// `now` is in milliseconds of a monotonic clock, and `wall` in milliseconds since 1970.
public struct ShareStateStorage<Waiter> {
    /// Whether this leader holds the claim.
    public enum State: Equatable {
        case unclaimed
        /// The log is searched for the offset at which the group begins if it has no state.
        case findingStartOffset
        /// The claim is sent, and has no response yet.
        case claiming(creating: ShareClaimCreation)
        /// An attempt has failed, and a timer runs. With `retries`, and while the partition has members, the timer
        /// starts the next attempt. Otherwise the next request does.
        case claimBackoff(retries: Bool)
        /// The state is loaded, and records are delivered unless `isFailing`.
        case claimed
        /// A write was fenced, the lead is lost, or the partition is no longer used. This is final.
        case closed
    }

    /// What the next write waits for. Earlier writes may be in flight in each of these states.
    public enum WriteState {
        /// All changes are sent, or so many writes are in flight that one has to end first.
        case idle
        /// All changes of this tick of the event loop will go into one write.
        case waitingForTickEnd
        /// Writes are failing, so the next waits for a timer.
        case backingOff
        /// The last write was large, so changes collect until a timer ends.
        case throttled
    }

    /// What the caller has to do, and the input with which it reports back.
    public enum Effect {
        /// Apply `share.auto.offset.reset` to the log; then `startOffsetFound` or `startOffsetSearchFailed`.
        case findStartOffset
        /// Send a claim to the coordinator; then `claimEnded`.
        case sendClaim(startOffset: Int64, creating: ShareClaimCreation)
        /// Start a timer; then `claimBackoffEnded`.
        case startClaimBackoff(milliseconds: Int64)
        /// Wake all waiting fetches, so that they see the `refusal`.
        case wakeFetches
        case beginDeliveries(InFlightRecords)
        /// Wait until the tick's input is handled; then `beginWrite`.
        case awaitTickEnd
        /// Start a timer; then `beginWrite`.
        case startWriteBackoff(milliseconds: Int64)
        /// Start a timer; then `throttleEnded`.
        case startThrottle(milliseconds: Int64)
        /// Send the state to the coordinator; then `writeEnded`.
        case sendWrite(SharePartitionValue)
        /// Tell waiters their outcome. After an error it is unknown whether their changes are stored.
        case complete([Waiter], ErrorCode)
        /// `isFailing` has ended.
        case resumeDeliveries
        /// Forget the records and their locks.
        case endDeliveries
        case warn(String, ErrorCode)
        /// Log that the group's next offset was lowered, because the log has lost records.
        case warnOfRewind(from: Int64, to: Int64)
    }

    private struct Wait {
        let waiter: Waiter
        let sequence: Int64
        let deadline: MonotonicTime
    }

    private static var maximumWritesInFlight: Int { Threshold.shareStateWrites.isSmall ? 1 : 4 }
    /// Large states are written at no more than this rate.
    private static var bytesPerMillisecond: Int { Threshold.shareStateWrites.isSmall ? 16 : 4 << 10 }
    private static var backoffMs: Int64 { 100 }
    private static var refusalBackoffMs: Int64 { 1_000 }

    public private(set) var state = State.unclaimed
    public private(set) var writeState = WriteState.idle
    /// Whether a write has failed or a waiter has timed out, and no write has succeeded since. Nothing may be delivered
    /// meanwhile.
    public private(set) var isFailing = false
    /// Why the last claim was refused, as workers are told: INCONSISTENT_GROUP_PROTOCOL if the group's id belongs to another kind of
    /// group, or POLICY_VIOLATION if the budget for groups has no room for the state. It is nil after any other outcome.
    public private(set) var refusal: ErrorCode?
    /// When the last write was sent.
    public private(set) var lastWriteTime = MonotonicTime.zero

    /// The most that any request has allowed the claim to create, since the state was last `unclaimed`.
    private var creation = ShareClaimCreation.nothing
    /// Chosen only once: a second look at the log's end would skip what was produced while the coordinator was away.
    private var startOffset: Int64?
    /// The claimed state without its ranges, which encode the records' states. Each write repeats its token.
    private var claimedValue = SharePartitionValue()
    /// The last `InFlightRecords.revision` for which a write was requested.
    private var requestedRevision = 0
    private var writesInFlight = 0
    /// The oldest first.
    private var waits: [Wait] = []

    /// The write that has, or will have, all changes so far. It is the last that was sent, or the next.
    private var requestedSequence: Int64 = 0
    private var sentSequence: Int64 = 0
    private var committedSequence: Int64 = 0
    /// The write that new deliveries wait for.
    private var claimCheckSequence: Int64 = 0

    public init() {}

    /// Where and when the group began in the partition, or was last reset; nil until the state is claimed.
    public var origin: SharePartitionValue.ShareOrigin? { claimedValue.origin }

    /// Whether closing would interrupt no claim and lose no change.
    public var isIdle: Bool {
        switch state {
        case .unclaimed, .closed: true
        case .findingStartOffset, .claiming, .claimBackoff: false
        case .claimed: writeState == .idle && committedSequence >= requestedSequence
        }
    }

    // MARK: Claiming

    /// Begins to claim the state, if it is `unclaimed`. Otherwise `allowed` counts for the next attempt.
    public mutating func claim(creating allowed: ShareClaimCreation) -> [Effect] {
        guard state == .unclaimed else {
            creation = max(creation, allowed)
            return []
        }
        creation = allowed
        if let startOffset { return startOffsetFound(startOffset) }
        state = .findingStartOffset
        return [.findStartOffset]
    }

    /// Sends the claim, unless the partition was closed during the search. A late claim would fence the
    /// `SharePartition` that has replaced this one.
    public mutating func startOffsetFound(_ offset: Int64) -> [Effect] {
        guard state != .closed else { return [] }
        startOffset = offset
        state = .claiming(creating: creation)
        return [.sendClaim(startOffset: offset, creating: creation)]
    }

    public mutating func startOffsetSearchFailed() -> [Effect] {
        if state != .closed { state = .claimBackoff(retries: false) }
        return [.startClaimBackoff(milliseconds: Self.backoffMs)]
    }

    /// Loads the state with which the coordinator has responded, or backs off if there is no readable one.
    public mutating func claimEnded(
        with value: SharePartitionValue?, error: ErrorCode, log: some LeaderLog, now: MonotonicTime, wall: WallTime
    ) -> [Effect] {
        guard case .claiming(let attempted) = state else { return [] }
        switch error {
        case .groupIdNotFound where attempted == .group: refusal = .inconsistentGroupProtocol
        case .policyViolation: refusal = .policyViolation
        default: refusal = nil
        }
        guard let value, var records = try? InFlightRecords(value, now: now, wall: wall) else {
            return claimFailed(error)
        }
        state = .claimed
        claimedValue = value
        claimedValue.ranges = []
        claimedValue.origin = value.origin(ifLoadedAt: wall)
        sentSequence = value.sequence

        var effects: [Effect] = []
        // One comparison for each claim is enough. A leader never truncates committed records, and a new leader epoch
        // closes the partition.
        if let offset = value.effectiveLogHistory.divergingOffset(in: log) {
            effects.append(.warnOfRewind(from: records.nextOffset, to: offset))
            records.rewind(to: offset)
        }
        effects.append(.beginDeliveries(records))
        return effects
    }

    /// Repeats a failed claim, as long as members fetch from the partition.
    public mutating func claimBackoffEnded(hasMembers: Bool) -> [Effect] {
        guard case .claimBackoff(let retries) = state else { return [] }
        state = .unclaimed
        guard retries, hasMembers else { return [] }
        return claim(creating: creation)
    }

    private mutating func claimFailed(_ error: ErrorCode) -> [Effect] {
        state = .claimBackoff(retries: true)
        var effects: [Effect] = []
        if error == .none {
            let message = "a stored state of a share group cannot be read: reset the group's offsets"
            effects.append(.warn(message, .corruptMessage))
        } else if error == .fencedLeaderEpoch {
            let message = "the state of a share group belongs to a newer leader: it gets no records here"
            effects.append(.warn(message, error))
        } else if error == .policyViolation {
            effects.append(.warn("a share group gets no records: the budget for groups is used up", error))
        }
        if refusal != nil { effects.append(.wakeFetches) }
        let delay = error == .groupIdNotFound || refusal != nil ? Self.refusalBackoffMs : Self.backoffMs
        effects.append(.startClaimBackoff(milliseconds: delay))
        return effects
    }

    // MARK: Writing

    /// Requests a write, unless one was requested for this `InFlightRecords.revision` already.
    public mutating func store(revision: Int) -> [Effect] {
        guard state == .claimed, revision != requestedRevision else { return [] }
        requestedRevision = revision
        return requestWrite()
    }

    /// Requests a write for `waitUntilClaimIsChecked`. Its success proves that this leader still holds the claim.
    ///
    /// 1. Leader A is cut off, and does not know it.
    /// 2. B becomes leader, claims the state, delivers offset 5 and stores its accept.
    /// 3. A acquires offset 5 from its memory. Its write fails with FENCED_STATE_EPOCH, so it delivers nothing.
    ///
    /// A read would not do: it could come from a deposed coordinator. `SharePartition` calls this before it hands out
    /// acquired records that another leader could have delivered, and when a fetch finds the claim in doubt.
    /// Each attempt to write dead letters calls it too.
    public mutating func checkClaim() -> [Effect] {
        guard state == .claimed else { return [] }
        let effects = requestWrite()
        claimCheckSequence = requestedSequence
        return effects
    }

    /// Sends the records as they are now, with all changes since the write was requested.
    public mutating func beginWrite(
        of records: InFlightRecords, log: some LeaderLog, now: MonotonicTime, wall: WallTime
    ) -> [Effect] {
        guard state == .claimed else { return [] }
        sentSequence += 1
        writesInFlight += 1
        lastWriteTime = now
        let value = snapshot(of: records, log: log, now: now, wall: wall)
        let throttleMs = Int64(value.ranges.count / Self.bytesPerMillisecond)
        guard throttleMs > 0 else {
            writeState = .idle
            return [.sendWrite(value)]
        }
        writeState = .throttled
        return [.startThrottle(milliseconds: throttleMs), .sendWrite(value)]
    }

    public mutating func throttleEnded() -> [Effect] {
        writeState = .idle
        return scheduleWriteIfNeeded()
    }

    /// Takes the outcome of a write. Outcomes may arrive in any order.
    public mutating func writeEnded(sequence: Int64, error: ErrorCode) -> [Effect] {
        writesInFlight -= 1
        guard state == .claimed else { return [] }
        guard error != .fencedStateEpoch else { return close() }
        // If a later write is committed, so are this one's changes, even if it has failed.
        guard sequence > committedSequence else { return scheduleWriteIfNeeded() }
        guard error == .none else {
            isFailing = true
            return requestWrite()
        }
        let wasFailing = isFailing
        isFailing = false
        committedSequence = sequence
        var effects = scheduleWriteIfNeeded()
        let satisfied = removeWaiters { $0.sequence <= sequence }
        effects.append(.complete(satisfied, .none))
        if wasFailing { effects.append(.resumeDeliveries) }
        return effects
    }

    /// Returns the stored form of the records, with this leader's token and the sequence of its last write.
    public func snapshot(of records: InFlightRecords, log: some LeaderLog, now: MonotonicTime, wall: WallTime)
        -> SharePartitionValue
    {
        var value = claimedValue
        value.sequence = sentSequence
        records.store(in: &value, now: now, wall: wall)
        value.logHistory = ShareLogHistory(of: log, below: records.nextOffset)
        return value
    }

    private mutating func requestWrite() -> [Effect] {
        requestedSequence = sentSequence + 1
        return scheduleWriteIfNeeded()
    }

    private mutating func scheduleWriteIfNeeded() -> [Effect] {
        guard writeState == .idle, requestedSequence > sentSequence, writesInFlight < Self.maximumWritesInFlight else {
            return []
        }
        if isFailing {
            writeState = .backingOff
            return [.startWriteBackoff(milliseconds: Self.backoffMs)]
        }
        writeState = .waitingForTickEnd
        return [.awaitTickEnd]
    }

    // MARK: Waiting

    /// Completes the waiter once all writes that were requested so far are committed.
    public mutating func waitUntilStored(_ waiter: Waiter, deadline: MonotonicTime) -> [Effect] {
        add(Wait(waiter: waiter, sequence: requestedSequence, deadline: deadline))
    }

    /// Completes the waiter once the write of the last `checkClaim`, if there was any, is committed.
    public mutating func waitUntilClaimIsChecked(_ waiter: Waiter, deadline: MonotonicTime) -> [Effect] {
        add(Wait(waiter: waiter, sequence: claimCheckSequence, deadline: deadline))
    }

    /// Fails overdue waiters with COORDINATOR_NOT_AVAILABLE. Their changes stay, and may yet be stored.
    public mutating func expireWaiters(now: MonotonicTime) -> [Effect] {
        guard let oldest = waits.first, oldest.deadline <= now else { return [] }
        isFailing = true
        let overdue = removeWaiters { $0.deadline <= now }
        return [
            .warn("the state of a share group cannot be stored: it gets no records meanwhile", .requestTimedOut),
            .complete(overdue, .coordinatorNotAvailable),
        ]
    }

    /// Gives up the claim without a last write, and fails all waiters with NOT_LEADER_OR_FOLLOWER.
    public mutating func close() -> [Effect] {
        guard state != .closed else { return [] }
        state = .closed
        let waiters = removeWaiters { _ in true }
        return [.endDeliveries, .complete(waiters, .notLeaderOrFollower)]
    }

    private mutating func add(_ wait: Wait) -> [Effect] {
        if state == .closed { return [.complete([wait.waiter], .notLeaderOrFollower)] }
        if wait.sequence <= committedSequence { return [.complete([wait.waiter], .none)] }
        waits.append(wait)
        return []
    }

    private mutating func removeWaiters(where isDue: (Wait) -> Bool) -> [Waiter] {
        var due: [Waiter] = []
        for wait in waits where isDue(wait) { due.append(wait.waiter) }
        waits.removeAll(where: isDue)
        return due
    }
}

extension SharePartitionValue {
    /// Returns the stored origin. A new or reset position has none, and gets this one from the first leader that loads it.
    public func origin(ifLoadedAt wall: WallTime) -> ShareOrigin {
        origin ?? ShareOrigin(offset: nextOffset, timestamp: wall.timestamp)
    }
}
