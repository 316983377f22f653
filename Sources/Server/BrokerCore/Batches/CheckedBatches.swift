import Bytes
import KafkaProtocol
import Partitions
import Records
import Runtime

/// The batches of one produce request that are checked already. It is kept while the request is postponed.
package final class CheckedBatches {
    /// How many bytes the batches of one request may have together after they were rebuilt.
    private static let maximumRebuiltBytes = 128 << 20

    /// The CPU time that validating the request may still take on worker threads.
    var validationTime = Interval.seconds(2)
    /// How long the request has waited for the schema registry.
    var registryWait = Interval.zero
    /// The schemas that the last check lacked, until they are requested from the registry.
    var needs: (any ValidationNeeds)?
    let parts = ProduceParts()
    private var outcomes: [Int: (topicID: UUID, outcome: BatchCheck.Outcome)] = [:]
    private var rebuiltBytes = 0
    private let loop: EventLoop

    init(_ loop: EventLoop) { self.loop = loop }

    deinit { if rebuiltBytes > 0 { loop.chargeMemory(-rebuiltBytes) } }

    /// nil if the batch is still to be checked. The topic may have been deleted and created again meanwhile.
    func outcome(at slot: Int, of topic: TopicEntry) -> BatchCheck.Outcome? {
        outcomes[slot].flatMap { $0.topicID == topic.id ? $0.outcome : nil }
    }

    func prepared(at slot: Int32, of topic: TopicEntry) -> PreparedBatch? {
        if case .passed(let prepared)? = outcome(at: Int(slot), of: topic) { prepared } else { nil }
    }

    func note(_ outcome: BatchCheck.Outcome, of check: BatchCheck) {
        var outcome = outcome
        switch outcome {
        case .undecided(let lacking):
            needs = lacking
            return
        case .passed(let prepared?) where prepared.rebuiltBytes > 0:
            if rebuiltBytes + prepared.rebuiltBytes > CheckedBatches.maximumRebuiltBytes {
                outcome = .refused(.messageTooLarge, .init(message: "The request is too large in the topics' codecs."))
            } else {
                rebuiltBytes += prepared.rebuiltBytes
                loop.chargeMemory(prepared.rebuiltBytes)
            }
        case .passed, .refused: break
        }
        outcomes[check.slot] = (check.topicID, outcome)
    }
}
