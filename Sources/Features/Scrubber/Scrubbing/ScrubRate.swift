import MartletBugInjection
import MartletClocks

/// How fast logs are read.
package struct ScrubRate: Sendable, Equatable {
    /// The number of reads that run at once without a limit. The disk then works while checksums are compared.
    package static let maximumReads = 4
    package static let largestSlice: Int64 = 32 << 20
    private static let smallestSlice: Int64 = 1 << 20
    /// A read counts as at least so many bytes, so that thousands of small logs do not keep a disk busy.
    private static let leastCost: Int64 = 32 << 10

    private let bytesPerSecond: Int64?

    /// - Parameter bytesPerSecond: 0 or less for no limit.
    package init(bytesPerSecond: Int64) { self.bytesPerSecond = bytesPerSecond > 0 ? bytesPerSecond : nil }

    package var concurrentReads: Int { bytesPerSecond == nil ? Self.maximumReads : 1 }

    /// The bytes of one read: about half a second's worth.
    package var sliceBytes: Int64 {
        if Threshold.scrubSlice.isSmall { return 1_024 }
        return min(max((bytesPerSecond ?? .max) / 2, Self.smallestSlice), Self.largestSlice)
    }

    /// How long to wait after a read that has taken the time `elapsed`.
    package func pause(afterReading bytes: Int64, in elapsed: Interval) -> Interval {
        guard let bytesPerSecond else { return .zero }
        return max(.microseconds(max(bytes, Self.leastCost) * 1_000_000 / bytesPerSecond) - elapsed, .zero)
    }
}
