import MartletBytes
import MartletClocks

/// What one fetch acquires in one partition, batch by batch.
public struct Acquisition: Sendable {
    /// How many more records a fetch takes.
    public struct Demand: Sendable {
        /// After so many records it begins no further batch.
        var softLimit: Int64
        /// It takes no more records than these, even if that leaves a part of a batch.
        var hardLimit: Int64
        /// After so many records a range of the response is extended by no further batch.
        let rangeLength: Int64
        /// Whether the fetch has a record already, from any partition.
        public private(set) var hasRecords = false

        /// Makes the demand of a ShareFetch. It `splitsBatches` in the acquire mode `record_limit` (KIP-1206).
        public init(maxRecords: Int32, batchSize: Int32, splitsBatches: Bool) {
            let ceiling = Int64(InFlightRecords.maximumRanges)
            softLimit = Int64(maxRecords)
            hardLimit = splitsBatches ? min(softLimit, ceiling) : ceiling
            rangeLength = batchSize > 0 ? Int64(batchSize) : .max
        }

        /// The records until the nearer limit. It is negative if the last batch went past the soft one.
        public var remaining: Int64 { min(softLimit, hardLimit) }
        public var isMet: Bool { remaining <= 0 }

        mutating func take(_ count: Int64) {
            softLimit -= count
            hardLimit -= count
            hasRecords = true
        }
    }

    /// Consecutive acquired records with the same delivery count, which includes this delivery.
    public struct AcquiredRange: Sendable {
        public fileprivate(set) var offsets: Range<Int64>
        public let deliveries: Int16
    }

    public let member: Name
    /// What the fetch still takes from all partitions together.
    public private(set) var demand: Demand
    /// What it may still take from this partition, whose locks it shares with other members.
    public private(set) var allowance: Demand
    /// What it has taken, in the order of the offsets.
    public private(set) var ranges: [AcquiredRange] = []
    /// Whether it has only records near their delivery limit.
    private(set) var isShrunk = false

    init(by member: Name, demand: Demand, allowance: Demand) {
        self.member = member
        self.demand = demand
        self.allowance = allowance
    }

    /// Whether the records of `range` can be delivered again with this fetch.
    ///
    /// Records near their delivery limit are not mixed with others. If one of them crashes its worker, all that were
    /// delivered with it lose a delivery too.
    func accepts(_ range: InFlightRange, now: MonotonicTime, rules: ShareRules) -> Bool {
        guard range.isAvailable(at: now) else { return false }
        if isShrunk { return range.deliveries &+ 1 == ranges.last?.deliveries }
        return !demand.hasRecords || rules.shrunkPortion(of: range) == nil
    }

    /// Limits the fetch to `portion` more records of this partition, and to none of any other.
    mutating func shrink(to portion: Int64) {
        isShrunk = true
        demand.hardLimit = 0
        allowance.hardLimit = min(allowance.hardLimit, portion)
    }

    /// Takes as many of the first `offsets` as the allowance permits, and returns those.
    mutating func take(_ offsets: Range<Int64>, deliveries: Int16) -> Range<Int64> {
        let count = min(offsets.length, allowance.hardLimit)
        let taken = offsets.lowerBound..<offsets.lowerBound + count
        if let last = ranges.last, last.offsets.upperBound == taken.lowerBound, last.deliveries == deliveries,
            last.offsets.length < demand.rangeLength
        {
            ranges[ranges.count - 1].offsets = last.offsets.lowerBound..<taken.upperBound
        } else {
            ranges.append(AcquiredRange(offsets: taken, deliveries: deliveries))
        }
        demand.take(count)
        allowance.take(count)
        return taken
    }
}
