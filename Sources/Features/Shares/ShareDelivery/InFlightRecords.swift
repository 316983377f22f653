import BugInjection
import Bytes
import KafkaMessages
import KafkaProtocol
import MartletCollections

/// Consecutive records that were delivered, are not finished, and are in the same state.
public struct InFlightRange: Equatable, Sendable {
    /// Times are milliseconds of a monotonic clock.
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

    public var holder: Name? { if case .acquired(let member, _) = state { member } else { nil } }
    public var isArchiving: Bool { if case .archiving = state { true } else { false } }
    var isWaitingForRetry: Bool { isAvailable(at: .max) }

    func isAvailable(at now: Int64) -> Bool { if case .available(...now) = state { true } else { false } }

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

    public func count(where isCounted: (InFlightRange) -> Bool) -> Int64 {
        ranges.reduce(0) { isCounted($1) ? $0 + $1.offsets.length : $0 }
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
    /// - Throws: INVALID_REQUEST for a record that was never delivered; INVALID_RECORD_STATE for one that the member does not hold.
    public mutating func acknowledge(_ runs: [AcknowledgementRun], by member: Name, now: Int64, _ rules: ShareRules)
        throws(ShareError)
    {
        for run in runs { try check(run, by: member, rules) }
        for run in runs {
            if run.isWithdrawal {
                withdraw(run.offsets, from: member, now: now)
                continue
            }
            update(run.offsets) { range in
                switch run.type {
                case .accept, .gap: nil
                case .release: Self.released(range, now: now, rules)
                case .reject: .archiving(wasRejected: true)
                case .renew: .acquired(by: member, until: now + rules.lockDuration)
                }
            }
        }
    }

    /// Returns the acknowledgements without those of finished records, and without rejections of rejected ones.
    ///
    /// A member without a session sends a request again when it has lost the response. Kafka's clients never do, and
    /// `acknowledge` refuses it as Kafka does. Renewals and offsets that were never delivered stay, to be refused there.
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
    public mutating func release(heldBy member: Name, now: Int64, _ rules: ShareRules) {
        for range in ranges where range.holder == member {
            update(range.offsets) { Self.released($0, now: now, rules) }
        }
    }

    public mutating func expireLocks(now: Int64, _ rules: ShareRules) {
        for range in ranges {
            if case .acquired(_, ...now) = range.state { update(range.offsets) { Self.released($0, now: now, rules) } }
        }
    }

    /// Forgets all deliveries from `offset` on, because the log has lost those records. Others that get their offsets must not
    /// inherit a delivery count, a pause or a pending dead letter. An offset that is not below `nextOffset` changes nothing.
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
        update(offsets) {
            if $0.isArchiving { count += $0.offsets.length }
            return $0.isArchiving ? nil : $0.state
        }
        deadCount &+= count
    }

    /// Finishes offsets at which the log has nothing to deliver. Records that are held, or wait for their dead letters, stay.
    ///
    /// - Precondition: they begin at or before `nextOffset`.
    public mutating func skip(_ offsets: Range<Int64>) {
        guard !offsets.isEmpty else { return }
        precondition(offsets.lowerBound <= nextOffset, "no record is passed over unseen")
        update(offsets) { $0.isWaitingForRetry ? nil : $0.state }
        if offsets.upperBound > nextOffset { (nextOffset, revision) = (offsets.upperBound, revision + 1) }
    }

    private func check(_ run: AcknowledgementRun, by member: Name, _ rules: ShareRules) throws(ShareError) {
        guard run.offsets.upperBound <= nextOffset else {
            throw ShareError(.invalidRequest, "Offset \(run.offsets.upperBound - 1) was not delivered.")
        }
        guard run.type != .renew || rules.allowsRenewal else {
            throw ShareError(.invalidRecordState, "The group does not allow renewing locks.")
        }
        let open = run.type == .renew ? run.offsets : run.offsets.clamped(to: startOffset..<nextOffset)
        let held = ranges[indices(of: open)].reduce(0) {
            $1.holder == member ? $0 + $1.offsets.clamped(to: open).length : $0
        }
        guard held == open.length else {
            throw ShareError(
                .invalidRecordState,
                "The member does not hold all records from \(open.lowerBound) to \(open.upperBound - 1).")
        }
    }

    private static func released(_ range: InFlightRange, now: Int64, _ rules: ShareRules) -> InFlightRange.State {
        range.deliveries < rules.deliveryLimit
            ? .available(from: now + rules.pause(afterDeliveries: range.deliveries)) : .archiving(wasRejected: false)
    }

    /// Of the ranges that have some of these offsets.
    func indices(of offsets: Range<Int64>) -> Range<Int> {
        let first = ranges.partitionPoint { $0.offsets.upperBound > offsets.lowerBound }
        return first..<(offsets.isEmpty ? first : ranges.partitionPoint { $0.offsets.lowerBound >= offsets.upperBound })
    }

    /// Gives the unfinished records among these offsets another state; nil finishes them.
    mutating func update(
        _ offsets: Range<Int64>, deliveries change: Int16 = 0, _ next: (InFlightRange) -> InFlightRange.State?
    ) {
        for index in indices(of: offsets).reversed() {
            let whole = ranges[index]
            guard var part = whole.clamped(to: offsets) else { preconditionFailure("ranges are ordered and not empty") }
            let state = next(part)
            guard state != part.state else { continue }
            (part.state, part.deliveries) = (state ?? part.state, Int16(clamping: Int(part.deliveries) + Int(change)))
            let parts = [
                whole.clamped(to: 0..<offsets.lowerBound), state == nil ? nil : part,
                whole.clamped(to: offsets.upperBound..<Int64.max),
            ]
            ranges.replaceSubrange(index...index, with: parts.compactMap(\.self))
            if state == nil || part.holder == nil { revision += 1 }
        }
    }
}

extension Range<Int64> {
    public var length: Int64 { upperBound - lowerBound }
}
