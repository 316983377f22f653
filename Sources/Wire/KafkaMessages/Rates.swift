/// Records and bytes per second, over the last five seconds.
package typealias Rates = DescribeUsageResponse.Rates

extension Rates {
    package mutating func add(_ other: Rates) {
        recordsIn += other.recordsIn
        bytesIn += other.bytesIn
        bytesOut += other.bytesOut
    }
}

extension Sequence<Rates> {
    package var sum: Rates { reduce(into: Rates()) { $0.add($1) } }
}

extension Sequence<DescribeUsageResponse.RateSample> {
    /// The sum for each time, oldest first.
    package var merged: [Element] {
        Dictionary(grouping: self, by: \.timeMs).sorted { $0.key < $1.key }.map { time, samples in
            var sample = Element()
            sample.timeMs = time
            sample.rates = samples.map(\.rates).sum
            return sample
        }
    }
}
