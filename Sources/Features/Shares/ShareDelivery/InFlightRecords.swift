import MartletBugInjection
import MartletBytes
import MartletClocks
import MartletCollections
import MartletKafkaMessages
import MartletKafkaProtocol

/// Consecutive records that were delivered or admitted, are not finished, and are in the same state.
public struct InFlightRange: Equatable, Sendable {
    /// What the records wait for.
    public enum State: Equatable, Sendable {
        case available(from: MonotonicTime)
        case acquired(by: Name, until: MonotonicTime)
        /// They wait for their dead letters.
        case archiving(DeadReason)
        /// They are dead, and block their keys until somebody redrives or skips them.
        case blocking
    }

    public internal(set) var offsets: Range<Int64>
    public internal(set) var deliveries: Int16
    public internal(set) var state: State
    /// How many records were first acquired together with these; 0 until they are acquired.
    var firstPortion: Int64
    /// Why a worker has given the records up, while they wait for their dead letters.
    var failureReason: String?
    /// Whether the records' pause stands for a lock of their keys, which an earlier leader has given to a worker.
    var isPausedByLock = false

    /// The member that has the lock, if the records are acquired.
    public var holder: Name? {
        guard case .acquired(let member, _) = state else { return nil }
        return member
    }

    public var isAcquired: Bool { if case .acquired = state { true } else { false } }
    public var isArchiving: Bool { if case .archiving = state { true } else { false } }
    var isBlocking: Bool { state == .blocking }
    /// Whether the records are available, now or after their pause.
    var isWaitingForDelivery: Bool { if case .available = state { true } else { false } }
    /// Whether no fetch has acquired the records since they were admitted or redriven.
    var isUndelivered: Bool { firstPortion == 0 }
    /// The deliveries without the present one.
    var endedDeliveries: Int16 { isAcquired ? deliveries - 1 : deliveries }

    func isAvailable(at now: MonotonicTime) -> Bool {
        guard case .available(let pauseEnd) = state else { return false }
        return pauseEnd <= now
    }

    /// Whether the records wait here for their time. Only those without a timestamp do: the others are deferred until then.
    func isScheduled(at now: MonotonicTime) -> Bool { isUndelivered && isWaitingForDelivery && !isAvailable(at: now) }

    /// Returns the part within `limits`, or nil if there is none.
    func clamped(to limits: Range<Int64>) -> Self? {
        var part = self
        part.offsets = offsets.clamped(to: limits)
        return part.offsets.isEmpty ? nil : part
    }
}

/// The delivery state of one partition for one share group.
public struct InFlightRecords {
    /// With so many ranges no further record gets its first delivery.
    public static var maximumRanges: Int { Threshold.shareRanges.isSmall ? 16 : 10_000 }

    public internal(set) var ranges: [InFlightRange] = []
    /// The first record that the group has not reached. Those below it are in `ranges`, deferred or finished.
    public internal(set) var nextOffset: Int64
    /// How many records were ever rejected or delivered too often, without those that wait for their dead letters.
    public internal(set) var deadCount: Int64 = 0
    /// By how many offsets `rewind(to:)` has ever lowered `nextOffset`.
    public internal(set) var rewoundCount: Int64 = 0
    /// How many offsets the log has ever deleted before the group had finished them.
    public internal(set) var deletedCount: Int64 = 0
    /// Rises with each change that has to be stored. An acquisition is none: see `SharePartition.confirm`.
    public internal(set) var revision = 0

    // The deferred records: see `InFlightRecords+Deferral.swift`.
    var keys: KeyQueues
    /// With so many `keyBytes` the group reaches records with a key only when they are due, and a few at a time.
    public var maximumKeyBytes = Int.max
    var schedule = Schedule()
    /// The part of the last scan for new records that lies behind `nextOffset`.
    var unreached: LogScan?
    /// nil until the first `adopt`.
    var adoptedRules: DeferralRules?

    public init(startingAt offset: Int64) {
        nextOffset = offset
        keys = KeyQueues(startingAt: offset)
    }

    var deferralRules: DeferralRules { adoptedRules ?? DeferralRules() }
    var hasRoomForRange: Bool { ranges.count < Self.maximumRanges }

    /// No unfinished record has a lower offset. Unless records are deferred, it is the first unfinished one.
    public var startOffset: Int64 {
        // The report's offset does not depend on the time.
        min(firstInFlightOffset, deferralReport(wall: WallTime(timestamp: 0)).startOffset)
    }

    var firstInFlightOffset: Int64 { ranges.first?.offsets.lowerBound ?? nextOffset }

    /// Why the first record has died that waits for its dead letter; nil if none does.
    public var firstDeadReason: DeadReason? {
        for range in ranges {
            if case .archiving(let reason) = range.state { return reason }
        }
        return nil
    }

    /// Whether a record that was never delivered waits for its dead letter.
    public var hasUndeliveredDeadRecords: Bool {
        ranges.contains { range in
            guard case .archiving(let reason) = range.state else { return false }
            return reason.isBeforeDelivery
        }
    }

    /// How many records are locked.
    public var acquiredCount: Int64 { count { $0.isAcquired } }

    /// How many records without a timestamp wait for their time.
    public func untimedScheduledCount(at now: MonotonicTime) -> Int64 { count { $0.isScheduled(at: now) } }

    /// When the first scheduled record is due, with or without a timestamp; nil if none is scheduled.
    public func nextScheduledTime(now: MonotonicTime, wall: WallTime) -> WallTime? {
        var next = deferralReport(wall: wall).nextDueTime
        for range in ranges where range.isScheduled(at: now) {
            guard case .available(let start) = range.state else { continue }
            next = min(next ?? .distantFuture, wall + (start - now))
        }
        return next
    }

    /// Counts the records of the matching ranges.
    public func count(where isCounted: (InFlightRange) -> Bool) -> Int64 {
        var total: Int64 = 0
        for range in ranges where isCounted(range) { total += range.offsets.length }
        return total
    }

    /// Whether the acquisition's member still has the locks of all its records.
    public func holds(_ acquisition: Acquisition) -> Bool {
        acquisition.ranges.allSatisfy { range in
            count(in: range.offsets) { $0.holder == acquisition.member } == range.offsets.length
        }
    }

    /// When the next lock or pause ends.
    public func nextDeadline(after now: MonotonicTime) -> MonotonicTime? {
        var next: MonotonicTime?
        for range in ranges {
            switch range.state {
            case .acquired(_, let end): next = min(next ?? end, end)
            case .available(let end) where end > now || range.isPausedByLock: next = min(next ?? end, end)
            case .available, .archiving, .blocking: break
            }
        }
        return next
    }

    /// Applies all acknowledgements or none.
    ///
    /// As in Kafka, those below the first unfinished record succeed without an effect. A renewal there fails, and so
    /// does any acknowledgement in an ordered group, so that a slow worker learns that another has done its job.
    ///
    /// - Parameter recordKeys: the keys of the records that are to be redelivered, by their offsets.
    /// - Throws: INVALID_REQUEST for a record that was never delivered; INVALID_RECORD_STATE for one that the member
    ///   does not hold, or that has to block a key and does not; THROTTLING_QUOTA_EXCEEDED for a redelivery that has
    ///   to be repeated later.
    public mutating func acknowledge(
        _ runs: [AcknowledgementRun], by member: Name, recordKeys: [Int64: KeyHash] = [:], now: MonotonicTime,
        rules: ShareRules
    ) throws(ShareError) {
        try checkRoomForRedeliveries(of: recordKeys)
        for run in runs {
            switch run.action {
            case .resolve(.redeliver): try checkRedelivery(of: run.offsets)
            case .resolve(.skip), .resolve(.unblock): try checkIsBlocking(run.offsets)
            default: try checkLocks(of: run, by: member, rules: rules)
            }
        }
        for run in runs {
            switch run.action {
            case .accept, .resolve(.skip):
                update(run.offsets) { _ in nil }
            case .release(let delayMs):
                update(run.offsets) { Self.released($0, after: delayMs, now: now, rules: rules) }
                keepFailureReason(of: run)
            case .withdraw:
                withdraw(run.offsets, from: member, now: now)
            case .reject:
                update(run.offsets) { _ in .archiving(.rejected) }
                keepFailureReason(of: run)
            case .renew:
                update(run.offsets) { _ in .acquired(by: member, until: now + .milliseconds(rules.lockDuration)) }
                if run.offsets.contains(where: keys.isCurrent) { revision += 1 }
            case .resolve(.redeliver), .resolve(.unblock):
                for offset in run.offsets.clamped(to: 0..<nextOffset) {
                    redeliver(offset, key: recordKeys[offset], now: now)
                }
            }
        }
    }

    private mutating func keepFailureReason(of run: AcknowledgementRun) {
        guard let reason = run.failureReason else { return }
        for index in indices(of: run.offsets) where ranges[index].isArchiving {
            ranges[index].failureReason = reason
        }
    }

    /// Returns the acknowledgements without those of finished records, and without rejections of rejected ones.
    ///
    /// A member without a session sends a request again when it has lost the response. Kafka's clients never do, and
    /// `acknowledge` refuses it as Kafka does. Renewals and offsets that were never delivered stay, to be refused
    /// there. In an ordered group all stay, since a repetition looks like the accept of a worker whose lock has ended.
    public func removingRepetitions(from runs: [AcknowledgementRun]) -> [AcknowledgementRun] {
        guard !deferralRules.isOrdered else { return runs }
        var remaining: [AcknowledgementRun] = []
        for run in runs {
            let mayBeRepeated = run.action != .renew && run.action != .resolve(.skip) && !run.action.isRedelivery
            guard mayBeRepeated, run.offsets.upperBound <= nextOffset else {
                remaining.append(run)
                continue
            }
            for range in ranges[indices(of: run.offsets)] {
                if run.action == .reject, range.state == .archiving(.rejected) { continue }
                var part = run
                part.offsets = run.offsets.clamped(to: range.offsets)
                remaining.append(part)
            }
        }
        return remaining
    }

    /// Ends the locks of a member whose session has ended.
    ///
    /// - Parameter mayStillWork: true unless the member has closed its session itself. It then keeps the locks of keys, because it
    ///   does not know that the session has ended, and another worker would run the same key beside it.
    public mutating func release(heldBy member: Name, mayStillWork: Bool, now: MonotonicTime, rules: ShareRules) {
        for range in ranges where range.holder == member {
            for part in parts(of: range) where !(part.locksKeys && mayStillWork) {
                update(part.offsets) { Self.released($0, now: now, rules: rules) }
            }
        }
    }

    /// Divides an acquired range into runs of records that have the turn in their keys, and runs of others.
    func parts(of range: InFlightRange) -> [(offsets: Range<Int64>, locksKeys: Bool)] {
        guard keys.hasCurrentRecords else { return [(range.offsets, false)] }
        var parts: [(offsets: Range<Int64>, locksKeys: Bool)] = []
        for offset in range.offsets {
            let locksKey = keys.isCurrent(offset)
            if let last = parts.last, last.locksKeys == locksKey {
                parts[parts.count - 1].offsets = last.offsets.lowerBound..<offset + 1
            } else {
                parts.append((offset..<offset + 1, locksKey))
            }
        }
        return parts
    }

    /// Releases the records whose locks have expired, and returns how many these are.
    @discardableResult
    public mutating func expireLocks(now: MonotonicTime, rules: ShareRules) -> Int64 {
        for index in ranges.indices where ranges[index].isAvailable(at: now) { ranges[index].isPausedByLock = false }
        var expired: Int64 = 0
        for range in ranges {
            guard case .acquired(_, let lockEnd) = range.state, lockEnd <= now else { continue }
            update(range.offsets) { Self.released($0, now: now, rules: rules) }
            expired += range.offsets.length
        }
        return expired
    }

    /// Forgets all deliveries from `offset` on, because the log has lost those records. Others that get their offsets
    /// must not inherit a delivery count, a pause or a pending dead letter. An offset that is not below `nextOffset`
    /// changes nothing.
    public mutating func rewind(to offset: Int64) {
        guard (0..<nextOffset).contains(offset) else { return }
        ranges = ranges.compactMap { $0.clamped(to: 0..<offset) }
        keys.rewind(to: offset)
        schedule.rewind(to: offset)
        unreached = nil
        rewoundCount &+= nextOffset - offset
        nextOffset = offset
        revision += 1
    }

    /// Finishes records whose dead letters are durable, or that need none. By the group's rules, those with a key may
    /// block it instead.
    public mutating func archive(_ offsets: Range<Int64>) {
        if deferralRules.blocksKeys { blockKeys(ofDeadRecordsIn: offsets) }
        var count: Int64 = 0
        update(offsets) { range in
            guard range.isArchiving else { return range.state }
            count += range.offsets.length
            return nil
        }
        deadCount &+= count
    }

    /// Finishes a record that compaction has removed while it waited for its dead letter. It does not count as dead.
    public mutating func skipCompacted(_ offset: Int64) {
        update(offset..<offset + 1) { $0.isArchiving ? nil : $0.state }
    }

    private mutating func blockKeys(ofDeadRecordsIn offsets: Range<Int64>) {
        for range in Array(ranges[indices(of: offsets)]) where range.isArchiving {
            for offset in range.offsets.clamped(to: offsets) where keys.isCurrent(offset) {
                update(offset..<offset + 1) { _ in .blocking }
                deadCount &+= 1
            }
        }
    }

    /// Makes a dead or finished record available as if it were new, once its key has no other at a worker. Any other record is on its way already.
    ///
    /// A deferred record looks like a finished one here. The caller has left those out, by `pendingOffsets(in:)`.
    private mutating func redeliver(_ offset: Int64, key: KeyHash?, now: MonotonicTime) {
        let offsets = offset..<offset + 1
        guard let range = ranges[indices(of: offsets)].first else {
            if let key, keys.ordersRedeliveries {
                keys.redeliver(offset, in: key)
                revision += 1
            } else {
                admit(offset, as: .available(from: now))
            }
            return
        }
        guard range.isBlocking else { return }
        update(offsets, addingDeliveries: -Int(range.deliveries)) { _ in .available(from: now) }
    }

    /// Finishes offsets at which the log has nothing to deliver. Records that are held, wait for their dead letters or
    /// block their keys stay.
    ///
    /// - Precondition: they begin at or before `nextOffset`.
    public mutating func skip(_ offsets: Range<Int64>) {
        guard !offsets.isEmpty else { return }
        precondition(offsets.lowerBound <= nextOffset, "no record is passed over unseen")
        update(offsets) { $0.isWaitingForDelivery && !$0.isPausedByLock ? nil : $0.state }
        if offsets.upperBound > nextOffset {
            nextOffset = offsets.upperBound
            revision += 1
        }
    }

    /// Passes the offsets without a job at which the group stands. Once they are deleted, nobody could tell them from jobs.
    public mutating func skipNextOffsets(among empty: [Range<Int64>]) {
        guard let run = empty.last(where: { $0.contains(nextOffset) }) else { return }
        skip(nextOffset..<run.upperBound)
    }

    /// Skips the offsets that were deleted from the log. Deferred ones among them are counted after the next scans.
    public mutating func skipDeleted(below logStartOffset: Int64, skipped: SkippedOffsets = SkippedOffsets()) {
        if logStartOffset > keys.logStartOffset {
            let redeliveryCount = keys.logStartMoved(to: logStartOffset)
            if redeliveryCount > 0 { countDeleted(redeliveryCount) }
            schedule.recount(below: logStartOffset)
        }
        guard firstInFlightOffset < logStartOffset else { return }
        let unreachedCount = skipped.recordCount(from: nextOffset, to: logStartOffset)
        let inFlightCount = count { _ in true }
        skip(firstInFlightOffset..<logStartOffset)
        deletedCount &+= unreachedCount + inFlightCount - count { _ in true }
    }

    /// Counts records that the log has deleted while they waited for their dead letters, or for a redelivery.
    public mutating func countDeleted(_ count: Int64) {
        deletedCount &+= count
        revision += 1
    }

    private func checkRedelivery(of offsets: Range<Int64>) throws(ShareError) {
        let unfinished = ranges[indices(of: offsets)]
        guard !unfinished.contains(where: \.isArchiving) else {
            throw ShareError(.throttlingQuotaExceeded, message: "A record's dead letter is still being written.")
        }
        guard hasRoomForRange || count(in: offsets, where: { _ in true }) == offsets.length else {
            throw ShareError(.throttlingQuotaExceeded, message: "Too many records of the partition wait for workers.")
        }
    }

    /// Only a finished record joins its key and needs room. A dead one that blocks its key has the turn already. If it were
    /// refused too, a partition whose keys are all blocked could never go on.
    private func checkRoomForRedeliveries(of recordKeys: [Int64: KeyHash]) throws(ShareError) {
        guard !recordKeys.isEmpty, keys.ordersRedeliveries else { return }
        let finished = recordKeys.filter { offset, _ in indices(of: offset..<offset + 1).isEmpty }
        guard !finished.isEmpty else { return }
        guard keys.redeliveryCount < Self.maximumRanges, finished.values.allSatisfy(keys.hasRoom) else {
            throw ShareError(.throttlingQuotaExceeded, message: "Too many keys of the partition wait for workers.")
        }
    }

    private func checkIsBlocking(_ offsets: Range<Int64>) throws(ShareError) {
        guard count(in: offsets, where: \.isBlocking) == offsets.length else {
            throw ShareError(.invalidRecordState, message: "The record blocks no key.")
        }
    }

    private func count(in offsets: Range<Int64>, where isCounted: (InFlightRange) -> Bool) -> Int64 {
        var total: Int64 = 0
        for range in ranges[indices(of: offsets)] where isCounted(range) {
            total += range.offsets.clamped(to: offsets).length
        }
        return total
    }

    private func checkLocks(of run: AcknowledgementRun, by member: Name, rules: ShareRules) throws(ShareError) {
        guard run.offsets.upperBound <= nextOffset else {
            throw ShareError(.invalidRequest, message: "Offset \(run.offsets.upperBound - 1) was not delivered.")
        }
        guard run.action != .renew || rules.allowsRenewal else {
            throw ShareError(.invalidRecordState, message: "The group does not allow renewing locks.")
        }
        let isStrict = run.action == .renew || deferralRules.isOrdered
        let checked = isStrict ? run.offsets : run.offsets.clamped(to: firstInFlightOffset..<nextOffset)
        guard count(in: checked, where: { $0.holder == member }) == checked.length else {
            throw ShareError(
                .invalidRecordState,
                message: "The member does not hold all records from \(checked.lowerBound) to \(checked.upperBound - 1)."
            )
        }
    }

    /// The state of records whose delivery has ended without an accept or a reject.
    private static func released(
        _ range: InFlightRange, after delayMs: Int64? = nil, now: MonotonicTime, rules: ShareRules
    ) -> InFlightRange.State {
        guard range.deliveries < rules.deliveryLimit else { return .archiving(.deliveryLimit) }
        let pause = delayMs.map { Interval.milliseconds($0) } ?? rules.pause(afterDeliveries: range.deliveries)
        return .available(from: now + pause)
    }

    /// Returns the indices of the ranges that have some of these offsets.
    func indices(of offsets: Range<Int64>) -> Range<Int> {
        let first = ranges.partitionPoint { $0.offsets.upperBound > offsets.lowerBound }
        guard !offsets.isEmpty else { return first..<first }
        let end = ranges.partitionPoint { $0.offsets.lowerBound >= offsets.upperBound }
        return first..<end
    }

    /// Gives the unfinished records among these offsets another state, and splits the ranges that reach beyond them.
    ///
    /// - Parameters:
    ///   - change: is added to the delivery count of the records whose state changes.
    ///   - nextState: returns the new state of a part of a range, or nil to finish it.
    mutating func update(
        _ offsets: Range<Int64>, addingDeliveries change: Int = 0, nextState: (InFlightRange) -> InFlightRange.State?
    ) {
        // Backwards, so that a split or a removal does not move the ranges that are still to come.
        for index in indices(of: offsets).reversed() {
            let whole = ranges[index]
            guard var part = whole.clamped(to: offsets) else { preconditionFailure("ranges are ordered and not empty") }
            let state = nextState(part)
            guard state != part.state else { continue }

            var replacement: [InFlightRange] = []
            if let before = whole.clamped(to: 0..<offsets.lowerBound) { replacement.append(before) }
            if let state {
                part.state = state
                part.failureReason = nil
                part.isPausedByLock = false
                part.deliveries = Int16(clamping: Int(part.deliveries) + change)
                if part.isAcquired, part.isUndelivered { part.firstPortion = part.offsets.length }
                replacement.append(part)
            } else {
                keys.finish(part.offsets)
            }
            if let after = whole.clamped(to: offsets.upperBound..<Int64.max) { replacement.append(after) }
            ranges.replaceSubrange(index...index, with: replacement)

            // Taking a lock needs no write of its own.
            if case .acquired = state { continue }
            revision += 1
        }
    }
}

extension Range<Int64> {
    public var length: Int64 { upperBound - lowerBound }
}
