import Bytes

/// What one fetch acquires in one partition, batch by batch.
public struct Acquisition: Sendable {
    /// What a fetch asks for, in records.
    public struct Demand: Sendable {
        /// It takes no further batch after so many.
        public var wanted: Int64
        /// It takes no more, even if that is a part of a batch.
        public var limit: Int64
        /// A range of the response takes no further batch after so many.
        public let rangeLength: Int64
        /// Whether the fetch has no record yet. Records near their delivery limit go only to such a fetch, and alone.
        public var isEmpty = true

        public init(maxRecords: Int32, batchSize: Int32, cutsBatches: Bool) {
            limit = min(cutsBatches ? Int64(maxRecords) : .max, Int64(InFlightRecords.maximumRanges))
            (wanted, rangeLength) = (Int64(maxRecords), batchSize > 0 ? Int64(batchSize) : .max)
        }

        public var isMet: Bool { min(wanted, limit) <= 0 }

        mutating func take(_ count: Int64) { (wanted, limit, isEmpty) = (wanted - count, limit - count, false) }
    }

    public let member: Name
    /// What is left for other partitions.
    public private(set) var demand: Demand
    /// What is left for this one.
    public private(set) var allowance: Demand
    /// In the order of their offsets.
    public private(set) var ranges: [(offsets: Range<Int64>, deliveries: Int16)] = []
    /// Whether it has only records near their delivery limit.
    fileprivate var isShrunk = false

    init(by member: Name, _ demand: Demand, allowance: Demand) {
        (self.member, self.demand, self.allowance) = (member, demand, allowance)
    }

    fileprivate mutating func shrink(to portion: Int64) {
        (isShrunk, demand.limit, allowance.limit) = (true, 0, min(allowance.limit, portion))
    }

    /// - Returns: the first of the offsets, as many as it may take.
    fileprivate mutating func take(_ offsets: Range<Int64>, deliveries: Int16) -> Range<Int64> {
        let taken = offsets.lowerBound..<offsets.lowerBound + min(offsets.length, allowance.limit)
        if let last = ranges.last, last.offsets.upperBound == taken.lowerBound, last.deliveries == deliveries,
            last.offsets.length < demand.rangeLength
        {
            ranges[ranges.count - 1].offsets = last.offsets.lowerBound..<taken.upperBound
        } else {
            ranges.append((taken, deliveries))
        }
        demand.take(taken.length)
        allowance.take(taken.length)
        return taken
    }
}

extension InFlightRecords {
    /// How many offsets below `end` can be acquired now.
    func availableCount(below end: Int64, now: Int64) -> Int64 {
        count { $0.isAvailable(at: now) && $0.offsets.lowerBound < end }
            + (ranges.count < Self.maximumRanges ? max(end - nextOffset, 0) : 0)
    }

    /// The first offsets from `offset` on that the acquisition can take, if the log has them.
    public func nextAvailable(from offset: Int64, for acquisition: Acquisition, now: Int64, _ rules: ShareRules)
        -> Range<Int64>?
    {
        guard !acquisition.allowance.isMet else { return nil }
        let rest = offset..<Int64.max
        if let range = ranges[indices(of: rest)].first(where: { acquisition.accepts($0, now: now, rules) }) {
            return range.offsets.clamped(to: rest)
        }
        return takesNewRecords(acquisition) && offset <= nextOffset ? nextOffset..<Int64.max : nil
    }

    /// Acquires what is available of the offsets of one batch.
    ///
    /// - Precondition: they begin at or before `nextOffset`.
    public mutating func acquire(
        _ batch: Range<Int64>, into acquisition: inout Acquisition, now: Int64, _ rules: ShareRules
    ) {
        precondition(batch.lowerBound <= nextOffset, "no record is passed over unseen")
        let state = InFlightRange.State.acquired(by: acquisition.member, until: now + rules.lockDuration)
        if batch.lowerBound < nextOffset {
            for range in Array(ranges[indices(of: batch)])
            where acquisition.allowance.limit > 0 && acquisition.accepts(range, now: now, rules) {
                if let portion = rules.shrunkPortion(of: range) { acquisition.shrink(to: portion) }
                update(
                    acquisition.take(range.offsets.clamped(to: batch), deliveries: range.deliveries &+ 1), deliveries: 1
                ) { _ in state }
            }
        }
        guard batch.upperBound > nextOffset, acquisition.allowance.limit > 0, takesNewRecords(acquisition) else {
            return
        }
        var taken = acquisition.take(nextOffset..<batch.upperBound, deliveries: 1)
        if let last = ranges.last, last.offsets.upperBound == nextOffset, last.deliveries == 1, last.state == state {
            taken = ranges.removeLast().offsets.lowerBound..<taken.upperBound
        }
        ranges.append(InFlightRange(offsets: taken, deliveries: 1, state: state, firstPortion: taken.length))
        nextOffset = taken.upperBound
    }

    /// Acquires what is available of a batch from which compaction has removed records, and finishes the offsets between them.
    ///
    /// - Parameter present: the offsets that have a record, in ascending order.
    /// - Precondition: `batch` begins at or before `nextOffset`.
    public mutating func acquire(
        _ batch: Range<Int64>, withRecordsAt present: [Range<Int64>], into acquisition: inout Acquisition, now: Int64,
        _ rules: ShareRules
    ) {
        var position = batch.lowerBound
        for run in present {
            let offsets = run.clamped(to: position..<batch.upperBound)
            if offsets.isEmpty { continue }
            skip(position..<offsets.lowerBound)
            guard acquisition.allowance.limit > 0 else { return }
            acquire(offsets, into: &acquisition, now: now, rules)
            guard offsets.upperBound <= nextOffset else { return }
            position = offsets.upperBound
        }
        skip(position..<batch.upperBound)
    }

    /// Takes back an acquisition that its member has not heard of. It does not count as a delivery.
    public mutating func withdraw(_ acquisition: Acquisition, now: Int64) {
        for range in acquisition.ranges { withdraw(range.offsets, from: acquisition.member, now: now) }
    }

    mutating func withdraw(_ offsets: Range<Int64>, from member: Name, now: Int64) {
        update(offsets, deliveries: -1) { $0.holder == member ? .available(from: now) : $0.state }
    }

    private func takesNewRecords(_ acquisition: Acquisition) -> Bool {
        !acquisition.isShrunk && ranges.count < Self.maximumRanges
    }
}

extension Acquisition {
    fileprivate func accepts(_ range: InFlightRange, now: Int64, _ rules: ShareRules) -> Bool {
        guard range.isAvailable(at: now) else { return false }
        if isShrunk { return range.deliveries &+ 1 == ranges.last?.deliveries }
        return demand.isEmpty || rules.shrunkPortion(of: range) == nil
    }
}
