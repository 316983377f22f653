import MartletBytes
import MartletKafkaProtocol
import MartletLogging
import MartletPartitions
import MartletReplication
import MartletRuntime

/// Lets the coordinators of one shard append before the writes of a tick, and notifies them when their batches are
/// committed or have failed.
package final class PartitionWriter {

    package let loop: EventLoop
    /// Runs jobs that wait for the disk.
    package let pool: BlockingPool
    let log = Logger(label: "broker")
    private let shard: ShardIndex
    private var actions: [() -> Void] = []
    private var waiters: [UInt64: (Acknowledgement.Outcome) -> Void] = [:]
    private var nextNumber: UInt64 = 1

    init(loop: EventLoop, pool: BlockingPool, shard: ShardIndex) {
        self.loop = loop
        self.pool = pool
        self.shard = shard
    }

    /// Runs `action` before the next writes, where it may stage batches.
    ///
    /// A batch must not be staged after the writes of a tick:
    ///
    /// 1. The tick writes what is staged, and delivers acknowledgements.
    /// 2. An acknowledgement lets a coordinator make its next decision, and it stages the batch at once.
    /// 3. The tick ends and frees the batch's memory, before the next tick writes from it.
    package func beforeWrites(_ action: @escaping () -> Void) {
        actions.append(action)
        loop.requestEndOfTick()
    }

    /// Runs the actions of `beforeWrites`, including those that they add. The shard calls it before the writes of a
    /// tick.
    func appendDecisions() {
        while !actions.isEmpty {
            let due = exchange(&actions, with: [])
            for action in due { action() }
        }
    }

    /// Stages a batch. Returns false, and `completion` never runs, if the partition does not take it.
    package func append(
        _ batch: Buffer, to hosted: HostedPartition, completion: @escaping (Acknowledgement.Outcome) -> Void
    ) -> Bool {
        let token = token(completion)
        let isStaged = hosted.appender.append(ownBatch: batch, token)
        if !isStaged { waiters[token.request] = nil }
        return isStaged
    }

    /// Stages a batch. `completion` runs in any case; without an error when all in-sync replicas have the batch.
    package func commit(_ batch: Buffer, to hosted: HostedPartition, completion: @escaping (ErrorCode) -> Void) {
        let isStaged = append(batch, to: hosted) { outcome in
            switch outcome {
            case .committed: completion(.none)
            case .failed(let failure): completion(failure.errorCode)
            }
        }
        if !isStaged { completion(.kafkaStorageError) }
    }

    /// A token whose one acknowledgement goes to `completion`.
    package func token(_ completion: @escaping (Acknowledgement.Outcome) -> Void) -> AcknowledgementToken {
        let number = nextNumber
        nextNumber += 1
        waiters[number] = completion
        return AcknowledgementToken(
            shard: shard, slot: 0, session: AcknowledgementToken.coordinatorSession, request: number)
    }

    /// Passes the acknowledgement of one of this writer's tokens to its completion.
    func acknowledged(_ acknowledgement: Acknowledgement) {
        let completion = waiters.removeValue(forKey: acknowledgement.token.request)
        completion?(acknowledgement.outcome)
    }
}
