import Bytes
import KafkaProtocol
import MartletConfiguration
import Partitions
import Records
import Runtime

/// Validates, decompresses and recompresses the batches of one shard's produce requests before any is appended.
///
/// The shard does what is cheap. For the rest the request is postponed, which keeps the order of its connection's
/// requests, and is served again after each turn on a worker thread.
package final class BatchChecker {
    enum Result {
        /// Refused batches are marked in the request.
        ///
        /// - Parameter hasGivenUp: whether a batch was refused for now, so that the client sends it again.
        case checked(CheckedBatches, hasGivenUp: Bool)
        /// Nothing was changed.
        case postponed
    }

    private typealias Unchecked = (check: BatchCheck, field: UnsafeRawBufferPointer)

    /// How long the shard works on a request before it leaves the rest to a worker thread.
    private static let timeOnShard = Interval.milliseconds(10)
    /// How long a request waits for worker threads at most, whatever its timeout is.
    private static let workerTimeout = Interval.seconds(60)

    /// How long a request waits for the schema registry.
    package static let registryTimeout = Interval.seconds(3)

    /// Set by the service of the schema registry.
    package var validator: (any RecordValidator)?
    private let loop: EventLoop
    private let view: ClusterView
    private let topics: TopicTable
    private let logs: BrokerConfiguration.Logs
    package let workers: BatchWorkers
    private let scratch = CodecScratch()
    /// The users whose validation was too costly for the shard in the tick that began at that time.
    private var costly: (tick: MonotonicTime, users: Set<BatchWorkers.User>) = (.distantFuture, [])
    private var hasEnded = false

    init(_ view: ClusterView, _ environment: SessionEnvironment, _ topics: TopicTable) {
        (loop, self.view, self.topics) = (environment.loop, view, topics)
        logs = view.configuration.atStart.logs
        workers = BatchWorkers(loop: environment.loop, pool: view.context.batchWorkers, quotas: environment.quotas)
    }

    /// The broker stops.
    func end() {
        hasEnded = true
        workers.cancelWaitingJobs()
    }

    /// - Parameter timeout: how long the client waits for the response.
    func check(_ pending: PendingProduce, timeout: Interval, _ context: RequestContext) -> Result {
        let (session, batches) = (context.session, pending.batches)
        let checked = session.order.takeCheckedBatches() ?? CheckedBatches(loop)
        let isLarge = context.request.isLargeProduce
        var unchecked = batches.compactMap { batch -> Unchecked? in
            guard checked.outcome(at: batch.slot, of: batch.topic) == nil else { return nil }
            return check(for: batch, version: pending.version, isOfLargeRequest: isLarge).map { ($0, batch.records) }
        }[...]
        // A worker thread may have lacked what has arrived meanwhile.
        if let needs = checked.needs, validator?.lacks(needs, arrival: pending.times.arrived) == false {
            checked.needs = nil
        }
        let schemas = pending.needsValidation ? validator?.snapshot(arrival: pending.times.arrived) : nil
        runOnShard(&unchecked, schemas, checked, context)
        var problem = ""
        if let needs = checked.needs.take(), !unchecked.isEmpty {
            validator?.load(needs)
            if awaitRegistry(checked, session) { return .postponed }
            problem = "The schema registry cannot be read now."
        } else if !unchecked.isEmpty {
            if awaitWorker(unchecked, schemas, checked, timeout: timeout, context) { return .postponed }
            problem = "The batch has waited too long behind other costly ones, or for its client's request quota."
        }
        let givenUp = Set(unchecked.map(\.check.slot))
        for batch in batches {
            if givenUp.contains(batch.slot) {
                // Every client sends again after this error, and knows that nothing was stored.
                refuse(batch, .notEnoughReplicas, .init(message: problem), pending, checked, context)
            } else if case .refused(let error, let details)? = checked.outcome(at: batch.slot, of: batch.topic) {
                refuse(batch, error, details, pending, checked, context)
            }
        }
        checked.parts.begin(pending, isLast: !givenUp.isEmpty)
        return .checked(checked, hasGivenUp: !givenUp.isEmpty)
    }

    /// nil if the batch needs no costly work.
    private func check(for batch: PendingProduce.Batch, version: Int16, isOfLargeRequest: Bool) -> BatchCheck? {
        let topic = batch.topic
        var preparer: BatchPreparer?
        // Copying a huge batch for a worker thread would take as long as verifying it.
        if topic.setsCompression || BatchAttributes(ofBatch: batch.records)?.isCompressed == true
            || isOfLargeRequest && BatchPreparer.isCheapToRead(batch.records)
        {
            switch topics.destination(topic, batch.partition) {
            case .here, .shard: preparer = BatchPreparer(topic.configuration, logs: logs)
            case .broker, .nobody: break
            }
        }
        guard preparer != nil || topic.validatesSchemas else { return nil }
        return BatchCheck(
            slot: batch.slot, topicID: topic.id, validation: topic.validatesSchemas ? rules(of: topic) : nil,
            preparer: preparer, version: version, now: loop.wallClockMs)
    }

    private func rules(of topic: TopicEntry) -> ValidationRules {
        ValidationRules(
            topic: topic.name, validation: topic.configuration.schemaValidation,
            maximumBatchBytes: topic.configuration.maxMessageBytes,
            maximumDecompressedBytes: view.configuration.current.logs.maximumDecompressedBytes)
    }

    /// Checks the first batches as long as that is cheap, and removes them from `unchecked`.
    private func runOnShard(
        _ unchecked: inout ArraySlice<Unchecked>, _ schemas: (any ValidationSnapshot)?, _ checked: CheckedBatches,
        _ context: RequestContext
    ) {
        // Otherwise each of a user's connections could have the shard try in the same tick.
        if schemas != nil, costly.tick == loop.now, costly.users.contains(context.batchUser) { return }
        let deadline = MonotonicTime.current() + BatchChecker.timeOnShard
        while checked.needs == nil, let (check, field) = unchecked.first {
            guard MonotonicTime.current() < deadline,
                let outcome = check.runIfCheap(field, schemas, until: deadline, scratch)
            else {
                if costly.tick != loop.now { costly = (loop.now, []) }
                if schemas != nil { costly.users.insert(context.batchUser) }
                return
            }
            checked.note(outcome, of: check)
            if checked.needs == nil { unchecked.removeFirst() }
        }
    }

    // MARK: Waiting

    /// Returns false if the request has waited long enough.
    private func awaitRegistry(_ checked: CheckedBatches, _ session: ClientSession) -> Bool {
        guard let validator, checked.registryWait < BatchChecker.registryTimeout else { return false }
        let (began, resume) = (loop.now, postpone(checked, session))
        validator.whenLoaded { [loop] in
            checked.registryWait = checked.registryWait + (loop.now - began)
            resume()
        }
        return true
    }

    /// Returns false if the request has waited long enough.
    private func awaitWorker(
        _ unchecked: ArraySlice<Unchecked>, _ schemas: (any ValidationSnapshot)?, _ checked: CheckedBatches,
        timeout: Interval, _ context: RequestContext
    ) -> Bool {
        let session = context.session
        let deadline = (session.order.postponedSince ?? loop.now) + min(timeout, BatchChecker.workerTimeout)
        guard loop.now < deadline, !hasEnded else { return false }
        var (copies, bytes): ([(check: BatchCheck, field: Buffer)], Int) = ([], 0)
        for (check, field) in unchecked where bytes < BatchJob.enoughBytes {
            copies.append((check, Buffer(copying: field)))
            bytes += field.count
        }
        let job = BatchJob(batches: copies, schemas: schemas, validationTime: checked.validationTime)
        let (quota, resume) = (session.usage.meter?.limits.request, postpone(checked, session))
        session.busy.cancel = workers.run(job, for: context.batchUser, quota: quota, within: deadline - loop.now) {
            if let result = $0 {
                for (check, outcome) in result.outcomes { checked.note(outcome, of: check) }
                checked.validationTime = result.validationTime
            }
            resume()
        }
        return true
    }

    private func postpone(_ checked: CheckedBatches, _ session: ClientSession) -> () -> Void {
        // The request is measured anew when it is served again.
        var throttle = Throttle()
        session.usage.countTime(&throttle, session.quotas)
        return session.postpone(keeping: checked)
    }

    private func refuse(
        _ batch: PendingProduce.Batch, _ error: ErrorCode, _ details: ProduceErrorDetails, _ pending: PendingProduce,
        _ checked: CheckedBatches, _ context: RequestContext
    ) {
        pending.refuse(batch, error, details)
        guard batch.topic.validatesSchemas, checked.parts.isFirst else { return }
        validator?.noteRefusal(details, topic: batch.topic, client: context.request.clientID)
    }
}

extension Request {
    /// Whether verifying the batches may take a shard too long, even if they are not compressed.
    var isLargeProduce: Bool { body.count > 4 << 20 }
}

extension RequestContext {
    fileprivate var batchUser: BatchWorkers.User { BatchWorkers.User(principal, clientID: request.clientID) }
}
