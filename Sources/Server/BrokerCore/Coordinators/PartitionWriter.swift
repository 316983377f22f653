import Bytes
import KafkaProtocol
import MartletLogging
import Partitions
import Replication
import Runtime

/// Lets the coordinators of one shard append before the writes of a tick, and notifies them when their batches are
/// committed or have failed.
package final class PartitionWriter {
    /// The session number in acknowledgements for coordinators. Sessions of connections have numbers from 1 on.
    private static let coordinators: UInt64 = 0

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

    /// Runs `action` before the next writes. A batch must not be staged behind the writes of a tick, where
    /// acknowledgements are delivered, because its memory ends with the tick.
    package func beforeWrites(_ action: @escaping () -> Void) {
        actions.append(action)
        loop.requestTick()
    }

    /// To be called before the writes of a tick.
    func appendDecisions() {
        while !actions.isEmpty {
            for action in exchange(&actions, with: []) { action() }
        }
    }

    /// Stages a batch. Returns false, and `then` never runs, if the partition does not take it.
    package func append(_ batch: Buffer, to hosted: HostedPartition, then: @escaping (Acknowledgement.Outcome) -> Void)
        -> Bool
    {
        let token = token(then)
        if hosted.appender.append(ownBatch: batch, token) { return true }
        waiters[token.request] = nil
        return false
    }

    /// Stages a batch. `then` runs in any case; without an error when all in-sync replicas have the batch.
    package func commit(_ batch: Buffer, to hosted: HostedPartition, then: @escaping (ErrorCode) -> Void) {
        let isTaken = append(batch, to: hosted) { outcome in
            if case .failed(let failure) = outcome { then(failure.errorCode) } else { then(.none) }
        }
        if !isTaken { then(.kafkaStorageError) }
    }

    /// A token whose one acknowledgement goes to `then`.
    package func token(_ then: @escaping (Acknowledgement.Outcome) -> Void) -> AcknowledgementToken {
        defer { nextNumber += 1 }
        waiters[nextNumber] = then
        return AcknowledgementToken(shard: shard, slot: 0, session: PartitionWriter.coordinators, request: nextNumber)
    }

    /// Passes an acknowledgement to its coordinator. Returns false if the acknowledgement is for a connection.
    func handle(_ acknowledgement: Acknowledgement) -> Bool {
        guard acknowledgement.token.session == PartitionWriter.coordinators else { return false }
        waiters.removeValue(forKey: acknowledgement.token.request)?(acknowledgement.outcome)
        return true
    }
}
