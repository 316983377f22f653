/// Refuses local producers until mirroring of a partition has ended, and then admits their batches in order.
struct MirrorWriteFence {
    /// For how long after a refusal a producer is expected to send the batch again. Clients wait for a second at most.
    private static let timeoutMs: Int64 = 10_000
    private static let capacity = 10_000

    /// The partition's mirroring state in the metadata.
    struct Terms {
        /// The offset from which it accepts local writes; `max` while the partition is mirrored.
        let firstOwnOffset: Int64
        /// The error for producers until then.
        let refusal: ProduceErrorDetails
    }

    var terms: Terms
    var firstOwnOffset: Int64 { terms.firstOwnOffset }
    /// The earliest refused batch of each producer. A log takes any sequence from a producer that it does not know, so a later
    /// batch could overtake that one, which its client would then take for a duplicate.
    private var awaited: [Int64: (epoch: Int16, sequence: Int32, untilMs: Int64)] = [:]

    init(_ terms: Terms) { self.terms = terms }

    /// Whether a client's batch may be appended to a log that ends at `logEndOffset`.
    ///
    /// - Parameter now: milliseconds of a monotonic clock.
    mutating func admits(producer: Int64, epoch: Int16, sequence: Int32, logEndOffset: Int64, now: Int64) -> Bool {
        let earlier = awaited[producer].flatMap { $0.epoch == epoch && now < $0.untilMs ? $0 : nil }
        if logEndOffset >= firstOwnOffset {
            if let earlier, sequence > earlier.sequence { return false }
            awaited[producer] = nil
            return true
        }
        if awaited.count >= MirrorWriteFence.capacity { awaited.removeAll() }
        if producer >= 0 {
            awaited[producer] = (epoch, min(sequence, earlier?.sequence ?? .max), now + MirrorWriteFence.timeoutMs)
        }
        return false
    }
}
