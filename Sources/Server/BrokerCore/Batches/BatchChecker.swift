import MartletBytes
import MartletConfiguration
import MartletKafkaProtocol
import MartletPartitions
import MartletRecords
import MartletRuntime

/// What the `SlowProduce` requests of one shard share to check their batches: the settings, the validator, the worker
/// threads and the codecs' memory.
package final class BatchChecker {
    /// How long a request waits for the schema registry.
    package static let registryTimeout = Interval.seconds(3)

    /// Set by the service of the schema registry.
    package var validator: (any RecordValidator)?
    package let workers: BatchWorkers
    let scratch = CodecScratch()
    /// Whether the broker stops, so that no request may wait for a worker thread any more.
    private(set) var hasEnded = false
    private let loop: EventLoop
    private let view: ClusterView
    private let topics: TopicTable
    private let logs: BrokerConfiguration.Logs
    /// The users whose validation was too costly for the shard in the tick that began at `costlyTick`.
    private var costlyUsers: Set<BatchWorkers.User> = []
    private var costlyTick = MonotonicTime.distantFuture

    init(view: ClusterView, environment: SessionEnvironment, topics: TopicTable) {
        loop = environment.loop
        self.view = view
        self.topics = topics
        logs = view.configuration.atStart.logs
        workers = BatchWorkers(loop: environment.loop, pool: view.context.batchWorkers, quotas: environment.quotas)
    }

    /// Releases the requests that wait for a worker thread, because the broker stops.
    func end() {
        hasEnded = true
        workers.cancelWaitingJobs()
    }

    // MARK: Checks

    /// Returns the check that a batch's traits call for, or nil if its partition can take it as it is.
    func makeCheck(for batch: PendingProduce.Batch, version: Int16) -> BatchCheck? {
        let preparer = preparer(for: batch)
        let validation = batch.traits.contains(.validated) ? rules(of: batch.topic) : nil
        guard preparer != nil || validation != nil else { return nil }
        return BatchCheck(
            slot: batch.slot, topicID: batch.topic.id, validation: validation, preparer: preparer, version: version,
            now: loop.wallTime)
    }

    private func preparer(for batch: PendingProduce.Batch) -> BatchPreparer? {
        if !batch.traits.contains(.usesCodec) {
            // Copying a huge batch for a worker thread would take as long as verifying it.
            guard batch.traits.contains(.inLargeRequest), BatchPreparer.isCheapToRead(batch.records) else { return nil }
        }
        switch topics.destination(batch.topic, batch.partition) {
        case .here, .shard: return BatchPreparer(batch.topic.configuration, logs: logs)
        case .broker, .nobody: return nil
        }
    }

    private func rules(of topic: TopicEntry) -> ValidationRules {
        ValidationRules(
            topic: topic.name, validation: topic.configuration.schemaValidation,
            maximumBatchBytes: topic.configuration.maxMessageBytes,
            maximumDecompressedBytes: view.configuration.current.logs.maximumDecompressedBytes)
    }

    // MARK: Costly users

    /// Leaves the user's further validation in this tick to the worker threads. Otherwise each of the user's
    /// connections could have the shard try in the same tick.
    func markCostlyInThisTick(_ user: BatchWorkers.User) {
        if costlyTick != loop.now {
            costlyTick = loop.now
            costlyUsers = []
        }
        costlyUsers.insert(user)
    }

    /// Whether the user was marked in this tick. Making a user may allocate, so that is done only if anybody was.
    func wasCostlyInThisTick(_ user: @autoclosure () -> BatchWorkers.User) -> Bool {
        costlyTick == loop.now && costlyUsers.contains(user())
    }
}
