import BugInjection
import Bytes
import KafkaMessages
import KafkaProtocol
import MartletCollections

/// Consecutive records that were delivered, are not finished, and are in the same state.
public struct InFlightRange: Equatable, Sendable {
    /// What the records wait for. Times are milliseconds of a monotonic clock.
    public enum State: Equatable, Sendable {
        case available(from: Int64)
        case acquired(by: Name, until: Int64)
        /// They wait for their dead letters.
        case archiving(wasRejected: Bool)
    }

    public internal(set) var offsets: Range<Int64>
    public internal(set) var deliveries: Int16
    public internal(set) var state: State
    /// How many records were first acquired together with these.
    var firstPortion: Int64

    /// The member that has the lock, if the records are acquired.
    public var holder: Name? {
        guard case .acquired(let member, _) = state else { return nil }
        return member
    }

    public var isAcquired: Bool { if case .acquired = state { true } else { false } }
    public var isArchiving: Bool { if case .archiving = state { true } else { false } }
    /// Whether the records are available, now or after their pause.
    var isWaitingForRetry: Bool { if case .available = state { true } else { false } }

    func isAvailable(at now: Int64) -> Bool {
        guard case .available(let pauseEnd) = state else { return false }
        return pauseEnd <= now
    }

    /// Returns the part within `limits`, or nil if there is none.
    func clamped(to limits: Range<Int64>) -> Self? {
        var part = self
        part.offsets = offsets.clamped(to: limits)
        return part.offsets.isEmpty ? nil : part
    }
}

/// The delivery state of one partition for one share group. `now` is in milliseconds of a monotonic clock.
public struct InFlightRecords: Equatable, Sendable {
    /// With so many ranges no further record gets its first delivery.
    public static var maximumRanges: Int { Threshold.shareRanges.isSmall ? 16 : 10_000 }

    public internal(set) var ranges: [InFlightRange] = []
    /// The first record that was never delivered.
    public internal(set) var nextOffset: Int64
    /// How many records were ever rejected or delivered too often, without those that wait for their dead letters.
    public internal(set) var deadCount: Int64 = 0
    /// By how many offsets `rewind(to:)` has ever lowered `nextOffset`.
    public internal(set) var rewoundCount: Int64 = 0
    /// Rises with each change that has to be stored. An acquisition is none: a restart forgets it.
    public internal(set) var revision = 0

    public init(startingAt offset: Int64) { nextOffset = offset }

    /// The first unfinished record.
    public var startOffset: Int64 { ranges.first?.offsets.lowerBound ?? nextOffset }

    /// Whether some record waits for its dead letter.
    public var hasArchivingRecords: Bool { ranges.contains { $0.isArchiving } }
    /// How many records are locked.
    public var acquiredCount: Int64 { count { $0.isAcquired } }
    /// How many records were delivered and are not finished.
    var unfinishedCount: Int64 { count { _ in true } }

    /// Counts the records of the matching ranges.
    public func count(where isCounted: (InFlightRange) -> Bool) -> Int64 {
        var total: Int64 = 0
        for range in ranges where isCounted(range) { total += range.offsets.length }
        return total
    }

    /// When the next lock or pause ends.
    public func nextDeadline(after now: Int64) -> Int64? {
        var next: Int64?
        for range in ranges {
            switch range.state {
            case .acquired(_, let end): next = min(next ?? end, end)
            case .available(let end) where end > now: next = min(next ?? end, end)
            case .available, .archiving: break
            }
        }
        return next
    }

    /// Applies all acknowledgements or none. As in Kafka, those below the start offset succeed without an effect;
    /// a renewal there fails, so that a slow worker learns of it.
    ///
    /// - Throws: INVALID_REQUEST for a record that was never delivered; INVALID_RECORD_STATE for one that the member
    ///   does not hold.
    public mutating func acknowledge(_ runs: [AcknowledgementRun], by member: Name, now: Int64, rules: ShareRules)
        throws(ShareError)
    {
        for run in runs { try check(run, by: member, rules: rules) }
        for run in runs {
            if run.isWithdrawal {
                withdraw(run.offsets, from: member, now: now)
                continue
            }
            update(run.offsets) { range in
                switch run.type {
                case .accept, .gap: nil
                case .release: Self.released(range, now: now, rules: rules)
                case .reject: .archiving(wasRejected: true)
                case .renew: .acquired(by: member, until: now + rules.lockDuration)
                }
            }
        }
    }

    /// Returns the acknowledgements without those of finished records, and without rejections of rejected ones.
    ///
    /// A member without a session sends a request again when it has lost the response. Kafka's clients never do, and
    /// `acknowledge` refuses it as Kafka does. Renewals and offsets that were never delivered stay, to be refused
    /// there.
    public func removingRepetitions(from runs: [AcknowledgementRun]) -> [AcknowledgementRun] {
        var remaining: [AcknowledgementRun] = []
        for run in runs {
            guard run.type != .renew, run.offsets.upperBound <= nextOffset else {
                remaining.append(run)
                continue
            }
            for range in ranges[indices(of: run.offsets)] {
                if run.type == .reject, range.state == .archiving(wasRejected: true) { continue }
                var part = run
                part.offsets = run.offsets.clamped(to: range.offsets)
                remaining.append(part)
            }
        }
        return remaining
    }

    /// Ends the locks of a member whose session has ended.
    public mutating func release(heldBy member: Name, now: Int64, rules: ShareRules) {
        for range in ranges where range.holder == member {
            update(range.offsets) { Self.released($0, now: now, rules: rules) }
        }
    }

    /// Releases the records whose locks have expired, and returns how many these are.
    @discardableResult
    public mutating func expireLocks(now: Int64, rules: ShareRules) -> Int64 {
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
        rewoundCount &+= nextOffset - offset
        nextOffset = offset
        revision += 1
    }

    /// Finishes records whose dead letters are durable, or that need none.
    public mutating func archive(_ offsets: Range<Int64>) {
        var count: Int64 = 0
        update(offsets) { range in
            guard range.isArchiving else { return range.state }
            count += range.offsets.length
            return nil
        }
        deadCount &+= count
    }

    /// Finishes offsets at which the log has nothing to deliver. Records that are held, or wait for their dead letters,
    /// stay.
    ///
    /// - Precondition: they begin at or before `nextOffset`.
    public mutating func skip(_ offsets: Range<Int64>) {
        guard !offsets.isEmpty else { return }
        precondition(offsets.lowerBound <= nextOffset, "no record is passed over unseen")
        update(offsets) { $0.isWaitingForRetry ? nil : $0.state }
        if offsets.upperBound > nextOffset {
            nextOffset = offsets.upperBound
            revision += 1
        }
    }

    /// Skips the offsets that were deleted from the log, and returns how many of them this has finished.
    public mutating func skipDeleted(below logStartOffset: Int64) -> Int64 {
        guard startOffset < logStartOffset else { return 0 }
        let finishedBefore = nextOffset - unfinishedCount
        skip(startOffset..<logStartOffset)
        let finishedAfter = nextOffset - unfinishedCount
        return finishedAfter - finishedBefore
    }

    private func check(_ run: AcknowledgementRun, by member: Name, rules: ShareRules) throws(ShareError) {
        guard run.offsets.upperBound <= nextOffset else {
            throw ShareError(.invalidRequest, message: "Offset \(run.offsets.upperBound - 1) was not delivered.")
        }
        guard run.type != .renew || rules.allowsRenewal else {
            throw ShareError(.invalidRecordState, message: "The group does not allow renewing locks.")
        }
        let checked = run.type == .renew ? run.offsets : run.offsets.clamped(to: startOffset..<nextOffset)
        var held: Int64 = 0
        for range in ranges[indices(of: checked)] where range.holder == member {
            held += range.offsets.clamped(to: checked).length
        }
        guard held == checked.length else {
            throw ShareError(
                .invalidRecordState,
                message: "The member does not hold all records from \(checked.lowerBound) to \(checked.upperBound - 1)."
            )
        }
    }

    /// The state of records whose delivery has ended without an accept or a reject.
    private static func released(_ range: InFlightRange, now: Int64, rules: ShareRules) -> InFlightRange.State {
        guard range.deliveries < rules.deliveryLimit else { return .archiving(wasRejected: false) }
        return .available(from: now + rules.pause(afterDeliveries: range.deliveries))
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
                part.deliveries = Int16(clamping: Int(part.deliveries) + change)
                replacement.append(part)
            }
            if let after = whole.clamped(to: offsets.upperBound..<Int64.max) { replacement.append(after) }
            ranges.replaceSubrange(index...index, with: replacement)

            // Locks are not stored, so taking or renewing one needs no write.
            if case .acquired = state { continue }
            revision += 1
        }
    }
}

extension Range<Int64> {
    public var length: Int64 { upperBound - lowerBound }
}
