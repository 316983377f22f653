/// Tells whether a peer that holds memory is *stalled*: whether it has sent or read less than a thirty-second of that memory
/// within a timeout. So a slow peer that keeps going is left alone, and a byte now and then does not help.
public struct TransferProgress: Sendable {
    /// The timeout of a broker's servers.
    public static let usualStallTimeout = Interval.seconds(3)

    /// When the peer has last made enough progress.
    private var progressedAt: MonotonicTime
    private var bytesMovedSince = 0

    public init(now: MonotonicTime) { progressedAt = now }

    /// Counts further bytes that the peer has sent or read.
    public mutating func record(movedBytes: Int, heldBytes: Int, now: MonotonicTime) {
        bytesMovedSince += movedBytes
        if bytesMovedSince > heldBytes / 32 { self = TransferProgress(now: now) }
    }

    public func isStalled(after timeout: Interval, now: MonotonicTime) -> Bool { now - progressedAt >= timeout }
}
