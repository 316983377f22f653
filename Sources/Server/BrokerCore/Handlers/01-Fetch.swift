import Authorization
import Bytes
import KafkaProtocol
import MartletCollections
import MartletConfiguration
import Metadata
import Partitions
import Runtime

/// Fetch, versions 4 to 18.
///
/// Version 5 added the log start offset; 7 sessions (KIP-227); 9 the leader epoch; 11 the rack; 12 flexible encoding
/// and the last fetched epoch; 13 topic IDs; 15 the replica's state; 16 node endpoints; 17 the directory ID; 18 the
/// replica's high watermark.
enum FetchHandler {
    static func handle(_ context: RequestContext) throws {
        let limit = context.limits.partitions
        let view = try FetchRequestView(
            UnsafeRawBufferPointer(context.request.body), version: context.version, maximumElements: limit)
        // A small request cannot have both a long name and many partitions.
        if context.version < 13, context.request.body.count > 8 << 10 {
            try context.limits.check(
                nameBytes: view.topics.reduce(0) { $0 + $1.name.count * $1.partitions.count }
                    + view.forgottenTopics.reduce(0) { $0 + $1.name.count * $1.partitions.count })
        }
        let (manager, parameters) = (context.shard.fetches, view.parameters)
        guard let targets = targets(view, reusing: &manager.lastTargets) else {
            return refusePartitions(context, view, .unknownServerError, whole: .unknownServerError)
        }
        let isRestricted = context.session.identity.isRestricted
        if isRestricted, !admit(view, context) { return }
        let (now, usesTopicIDs) = (manager.loop.wallClockMs, context.version >= 13)
        if parameters.replicaId >= 0, context.view.image.brokers[NodeID(parameters.replicaId)] != nil {
            manager.followers[NodeID(parameters.replicaId)] = manager.loop.nowMs
        }
        if context.session.usage.meter != nil, isOfRegistry(targets, parameters, context) {
            context.session.usage.exempt()
        }
        var session: FetchContext?
        var isFull = true
        switch manager.sessions.resolve(
            sessionID: parameters.sessionId, epoch: parameters.sessionEpoch, usesTopicIDs: usesTopicIDs, now: now)
        {
        case .rejected(let error): return refuse(context, error)
        case .incremental(let known): (session, isFull) = (known, false)
        case .sessionless: break
        case .new:
            session = manager.sessions.open(
                for: targets, usesTopicIDs: usesTopicIDs, isPrivileged: parameters.replicaId >= 0, now: now,
                using: &manager.random)
        }
        let fetchContext =
            session ?? manager.spareContext.take()
            ?? FetchContext(id: 0, usesTopicIDs: false, isPrivileged: false, now: now)
        // Limits the partitions of a session, too: a client can add some with every request.
        guard fetchContext.partitions.all.count + targets.count <= 2 * limit else { throw DecodeError.tooManyElements }
        guard manager.sessions.update(fetchContext, targets, forgotten: forgotten(view)) else {
            return refuse(context, .fetchSessionIdNotFound)
        }
        fetchContext.replicaEpoch = BrokerEpoch(parameters.replicaEpoch)
        if isRestricted {
            (fetchContext.owner, fetchContext.rights) = (context.principal, context.shard.environment.access.generation)
        }
        let hasEnded = !isFull && fetchContext.partitions.all.isEmpty
        if hasEnded { manager.sessions.remove(fetchContext.id) }
        let request = FetchRequest(
            reply: context.reply,
            options: FetchOptions(
                version: context.version, readsCommitted: parameters.isolationLevel == 1,
                replicaID: parameters.replicaId, replicaEpoch: BrokerEpoch(parameters.replicaEpoch)),
            limits: limits(parameters, context), sessionID: hasEnded ? 0 : fetchContext.id, isFull: isFull,
            rack: view.rackId.isEmpty ? nil : rack(view, context))
        FetchOperation(manager, context.session, request, fetchContext).start()
    }

    /// Responds with an error and returns false if the whole request is refused. The right to read a topic is checked
    /// each time that the topic is read.
    private static func admit(_ view: FetchRequestView, _ context: RequestContext) -> Bool {
        if view.parameters.replicaId >= 0, !context.may(.clusterAction, .cluster) {
            refusePartitions(context, view, .topicAuthorizationFailed, whole: .none)
        } else if let owner = context.shard.fetches.sessions.owner(of: view.parameters.sessionId),
            owner != context.principal
        {
            refuse(context, .fetchSessionIdNotFound)
        } else {
            return true
        }
        return false
    }

    /// Whether this is how other brokers read the schemas, which a quota for all clients must not hold up.
    private static func isOfRegistry(_ targets: [FetchTarget], _ parameters: FetchParameters, _ context: RequestContext)
        -> Bool
    {
        parameters.sessionEpoch < 0 && targets.map(\.key.topicID) == [context.topics[TopicName.schemas]?.id]
    }

    /// The rack of a consumer that may be sent to another replica; nil if this broker is in the same rack.
    private static func rack(_ view: FetchRequestView, _ context: RequestContext) -> Name? {
        let configuration = context.view.context.configuration
        guard configuration.replication.offersReplicasByRack, view.parameters.replicaId < 0 else { return nil }
        let rack = Name(String(decoding: view.rackId, as: UTF8.self))
        return rack == configuration.rack.map { Name($0) } ? nil : rack
    }

    private static func limits(_ parameters: FetchParameters, _ context: RequestContext) -> FetchLimits {
        let maximum = FetchingClient(context).largestFetch(of: parameters.maxBytes, hasQuota: parameters.replicaId < 0)
        return FetchLimits(
            minimumBytes: min(Int(parameters.minBytes), maximum), maximumBytes: max(maximum, 0),
            maximumWait: .milliseconds(Int64(max(parameters.maxWaitMs, 0))))
    }

    /// The partitions that the request names. nil if an argument is invalid: then every partition gets
    /// UNKNOWN_SERVER_ERROR, as in Kafka.
    private static func targets(_ view: FetchRequestView, reusing targets: inout [FetchTarget]) -> [FetchTarget]? {
        guard (0...1).contains(view.parameters.isolationLevel) else { return nil }
        targets.clear()
        defer { if targets.count > FetchInterests.reusable { targets = [] } }
        for topic in view.topics {
            let name = Name(String(decoding: topic.name, as: UTF8.self))
            for row in topic.partitions {
                guard row.partitionMaxBytes >= 0 else { return nil }
                let key = FetchKey(
                    topicID: topic.topicId, name: name, partition: row.index, isByID: view.version >= 13)
                targets.append(FetchTarget(key: key, wanted: row))
            }
        }
        return targets
    }

    private static func forgotten(_ view: FetchRequestView) -> [FetchKey] {
        var keys: [FetchKey] = []
        for topic in view.forgottenTopics {
            let name = Name(String(decoding: topic.name, as: UTF8.self))
            for row in topic.partitions {
                keys.append(
                    FetchKey(topicID: topic.topicId, name: name, partition: row.index, isByID: view.version >= 13))
            }
        }
        return keys
    }

    private static func refusePartitions(
        _ context: RequestContext, _ view: FetchRequestView, _ error: ErrorCode, whole: ErrorCode
    ) {
        let count = view.topics.reduce(0) { $0 + $1.partitions.count }
        let errors = [whole] + repeatElement(error, count: count)
        respond(context, errors) { (throttleMs, output) throws(EncodeError) in
            var writer = FetchResponseWriter(
                version: context.version, throttleTimeMs: throttleMs, errorCode: whole,
                topicCount: view.topics.count, into: &output)
            for topic in view.topics {
                writer.beginTopic(
                    name: topic.name, topicId: topic.topicId, partitionCount: topic.partitions.count, into: &output)
                for partition in topic.partitions {
                    let unread = FetchedPartition(index: partition.index, unread: error)
                    writer.partition(
                        unread.header, records: UnsafeRawBufferPointer(start: nil, count: 0), into: &output)
                }
                writer.endTopic(into: &output)
            }
            try writer.end(into: &output)
        }
    }

    private static func refuse(_ context: RequestContext, _ error: ErrorCode) {
        respond(context, [error]) { (throttleMs, output) throws(EncodeError) in
            let writer = FetchResponseWriter(
                version: context.version, throttleTimeMs: throttleMs, errorCode: error, topicCount: 0, into: &output)
            try writer.end(into: &output)
        }
    }

    /// - Parameter errors: all error codes in the response, for the metrics.
    private static func respond(
        _ context: RequestContext, _ errors: [ErrorCode],
        _ encode: (Int32, inout ByteWriter) throws(EncodeError) -> Void
    ) {
        let session = context.session
        var throttle = Throttle()
        session.usage.countTime(&throttle, session.quotas)
        let throttleMs = session.pause(throttle, after: .fetch)
        for error in errors { session.requests.count(error, in: .fetch) }
        session.write(context.reply) { (output) throws(EncodeError) in try encode(throttleMs, &output) }
    }
}
