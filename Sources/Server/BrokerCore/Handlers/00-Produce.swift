import Authorization
import Bytes
import Coordination
import KafkaProtocol
import MartletCollections
import Metadata
import Partitions
import Records
import Replication
import Runtime

/// Produce, versions 3 to 13. Versions 0 to 2 are advertised, because librdkafka expects them, but they are refused.
///
/// Version 5 added the log start offset; 8 record errors and a message; 9 flexible encoding; 10 current leader and node
/// endpoints (KIP-951); 11 the error TRANSACTION_ABORTABLE. From 12 on a batch adds its partition to its transaction
/// (KIP-890); 13 replaced topic names by IDs.
enum ProduceHandler {
    static func handle(_ context: RequestContext) throws {
        let (request, session, shard) = (context.request, context.session, context.shard)
        var reader = try ProduceRequestReader(
            UnsafeRawBufferPointer(request.body), version: request.version,
            maximumElements: RequestLimits(shard.topics).partitions)
        let pending = session.beginProduce(request, timeout: timeout(reader.timeoutMs))
        try pending.read(&reader, of: request, shard.topics, &session.recentTopics)
        var (hasGivenUp, isStale) = (false, false)
        var checked: CheckedBatches?
        if session.identity.isRestricted { pending.authorize(session.identity.access) }
        pending.noteTopics(in: &session.usage.activity)
        if pending.hasTransactionalBatch, !mayWrite(toTransaction: reader.transactionalId, context) {
            pending.fail(.transactionalIdAuthorizationFailed)
        } else if !(-1...1).contains(reader.acks) {
            pending.fail(.invalidRequiredAcks)
        } else {
            if shard.view.hasMirroredTopics { warnOfMirroredTopics(pending, context) }
            if pending.needsCheck || request.isLargeProduce {
                switch shard.batches.check(pending, timeout: timeout(reader.timeoutMs), context) {
                case .postponed: return
                case .checked(let batches, let gaveUp): (checked, hasGivenUp) = (batches, gaveUp)
                }
            }
            if let id = reader.transactionalId {
                isStale = !appendToTransaction(id, pending, checked, acks: reader.acks, context)
            } else {
                append(pending, checked, acks: reader.acks, to: shard.partitions, session: session.identity.number)
            }
        }
        let isFirstPart = checked?.parts.isFirst ?? true
        let continues = checked?.parts.finish(pending, mayContinue: !isStale) ?? false
        if session.usage.meter != nil {
            // Kafka exempts requests without a response from the quota of time, but it validates no schemas.
            let throttle = session.usage.countProduce(
                withTime: reader.acks != 0 || pending.needsValidation, withBytes: isFirstPart, session.quotas)
            if !continues { pending.throttleMs = session.pause(throttle, after: .produce) }
        }
        if reader.acks == 0 {
            session.endWithoutResponse(pending)
        } else {
            session.enqueue(pending)
        }
        // The next part gets a tick of its own.
        if continues { shard.loop.schedule(after: .nanoseconds(1), session.postpone(keeping: checked)) }
        // A log takes any sequence number from a producer that it does not know. So a later batch must not overtake the
        // one that is sent again: the client would take that for a duplicate.
        if hasGivenUp { session.close("a batch could not be checked in time") }
        if isStale { session.close("the producer has a newer connection") }
    }

    @inline(never)
    private static func mayWrite(toTransaction id: UnsafeRawBufferPointer?, _ context: RequestContext) -> Bool {
        guard let id else { return false }
        return !context.session.identity.isRestricted
            || context.may(.write, .transactionalID(String(decoding: id, as: UTF8.self)))
    }

    @inline(never)
    private static func warnOfMirroredTopics(_ pending: PendingProduce, _ context: RequestContext) {
        for batch in pending.batches {
            guard let mirrored = context.image.mirrors.topics[batch.topic.id], !mirrored.isPromoted else { continue }
            return context.warn(of: .mirroredTopic(batch.topic.name, mirror: mirrored.mirror))
        }
    }

    /// How long a produce request may wait for its batches to be committed. The client's timeout is meant for
    /// replication. Kafka does not count the local disk in it, so here the disk has at least 5 seconds.
    private static func timeout(_ timeoutMs: Int32) -> Interval { .milliseconds(max(Int64(timeoutMs), 5_000)) }

    private static func append(
        _ pending: PendingProduce, _ checked: CheckedBatches?, acks: Int16, to host: PartitionHost, session: UInt64
    ) {
        let (number, version) = (pending.number, pending.version)
        pending.forEachBatch(on: host) { slot, entry, partition, records in
            let token = AcknowledgementToken(
                shard: host.peers.index, slot: slot, session: session, request: number)
            var options = ProduceOptions(
                version: version, acks: acks, token: token, prepared: checked?.prepared(at: slot, of: entry))
            options.followsRefusedBatch = host.refusedBatches.checkForBatch(before: records, in: partition, of: entry)
            return append(records, to: partition, of: entry, options, host)
        }
    }

    @inline(__always)
    private static func append(
        _ records: UnsafeMutableRawBufferPointer, to partition: Int32, of entry: TopicEntry, _ options: ProduceOptions,
        _ host: PartitionHost
    ) -> ProducedPartition {
        let error: ErrorCode
        switch host.topics.destination(entry, partition) {
        case .here(let hosted): return host.append(records, to: hosted, options, index: partition)
        case .shard(let owner):
            return host.append(records, to: partition, of: entry.id, on: owner, options)
        case .broker: error = .notLeaderOrFollower
        case .nobody(let reason): error = reason
        }
        host.refusedBatches.add(records, topic: .id(entry.id), partition: partition)
        return ProducedPartition(index: partition, error: error)
    }

    /// Appends the batches of a request that has a transactional id. Returns false if its connection is stale.
    @inline(never)
    private static func appendToTransaction(
        _ id: UnsafeRawBufferPointer, _ pending: PendingProduce, _ checked: CheckedBatches?, acks: Int16,
        _ context: RequestContext
    ) -> Bool {
        let (id, host, handler) = (
            Name(String(decoding: id, as: UTF8.self)), context.shard.partitions, context.shard.transactionalProduce
        )
        var isCurrent = true
        pending.forEachBatch(on: host) { slot, entry, partition, records in
            let token = AcknowledgementToken(
                shard: host.peers.index, slot: slot, session: context.session.identity.number,
                request: context.request.number)
            var options = ProduceOptions(
                version: context.version, acks: acks, token: token, prepared: checked?.prepared(at: slot, of: entry))
            options.followsRefusedBatch = host.refusedBatches.checkForBatch(before: records, in: partition, of: entry)
            switch handler?.append(records, id: id, options, to: partition, of: entry, from: context.session) {
            case .accepted(let outcome)?: return outcome
            case .staleConnection?:
                isCurrent = false
                return ProducedPartition(index: partition, error: .notEnoughReplicas)
            case .unhandled?, nil: return append(records, to: partition, of: entry, options, host)
            }
        }
        return isCurrent
    }
}

extension RefusedBatches {
    /// Also finds a batch that was refused before this shard knew the topic.
    @inline(__always)
    fileprivate func checkForBatch(
        before records: UnsafeMutableRawBufferPointer, in partition: Int32, of entry: TopicEntry
    )
        -> Bool
    {
        if isEmpty { return false }
        return checkForBatch(before: records, topic: .id(entry.id), partition: partition)
            || checkForBatch(before: records, topic: .name(entry.name), partition: partition)
    }
}

/// Appends the batches of transactions.
package protocol TransactionalProduceHandler: AnyObject {
    /// - Parameter id: the transactional id of the request.
    func append(
        _ records: UnsafeMutableRawBufferPointer, id: Name, _ options: ProduceOptions, to partition: Int32,
        of topic: TopicEntry, from session: ClientSession
    ) -> TransactionalAppend
}

package enum TransactionalAppend {
    /// The partition's row of the response, which may have an error or may wait.
    case accepted(ProducedPartition)
    /// The producer has replaced the connection.
    case staleConnection
    /// The batch is not transactional, or this broker does not lead its partition.
    case unhandled
}
