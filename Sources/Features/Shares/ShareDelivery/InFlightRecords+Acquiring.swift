import MartletBytes
import MartletClocks

extension InFlightRecords {
    /// A record that has been available for longer goes before those with lower offsets.
    private static let starvationTime = Interval.milliseconds(100)

    /// How many offsets below `end` can be acquired now.
    public func availableCount(below end: Int64, now: MonotonicTime) -> Int64 {
        let retries = count { $0.isAvailable(at: now) && $0.offsets.lowerBound < end }
        guard fetchesTakeNewRecords else { return retries }
        return retries + max(end - nextOffset, 0)
    }

    /// The offset at which a fetch begins to look for records, of which it may read those below `end`.
    ///
    /// That is the start, except in a group with deferrals whose workers are behind. There it is the record that has been
    /// available for the longest time. Otherwise a frequent key with a backlog would always have the lowest offset, and a
    /// worker that takes one record at a time would get no other key.
    public func firstOffsetToAcquire(below end: Int64, now: MonotonicTime) -> Int64 {
        guard deferralRules.needsScan else { return 0 }
        var oldest = (offset: Int64(0), availableSince: now - Self.starvationTime)
        for range in ranges where range.offsets.lowerBound < end {
            guard case .available(let since) = range.state, since < oldest.availableSince else { continue }
            oldest = (range.offsets.lowerBound, since)
        }
        return oldest.offset
    }

    /// The first offsets from `offset` on that the acquisition can take, if the log has them.
    public func nextAvailable(from offset: Int64, for acquisition: Acquisition, now: MonotonicTime, rules: ShareRules)
        -> Range<Int64>?
    {
        guard !acquisition.allowance.isMet else { return nil }
        let rest = offset..<Int64.max
        if let range = ranges[indices(of: rest)].first(where: { acquisition.accepts($0, now: now, rules: rules) }) {
            return range.offsets.clamped(to: rest)
        }
        guard takesNewRecords(acquisition), offset <= nextOffset else { return nil }
        return nextOffset..<Int64.max
    }

    /// The offset behind the first `count` available records among `offsets`, or before a larger gap between them.
    public func endOfCluster(in offsets: Range<Int64>, count: Int64, largestGap: Int64, now: MonotonicTime) -> Int64 {
        var end = offsets.lowerBound
        var remaining = count
        for index in indices(of: offsets) where ranges[index].isAvailable(at: now) {
            let available = ranges[index].offsets.clamped(to: offsets)
            guard remaining > 0, available.lowerBound - end <= largestGap else { break }
            end = available.lowerBound + min(available.length, remaining)
            remaining -= available.length
        }
        return end
    }

    /// Acquires what is available of the offsets of one batch.
    ///
    /// - Precondition: they begin at or before `nextOffset`.
    public mutating func acquire(
        _ batch: Range<Int64>, into acquisition: inout Acquisition, now: MonotonicTime, rules: ShareRules
    ) {
        precondition(batch.lowerBound <= nextOffset, "no record is passed over unseen")
        let lock = InFlightRange.State.acquired(by: acquisition.member, until: now + .milliseconds(rules.lockDuration))

        // Records that were delivered before, or admitted. The loop changes `ranges`, so it runs over a copy.
        if batch.lowerBound < nextOffset {
            for range in Array(ranges[indices(of: batch)]) {
                guard acquisition.allowance.hardLimit > 0 else { break }
                guard acquisition.accepts(range, now: now, rules: rules) else { continue }
                if let portion = rules.shrunkPortion(of: range) { acquisition.shrink(to: portion) }
                let taken = acquisition.take(range.offsets.clamped(to: batch), deliveries: range.deliveries &+ 1)
                update(taken, addingDeliveries: 1) { _ in lock }
            }
        }

        // Records that get their first delivery.
        if batch.upperBound > nextOffset, acquisition.allowance.hardLimit > 0, takesNewRecords(acquisition) {
            let taken = acquisition.take(nextOffset..<batch.upperBound, deliveries: 1)
            addFirstDeliveries(below: taken.upperBound, lock: lock)
        }
    }

    /// Acquires what is available of a batch from which compaction has removed records, and finishes the offsets
    /// between them.
    ///
    /// - Parameter present: the offsets that have a record, in ascending order.
    /// - Precondition: `batch` begins at or before `nextOffset`.
    public mutating func acquire(
        _ batch: Range<Int64>, withRecordsAt present: [Range<Int64>], into acquisition: inout Acquisition,
        now: MonotonicTime, rules: ShareRules
    ) {
        var position = batch.lowerBound
        for run in present {
            let offsets = run.clamped(to: position..<batch.upperBound)
            if offsets.isEmpty { continue }
            skip(position..<offsets.lowerBound)
            guard acquisition.allowance.hardLimit > 0 else { return }
            acquire(offsets, into: &acquisition, now: now, rules: rules)
            guard offsets.upperBound <= nextOffset else { return }
            position = offsets.upperBound
        }
        skip(position..<batch.upperBound)
    }

    /// Takes back an acquisition that its member has not heard of. It does not count as a delivery.
    public mutating func withdraw(_ acquisition: Acquisition, now: MonotonicTime) {
        for range in acquisition.ranges { withdraw(range.offsets, from: acquisition.member, now: now) }
    }

    mutating func withdraw(_ offsets: Range<Int64>, from member: Name, now: MonotonicTime) {
        update(offsets, addingDeliveries: -1) { $0.holder == member ? .available(from: now) : $0.state }
    }

    private var fetchesTakeNewRecords: Bool { hasRoomForRange && !deferralRules.needsScan }

    private func takesNewRecords(_ acquisition: Acquisition) -> Bool { fetchesTakeNewRecords && !acquisition.isShrunk }

    /// Locks the records from `nextOffset` to `end`. Consecutive batches under the same lock become one range.
    private mutating func addFirstDeliveries(below end: Int64, lock: InFlightRange.State) {
        var offsets = nextOffset..<end
        if let last = ranges.last, last.offsets.upperBound == nextOffset, last.deliveries == 1, last.state == lock {
            ranges.removeLast()
            offsets = last.offsets.lowerBound..<end
        }
        ranges.append(InFlightRange(offsets: offsets, deliveries: 1, state: lock, firstPortion: offsets.length))
        nextOffset = end
    }
}
