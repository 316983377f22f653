import KafkaProtocol
import Partitions

/// Divides a large produce request into parts that a shard appends and writes within its time for one request.
///
/// The request is served once for each part, after the part before has its outcomes. Only the last time does it get a
/// response, with the outcomes of all parts. Nearly all requests are one part.
struct ProduceParts {
    /// A part ends with the batch that reaches this size.
    private static let bytes = 8 << 20

    /// The outcomes of the earlier parts, by slot.
    private var outcomes: [ProducedPartition] = []
    /// The slot behind the current part; nil if that is the last one.
    private var partEnd: Int?

    var isFirst: Bool { outcomes.isEmpty }

    /// Leaves only the batches of the next part to be appended.
    ///
    /// - Parameter isLast: whether the part has all remaining batches, whatever their size.
    mutating func begin(_ pending: PendingProduce, isLast: Bool) {
        partEnd = isLast ? nil : pending.slot(behind: ProduceParts.bytes, from: outcomes.count)
        pending.leaveOut(before: outcomes.count, from: partEnd)
    }

    /// Called when the part is appended. Returns whether another one follows.
    ///
    /// - Parameter mayContinue: if false, the later batches keep an error after which clients send them again.
    func end(_ pending: PendingProduce, mayContinue: Bool) -> Bool {
        pending.restore(outcomes)
        return partEnd != nil && mayContinue
    }

    /// - Parameter all: the outcomes of all slots, when those of the current part are known.
    mutating func finish(_ all: [ProducedPartition]) { outcomes = Array(all.prefix(partEnd ?? all.count)) }
}
