import MartletAuthorization
import MartletBytes
import MartletCollections
import MartletCoordination
import MartletKafkaProtocol
import MartletMetadata
import MartletPartitions
import MartletQuotas
import MartletRecords
import MartletReplication
import MartletRuntime

/// Produce, versions 3 to 13. Versions 0 to 2 are advertised, because librdkafka expects them, but they are refused.
///
/// Version 5 added the log start offset; 8 record errors and a message; 9 flexible encoding; 10 current leader and node
/// endpoints (KIP-951); 11 the error TRANSACTION_ABORTABLE. From 12 on a batch adds its partition to its transaction
/// (KIP-890); 13 replaced topic names by IDs.
///
/// A plain request is appended within one call of `handle`. A request becomes a `SlowProduce` if it exceeds 4 MiB,
/// or if its batches need a codec or a validation against schemas. That takes the same steps over several ticks. The
/// steps are inlined, so that a plain request pays for no calls, closures or reference counts between them.
///
/// A batch's *slot* is its index in the request. It is *due* unless it is refused, or is in another part of a
/// `SlowProduce`.
enum ProduceHandler {
    /// Returns what the check of a slot's batch has prepared for the append, if anything.
    typealias PreparedBatches = (_ slot: Int, _ topic: TopicEntry) -> PreparedBatch?

    enum AppendResult {
        /// Each batch was passed to its partition, or refused.
        case done
        /// A transactional producer has replaced this connection, which has to be closed after the response.
        case staleConnection
    }

    static let staleConnectionReason = "the producer has a newer connection"

    static func handle(_ context: RequestContext) throws {
        let session = context.session
        if context.shard.partitions.requestGate.holds(bytes: context.request.body.count) {
            waitAtGate(context)
            return
        }
        if let postponed = session.postponedProduce {
            postponed.resume(context)
            return
        }
        let pending = try parse(context)
        pending.countBatches(in: &session.counters)
        if let error = authorize(pending, context: context) {
            refuse(pending, with: error, on: session)
            return
        }
        if pending.traits.needsCheck {
            SlowProduce.start(pending, context: context)
            return
        }
        let result = append(pending, context: context, prepared: { _, _ in nil })
        respond(to: pending, quotaBytes: session.usage.requestBytes, on: session)
        if result == .staleConnection { session.close(staleConnectionReason) }
    }

    /// Leaves the request in its connection, and has it served again when the disks have room.
    @inline(never)
    private static func waitAtGate(_ context: RequestContext) {
        let session = context.session
        let resume = session.postpone()
        context.shard.partitions.requestGate.wait(
            session: session.identity.number, bytes: context.request.body.count, resume: resume)
    }

    // MARK: Parsing

    @inline(__always)
    private static func parse(_ context: RequestContext) throws -> PendingProduce {
        let request = context.request
        let session = context.session
        let topics = context.shard.topics
        var reader = try ProduceRequestReader(
            UnsafeRawBufferPointer(request.body), version: request.version,
            maximumElements: RequestLimits(topics).partitions)
        // The client's timeout is meant for replication. Kafka does not count the local disk in it, so here the disk
        // has at least 5 seconds.
        let timeout = Interval.milliseconds(max(Int64(reader.timeoutMs), 5_000))
        let pending = session.beginProduce(request, timeout: timeout)
        try pending.read(&reader, of: request, table: topics, recent: &session.recentTopics)
        return pending
    }

    // MARK: Authorizing

    /// Marks the topics to which the client may not write, and records that it uses the others.
    ///
    /// - Returns: the error of all batches, if the request is refused as a whole.
    @inline(__always)
    static func authorize(_ pending: PendingProduce, context: RequestContext) -> ErrorCode? {
        let session = context.session
        if session.identity.isRestricted { pending.authorize(session.identity.access) }
        pending.recordTopics(in: &session.usage.activity)
        if pending.traits.contains(.transactional), !mayWrite(toTransaction: pending.transactionalID, context: context)
        {
            return .transactionalIdAuthorizationFailed
        }
        guard (-1...1).contains(pending.acks) else { return .invalidRequiredAcks }
        return nil
    }

    @inline(never)
    private static func mayWrite(toTransaction id: UnsafeRawBufferPointer?, context: RequestContext) -> Bool {
        guard let id else { return false }
        guard context.session.identity.isRestricted else { return true }
        return context.may(.write, on: .transactionalID(String(decoding: id, as: UTF8.self)))
    }

    // MARK: Appending

    /// Passes each batch that is due to its partition, which may be on another shard.
    @inline(__always)
    static func append(_ pending: PendingProduce, context: RequestContext, prepared: PreparedBatches) -> AppendResult {
        if let id = pending.transactionalID {
            return append(pending, toTransaction: id, context: context, prepared: prepared)
        }
        let host = context.shard.partitions
        let sessionNumber = context.session.identity.number
        let owner = context.stateOwner
        pending.forEachDueBatch(on: host) { slot, topic, partition, records in
            let options = makeOptions(
                forSlot: slot, in: pending, session: sessionNumber, owner: owner, prepared: prepared(slot, topic),
                records: records, partition: partition, of: topic, on: host)
            return append(records, to: partition, of: topic, options: options, on: host)
        }
        return .done
    }

    @inline(never)
    private static func append(
        _ pending: PendingProduce, toTransaction idBytes: UnsafeRawBufferPointer, context: RequestContext,
        prepared: PreparedBatches
    ) -> AppendResult {
        let id = Name(String(decoding: idBytes, as: UTF8.self))
        let host = context.shard.partitions
        let handler = context.shard.transactionalProduce
        let sessionNumber = context.session.identity.number
        let owner = context.stateOwner
        var result = AppendResult.done
        pending.forEachDueBatch(on: host) { slot, topic, partition, records in
            let options = makeOptions(
                forSlot: slot, in: pending, session: sessionNumber, owner: owner, prepared: prepared(slot, topic),
                records: records, partition: partition, of: topic, on: host)
            switch handler?.append(records, id: id, options: options, to: partition, of: topic, from: context.session) {
            case .accepted(let outcome)?:
                return outcome
            case .staleConnection?:
                result = .staleConnection
                return ProducedPartition(index: partition, error: .notEnoughReplicas)
            case .unhandled?, nil:
                return append(records, to: partition, of: topic, options: options, on: host)
            }
        }
        return result
    }

    @inline(__always)
    private static func append(
        _ records: UnsafeMutableRawBufferPointer, to partition: Int32, of topic: TopicEntry, options: ProduceOptions,
        on host: PartitionHost
    ) -> ProducedPartition {
        let error: ErrorCode
        switch host.topics.destination(topic, partition) {
        case .here(let hosted): return host.append(records, to: hosted, options, index: partition)
        case .shard(let owner): return host.append(records, to: partition, of: topic.id, on: owner, options)
        case .broker: error = .notLeaderOrFollower
        case .nobody(let reason): error = reason
        }
        host.refusedBatches.add(records, topic: .id(topic.id), partition: partition)
        return ProducedPartition(index: partition, error: error)
    }

    /// Returns how a slot's batch is appended, which includes whether it follows a refused batch.
    @inline(__always)
    private static func makeOptions(
        forSlot slot: Int, in pending: PendingProduce, session: UInt64, owner: StateOwner, prepared: PreparedBatch?,
        records: UnsafeMutableRawBufferPointer, partition: Int32, of topic: TopicEntry, on host: PartitionHost
    ) -> ProduceOptions {
        var options = pending.options(
            forSlot: slot, shard: host.peers.index, session: session, owner: owner, prepared: prepared)
        if !host.refusedBatches.isEmpty {
            markIfBehindRefusal(&options, records: records, partition: partition, of: topic, on: host)
        }
        return options
    }

    /// Tells the partition, through `options`, if this shard has refused an earlier batch of the same producer.
    @inline(never)
    private static func markIfBehindRefusal(
        _ options: inout ProduceOptions, records: UnsafeMutableRawBufferPointer, partition: Int32, of topic: TopicEntry,
        on host: PartitionHost
    ) {
        guard let header = try? RecordBatchHeader(UnsafeRawBufferPointer(records)) else { return }
        let table = host.refusedBatches
        // A batch that was refused before this shard knew the topic is remembered by the topic's name.
        let refusal =
            table.refusal(before: header, topic: .id(topic.id), partition: partition)
            ?? table.refusal(before: header, topic: .name(topic.name), partition: partition)
        guard let refusal else { return }
        table.countBatch(after: refusal)
        options.followsRefusedBatch = true
    }

    // MARK: Responding

    /// Applies the client's quotas, and has the session respond once every batch has its outcome.
    ///
    /// - Parameter quotaBytes: the bytes to count. They are evaluated only for a client that has a quota.
    @inline(__always)
    static func respond(to pending: PendingProduce, quotaBytes: @autoclosure () -> Int, on session: ClientSession) {
        if session.usage.meter != nil {
            let bytes = quotaBytes()
            let throttle = session.usage.countProduce(pending, bytes: bytes, quotas: session.quotas)
            pending.throttleMs = session.pause(throttle, after: .produce)
        }
        session.awaitOutcomes(of: pending)
    }

    /// Responds with the same error for every batch.
    @inline(never)
    static func refuse(_ pending: PendingProduce, with error: ErrorCode, on session: ClientSession) {
        pending.fail(error)
        respond(to: pending, quotaBytes: session.usage.requestBytes, on: session)
    }
}

/// Appends the batches of transactions.
package protocol TransactionalProduceHandler: AnyObject {
    /// Appends a batch, or holds it until its partition is known to be in the transaction.
    ///
    /// - Parameter id: the transactional id of the request.
    func append(
        _ records: UnsafeMutableRawBufferPointer, id: Name, options: ProduceOptions, to partition: Int32,
        of topic: TopicEntry, from session: ClientSession
    ) -> TransactionalAppend
}

/// What a `TransactionalProduceHandler` has done with a batch.
package enum TransactionalAppend {
    /// The partition's row of the response, which may have an error or may wait.
    case accepted(ProducedPartition)
    /// The producer has replaced the connection.
    case staleConnection
    /// The batch is not transactional, or this broker does not lead its partition.
    case unhandled
}
