import Bytes
import KafkaProtocol
import Partitions
import Records
import Replication
import Runtime

/// Produce, versions 3 to 13. Versions 0 to 2 are advertised, because librdkafka expects them, but they are refused.
///
/// Version 5 added the log start offset; 8 record errors and a message; 9 flexible encoding; 10 current leader and node
/// endpoints (KIP-951); 13 replaced topic names by IDs.
enum ProduceHandler {
    static func handle(_ context: RequestContext) throws {
        let (request, session, desks) = (context.request, context.session, context.desks)
        var reader = try ProduceRequestReader(
            UnsafeRawBufferPointer(request.body), version: request.version,
            maximumElements: RequestLimits(desks.topics).partitions)
        let pending = session.beginProduce(request, timeout: patience(reader.timeoutMs))
        try pending.read(&reader, of: request, desks.topics, &session.recentTopics)
        var validation = Validation.judged
        if reader.transactionalId == nil, pending.hasTransactionalBatch {
            pending.fail(.transactionalIdAuthorizationFailed)
        } else if !(-1...1).contains(reader.acks) {
            pending.fail(.invalidRequiredAcks)
        } else {
            if pending.needsValidation { validation = validate(pending, context) }
            if validation == .undecided { return desks.schemas.validator.whenInformed(session.postpone()) }
            append(pending, acks: reader.acks, to: desks.partitions, session: session.identity.number)
        }
        if session.usage.meter != nil {
            let throttle = session.usage.countProduce(isAnswered: reader.acks != 0, session.quotas)
            pending.throttleMs = session.pause(throttle, after: .produce)
        }
        if reader.acks == 0 {
            session.endUnanswered(pending)
        } else {
            session.enqueue(pending)
        }
        // A log takes any sequence number from a producer that it does not know. So a later batch must not overtake the
        // one that is sent again: the client would take that for a duplicate.
        if validation == .gaveUp { session.close("a batch could not be validated in time") }
    }

    /// How long a produce request may wait for its batches to be committed. The client's timeout is meant for
    /// replication. Kafka does not count the local disk in it, so here the disk has at least 5 seconds.
    private static func patience(_ timeoutMs: Int32) -> Interval { .milliseconds(max(Int64(timeoutMs), 5_000)) }

    private enum Validation {
        case judged
        /// A verdict has to wait, and nothing was changed.
        case undecided
        /// A batch was refused for now.
        case gaveUp
    }

    /// Refuses the batches that fail schema validation.
    @inline(never)
    private static func validate(_ pending: PendingProduce, _ context: RequestContext) -> Validation {
        let validator = context.desks.schemas.validator
        var refusals: [(batch: PendingProduce.Batch, ErrorCode, ProduceErrorDetails)] = []
        var effort = ProduceValidator.Effort()
        var validation = Validation.judged
        for batch in pending.batches where batch.topic.validatesSchemas {
            switch validator.judge(batch.records, for: batch.topic, arrival: pending.times.arrived, &effort) {
            case .accepted: break
            case .refused(let error, let details): refusals.append((batch, error, details))
            case .undecided:
                if validator.mayWait(since: context.session.order.postponedSince) { return .undecided }
                // Every client sends again after this error, and knows that nothing was stored.
                refusals.append((batch, .notEnoughReplicas, .init(message: "The schema registry cannot be read now.")))
                validation = .gaveUp
            }
        }
        for (batch, error, details) in refusals {
            pending.refuse(batch, error, details)
            validator.noteRefusal(details, topic: batch.topic, client: context.request.clientID)
        }
        return validation
    }

    private static func append(
        _ pending: PendingProduce, acks: Int16, to host: PartitionHost, session: UInt64
    ) {
        let (number, version) = (pending.number, pending.version)
        pending.forEachBatch { slot, entry, partition, records in
            let token = AcknowledgementToken(
                shard: host.peers.index, slot: slot, session: session, request: number)
            let options = ProduceOptions(version: version, acks: acks, token: token)
            switch host.topics.destination(entry, partition) {
            case .here(let hosted): return host.append(records, to: hosted, options, index: partition)
            case .shard(let owner):
                host.append(records, to: partition, of: entry.id, on: owner, options)
                return ProducedPartition(index: partition, isWaiting: acks != 0)
            case .broker: return ProducedPartition(index: partition, error: .notLeaderOrFollower)
            case .nobody(let error): return ProducedPartition(index: partition, error: error)
            }
        }
    }
}
