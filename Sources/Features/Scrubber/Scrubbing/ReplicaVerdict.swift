import MartletLogStorage

extension LogDigest {
    /// The ranges that both digests have read completely, and in which they differ.
    package func differences(from other: LogDigest) -> [Range<Int64>] {
        let coarser = offsets.count >= other.offsets.count ? self : other
        return coarser.ranges.filter { range in
            guard let own = sum(of: range), let others = other.sum(of: range) else { return false }
            return own != others
        }
    }
}

/// What a replica concludes about its own intact batches from those of the other replicas.
package struct ReplicaVerdict: Equatable {
    /// A majority of all replicas agrees on other batches, so these count as damaged.
    package private(set) var outvoted: [Range<Int64>] = []
    /// The replicas differ, and no majority agrees. Nothing tells which is right.
    package private(set) var undecided: [Range<Int64>] = []

    package init() {}

    /// Judges the next range of offsets.
    ///
    /// - Parameter replicaCount: includes this replica, and those that have sent no digest.
    package mutating func add(own: LogDigest, others: [LogDigest], replicaCount: Int) {
        for range in own.ranges {
            guard let sum = own.sum(of: range) else { continue }
            let votes = others.compactMap { $0.sum(of: range) } + [sum]
            guard votes.contains(where: { $0 != sum }) else { continue }
            let majority = votes.first { vote in 2 * votes.count { $0 == vote } > replicaCount }
            if majority == nil {
                undecided.appendJoining(range)
            } else if majority != sum {
                outvoted.appendJoining(range)
            }
        }
    }
}

extension [Range<Int64>] {
    /// The same offsets, as sorted ranges that do not touch.
    package var coalesced: Self {
        sorted { $0.lowerBound < $1.lowerBound }.reduce(into: []) { $0.appendJoining($1) }
    }

    fileprivate mutating func appendJoining(_ range: Range<Int64>) {
        guard let last, last.upperBound >= range.lowerBound else { return append(range) }
        self[count - 1] = last.lowerBound..<Swift.max(last.upperBound, range.upperBound)
    }
}
