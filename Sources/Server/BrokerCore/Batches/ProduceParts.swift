import BugInjection
import KafkaProtocol
import Partitions

/// Divides a large produce request into parts that a shard appends and writes within its time for one request.
///
/// The request is served once for each part, in successive ticks. The parts wait for their commits like separate requests.
/// Only the last one gets a response, with the outcomes of all. Nearly all requests are one part.
final class ProduceParts {
    /// A part ends with the batch that reaches this size.
    private static var bytes: Int { Threshold.produceParts.isSmall ? 256 : 8 << 20 }

    /// The first slot of the current part.
    private var start = 0
    /// The slot behind the current part; nil if that is the last one.
    private var end: Int?
    /// The outcomes of the parts that are complete, by slot. Parts complete in their order.
    private var outcomes: [ProducedPartition] = []

    var isFirst: Bool { start == 0 }

    /// Leaves only the batches of the next part to be appended.
    ///
    /// - Parameter isLast: whether the part has all remaining batches, whatever their size.
    func begin(_ pending: PendingProduce, isLast: Bool) {
        end = isLast ? nil : pending.slot(behind: ProduceParts.bytes, from: start)
        pending.leaveOut(before: start, from: end)
    }

    /// Called when the part is appended. Returns whether another one follows.
    ///
    /// - Parameter mayContinue: if false, the later batches keep an error after which clients send them again.
    func finish(_ pending: PendingProduce, mayContinue: Bool) -> Bool {
        guard let end, mayContinue else {
            if !isFirst {
                pending.completion = { [self] last in
                    last.restore(outcomes)
                    return true
                }
            }
            return false
        }
        pending.completion = { [self, start] part in
            outcomes += part.outcomes(in: start..<end)
            return false
        }
        start = end
        return true
    }
}
