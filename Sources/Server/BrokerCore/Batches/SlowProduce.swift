import MartletBugInjection
import MartletBytes
import MartletKafkaProtocol
import MartletPartitions
import MartletRecords
import MartletRuntime

/// A produce request that may take a shard too long for one tick: it is large, or has batches that must be validated,
/// decompressed or recompressed (`BatchTraits`).
///
///     checking ──▶ appending ──▶ awaitingOutcomes
///         └──────────────────────────▲         with only one part, as nearly all requests have
///
/// A *part* is about 8 MiB of batches. A timeout appends all remaining batches as one part. A stale connection ends
/// the request after the current part. `awaitingOutcomes` waits for the disk and the followers.
///
/// The request is served in *turns*; most need only one. Between two turns it is postponed: its frame stays in the
/// connection, which delivers nothing behind it. So no later request overtakes it, and a connection has at most one
/// such request before `awaitingOutcomes`. The frame is parsed once. But each turn looks the topics up and authorizes
/// them again, since a topic may have been deleted, or a permission revoked, in between.
///
/// None of this state is stored. If the broker crashes or the connection closes, the client gets no response:
///
/// - In `checking`, no log has any of the batches. A job that waits for a worker thread is cancelled.
/// - In `appending`, the batches of earlier parts may be in their logs, and the others never get there. Kafka does not
///   append to several partitions atomically either.
/// - In `awaitingOutcomes`, any batch may be in its log, as with a plain request.
///
/// `WriteRoute` says which of the appended batches survive kill -9 and a power loss. The client sends all batches
/// again. If the producer is idempotent, the logs recognize the duplicates.
final class SlowProduce {
    private enum State {
        /// Nothing is appended yet. The shard runs each `BatchCheck` that is cheap. Between turns the request waits for
        /// a worker thread that runs the others, or for the schema registry.
        case checking
        /// The batches before `nextSlot` are appended, and each turn appends one more part. A batch whose topic has
        /// changed meanwhile, as by being created again, is checked first.
        case appending(nextSlot: Int)
        /// The frame is consumed. Each part waits in the session's `ProduceQueue` like a request of its own, but only
        /// the last one gets a response, with the outcomes of all.
        case awaitingOutcomes
    }

    /// How far a turn has come with the checks.
    private enum CheckProgress {
        case complete
        case postponed
        /// The request may not wait any longer, so the unchecked batches are refused with a retriable error. The
        /// connection closes after the response.
        case timedOut
    }

    private typealias UncheckedBatch = (check: BatchCheck, records: UnsafeRawBufferPointer)

    /// How long the shard runs checks in one turn before it leaves the rest to a worker thread.
    private static let timeOnShard = Interval.milliseconds(10)
    /// How long a request waits for worker threads at most, whatever its timeout is.
    private static let workerTimeout = Interval.seconds(60)
    /// How many bytes the batches may have together after they were rebuilt in their topics' codecs.
    private static let maximumRebuiltBytes = 128 << 20
    /// A part ends with the batch that reaches this size, which a shard can append and write in one tick.
    private static var partBytes: Int { Threshold.produceParts.isSmall ? 256 : 8 << 20 }

    private let loop: EventLoop
    private let checker: BatchChecker
    private let layout: ProduceLayout
    private var state = State.checking

    /// The finished checks by slot. Each is valid only for the topic with that ID.
    private var checks: [Int: (topicID: UUID, outcome: BatchCheck.Outcome)] = [:]
    /// The size of the rebuilt batches in `checks`. It is charged to the memory budget of the connections.
    private var rebuiltBytes = 0
    /// The schemas that the last check lacked, until they are requested from the registry.
    private var missingSchemas: (any ValidationNeeds)?
    /// The outcomes of the parts that are complete, by slot. Parts complete in their order.
    private var outcomesOfParts: [ProducedPartition] = []

    private let workerDeadline: MonotonicTime
    private var registryWaitLeft = BatchChecker.registryTimeout
    /// The CPU time that validation may still take on worker threads.
    private var validationTimeLeft = Interval.seconds(2)

    private init(_ layout: ProduceLayout, shard: ShardContext) {
        self.layout = layout
        loop = shard.loop
        checker = shard.batches
        workerDeadline = loop.now + min(layout.timeout, SlowProduce.workerTimeout)
    }

    deinit { releaseChecks() }

    // MARK: Turns

    /// Takes the first turn of a request that is parsed and authorized.
    @inline(never)
    static func start(_ pending: PendingProduce, context: RequestContext) {
        let produce = SlowProduce(pending.layout(in: context.request), shard: context.shard)
        produce.takeTurn(pending, context: context)
    }

    /// Takes a further turn, now that the connection has delivered the frame again.
    @inline(never)
    func resume(_ context: RequestContext) {
        let session = context.session
        session.postponedProduce = nil
        let pending = session.beginProduce(context.request, timeout: layout.timeout)
        pending.restore(layout, of: context.request, table: context.topics, recent: &session.recentTopics)
        if let error = ProduceHandler.authorize(pending, context: context) {
            // The permission for the transaction was revoked. The batches of earlier parts get the error too, although
            // they are appended: a producer cannot commit after it, so the transaction is aborted with them.
            ProduceHandler.refuse(pending, with: error, on: session)
            beginAwaitingOutcomes()
            return
        }
        takeTurn(pending, context: context)
    }

    private func takeTurn(_ pending: PendingProduce, context: RequestContext) {
        let batches = pending.batches
        let progress = check(batches, of: pending, context: context)
        guard progress != .postponed else { return }
        for batch in batches {
            guard case .refused(let error, let details)? = outcome(ofSlot: batch.slot, in: batch.topic) else {
                continue
            }
            pending.refuse(batch, with: error, details: details)
        }
        switch state {
        case .checking:
            countRefusals(among: batches)
            let requestBytes = context.session.usage.requestBytes
            appendPart(of: pending, from: 0, quotaBytes: requestBytes, after: progress, context: context)
        case .appending(let nextSlot):
            appendPart(of: pending, from: nextSlot, quotaBytes: 0, after: progress, context: context)
        case .awaitingOutcomes:
            preconditionFailure("a frame that is consumed is not delivered again")
        }
    }

    /// Leaves the frame in the connection, and returns the function that leads to the next turn.
    private func postpone(_ session: ClientSession) -> () -> Void {
        session.postponedProduce = self
        return session.postpone()
    }

    // MARK: Checking

    private func check(
        _ batches: [PendingProduce.Batch], of pending: PendingProduce, context: RequestContext
    ) -> CheckProgress {
        var unchecked: ArraySlice<UncheckedBatch> = []
        for batch in batches where outcome(ofSlot: batch.slot, in: batch.topic) == nil {
            guard let check = checker.makeCheck(for: batch, version: pending.version) else { continue }
            unchecked.append((check, batch.records))
        }
        let arrival = pending.times.arrived
        // The schemas that a worker thread lacked may have been loaded since.
        if let needs = missingSchemas, checker.validator?.lacks(needs, arrival: arrival) == false {
            missingSchemas = nil
        }
        let schemas = pending.traits.contains(.validated) ? checker.validator?.snapshot(arrival: arrival) : nil
        checkOnShard(&unchecked, schemas: schemas, context: context)

        let needs = missingSchemas.take()
        if unchecked.isEmpty { return .complete }
        if let needs { return waitForRegistry(toLoad: needs, for: unchecked, session: context.session) }
        return waitForWorker(toCheck: unchecked, schemas: schemas, context: context)
    }

    /// Checks the first batches as long as that is cheap, and removes them from `unchecked`.
    private func checkOnShard(
        _ unchecked: inout ArraySlice<UncheckedBatch>, schemas: (any ValidationSnapshot)?, context: RequestContext
    ) {
        if schemas != nil, checker.wasCostlyInThisTick(context.batchUser) { return }
        let deadline = MonotonicTime.current() + SlowProduce.timeOnShard
        while missingSchemas == nil, let batch = unchecked.first {
            guard MonotonicTime.current() < deadline,
                let outcome = batch.check.runIfCheap(
                    on: batch.records, schemas: schemas, until: deadline, scratch: checker.scratch)
            else {
                if schemas != nil { checker.markCostlyInThisTick(context.batchUser) }
                return
            }
            record(outcome, of: batch.check)
            if missingSchemas == nil { unchecked.removeFirst() }
        }
    }

    private func waitForRegistry(
        toLoad needs: any ValidationNeeds, for unchecked: ArraySlice<UncheckedBatch>, session: ClientSession
    ) -> CheckProgress {
        checker.validator?.load(needs)
        guard let validator = checker.validator, registryWaitLeft > .zero else {
            giveUp(on: unchecked, message: "The schema registry cannot be read now.")
            return .timedOut
        }
        countTimeOfTurn(session)
        let resume = postpone(session)
        let start = loop.now
        validator.whenLoaded { [self] in
            registryWaitLeft = registryWaitLeft - (loop.now - start)
            resume()
        }
        return .postponed
    }

    private func waitForWorker(
        toCheck unchecked: ArraySlice<UncheckedBatch>, schemas: (any ValidationSnapshot)?, context: RequestContext
    ) -> CheckProgress {
        guard loop.now < workerDeadline, !checker.hasEnded else {
            let message = "The batch has waited too long behind other costly ones, or for its client's request quota."
            giveUp(on: unchecked, message: message)
            return .timedOut
        }
        let session = context.session
        let job = BatchJob(copyingFirstOf: unchecked, schemas: schemas, validationTime: validationTimeLeft)
        let quota = session.usage.meter?.limits.request
        countTimeOfTurn(session)
        let resume = postpone(session)
        let timeLeft = workerDeadline - loop.now
        session.busy.cancel = checker.workers.run(job, for: context.batchUser, quota: quota, within: timeLeft) {
            [self] result in
            if let result {
                for (check, outcome) in result.outcomes { record(outcome, of: check) }
                validationTimeLeft = result.validationTime
            }
            resume()
        }
        return .postponed
    }

    /// Counts this turn against the client's quota of time, since the next turn is measured anew. The client is paused
    /// only after the last one.
    private func countTimeOfTurn(_ session: ClientSession) {
        var ignored = Throttle()
        session.usage.countTime(into: &ignored, quotas: session.quotas)
    }

    /// Refuses batches with an error after which every client knows that nothing was stored, and sends them again.
    private func giveUp(on unchecked: ArraySlice<UncheckedBatch>, message: String) {
        let details = ProduceErrorDetails(message: message, reason: nil)
        for batch in unchecked { record(.refused(.notEnoughReplicas, details), of: batch.check) }
    }

    // MARK: Outcomes of checks

    /// Returns the outcome of a batch's check, unless that was for a deleted topic of the same name.
    private func outcome(ofSlot slot: Int, in topic: TopicEntry) -> BatchCheck.Outcome? {
        guard let check = checks[slot], check.topicID == topic.id else { return nil }
        return check.outcome
    }

    private func record(_ outcome: BatchCheck.Outcome, of check: BatchCheck) {
        var outcome = outcome
        switch outcome {
        case .undecided(let needs):
            missingSchemas = needs
            return
        case .passed(let prepared?) where prepared.rebuiltBytes > 0:
            if rebuiltBytes + prepared.rebuiltBytes > SlowProduce.maximumRebuiltBytes {
                let details = ProduceErrorDetails(
                    message: "The request is too large in the topics' codecs.",
                    reason: "the request is too large after recompression for compression.type")
                outcome = .refused(.messageTooLarge, details)
            } else {
                rebuiltBytes += prepared.rebuiltBytes
                loop.chargeMemory(prepared.rebuiltBytes)
            }
        case .passed, .refused:
            break
        }
        checks[check.slot] = (check.topicID, outcome)
    }

    /// Lets the validator count the refused batches of its topics.
    private func countRefusals(among batches: [PendingProduce.Batch]) {
        for batch in batches where batch.traits.contains(.validated) {
            guard case .refused? = outcome(ofSlot: batch.slot, in: batch.topic) else { continue }
            checker.validator?.countRefusal()
        }
    }

    private func releaseChecks() {
        checks.removeAll()
        if rebuiltBytes > 0 { loop.chargeMemory(-rebuiltBytes) }
        rebuiltBytes = 0
    }

    // MARK: Appending

    /// Appends the batches from `firstSlot` on that make up one part, and responds if no other part follows.
    ///
    /// - Parameter quotaBytes: what this turn counts against the client's quota of bytes.
    private func appendPart(
        of pending: PendingProduce, from firstSlot: Int, quotaBytes: Int, after progress: CheckProgress,
        context: RequestContext
    ) {
        let session = context.session
        // After a timeout the connection closes, so there is no further turn.
        let partBytes = progress == .timedOut ? Int.max : SlowProduce.partBytes
        let part = pending.slots(from: firstSlot, reaching: partBytes)
        pending.skipBatches(outside: part)
        let result = ProduceHandler.append(pending, context: context) { slot, topic in
            guard case .passed(let prepared)? = outcome(ofSlot: slot, in: topic) else { return nil }
            return prepared
        }
        if result == .staleConnection {
            // The later batches get the error of those that found the connection stale.
            pending.refuseBatches(from: part.upperBound, with: .notEnoughReplicas)
        } else if part.upperBound < layout.batches.count {
            continueInNextTick(after: part, of: pending, quotaBytes: quotaBytes, session: session)
            return
        }

        if case .appending = state {
            pending.completion = { [self] lastPart in
                lastPart.replaceFirstOutcomes(with: outcomesOfParts)
                return .wholeRequest
            }
        }
        ProduceHandler.respond(to: pending, quotaBytes: quotaBytes, on: session)
        // The connection closes after a timeout, because a log takes any sequence from a producer that it does not
        // know. If it stayed open:
        //
        // 1. The check of a new producer's sequence 0 times out.
        // 2. Sequence 1, which is already in the connection, is appended and acknowledged.
        // 3. The client takes sequence 0 for a duplicate, though it was never stored.
        if progress == .timedOut { session.close("a batch could not be checked in time") }
        if result == .staleConnection { session.close(ProduceHandler.staleConnectionReason) }
        beginAwaitingOutcomes()
    }

    private func continueInNextTick(
        after part: Range<Int>, of pending: PendingProduce, quotaBytes: Int, session: ClientSession
    ) {
        state = .appending(nextSlot: part.upperBound)
        pending.completion = { [self] completed in
            outcomesOfParts += completed.outcomes(in: part)
            return .earlierPart
        }
        // The client is paused only after the last part: a paused connection would not deliver the frame again.
        _ = session.usage.countProduce(pending, bytes: quotaBytes, quotas: session.quotas)
        session.awaitOutcomes(of: pending)
        let resume = postpone(session)
        loop.scheduleInLaterTick(resume)
    }

    private func beginAwaitingOutcomes() {
        state = .awaitingOutcomes
        releaseChecks()
    }
}

extension RequestContext {
    fileprivate var batchUser: BatchWorkers.User { BatchWorkers.User(principal, clientID: request.clientID) }
}
