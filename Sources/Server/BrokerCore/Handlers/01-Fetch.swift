import MartletAuthorization
import MartletBytes
import MartletConfiguration
import MartletKafkaProtocol
import MartletMetadata
import MartletPartitions
import MartletRuntime

/// Fetch, versions 4 to 18.
///
/// Version 5 added the log start offset; 7 sessions (KIP-227); 9 the leader epoch; 11 the rack; 12 flexible encoding
/// and the last fetched epoch; 13 topic IDs; 15 the replica's state; 16 node endpoints; 17 the directory ID; 18 the
/// replica's high watermark.
///
/// The steps of `handle` are inlined, so that a fetch pays for no calls or reference counts between them. A `FetchOperation`
/// then reads the partitions, and responds.
enum FetchHandler {
    /// Kafka's id for a reader that is neither a consumer nor a follower. Brokers use it to read each other's committed records.
    static let debuggingReplicaID: Int32 = -2

    static func handle(_ context: RequestContext) throws {
        let manager = context.shard.fetches
        let admission = manager.admit(context.session, requestBytes: context.request.body.count)
        guard admission != .postponed else { return }
        let partitionLimit = context.limits.partitions
        let view = try parse(context, partitionLimit: partitionLimit)
        // A refusal frees this memory instead of putting it back. That only makes the next fetch allocate it anew.
        var targets = manager.spare.takeTargets()
        let isValid = readTargets(from: view, into: &targets)
        guard isValid else {
            refusePartitions(of: view, with: .unknownServerError, topLevelError: .unknownServerError, context: context)
            return
        }
        let isAuthorized = authorize(view, on: manager, context: context)
        guard isAuthorized else { return }
        let isServedNow = moveOrReserveMemory(for: targets, parameters: view.parameters, on: manager, context: context)
        guard isServedNow else { return }

        let now = manager.loop.now
        account(for: targets, parameters: view.parameters, on: manager, now: now, context: context)
        let rack = view.rackId.isEmpty ? nil : consumerRack(view, context: context)
        let selected = selectContext(
            for: targets, of: view, hasRack: rack != nil, on: manager, now: now, context: context)
        guard let (fetchContext, isFull) = selected else { return }
        let fitsCache = try update(
            fetchContext, with: targets, of: view, partitionLimit: partitionLimit, on: manager, context: context)
        guard fitsCache else {
            refuse(context, with: .fetchSessionIdNotFound)
            return
        }
        manager.spare.putBack(targets: consume targets)

        // A session ends when its last partition is forgotten.
        let hasEnded = !isFull && fetchContext.partitions.all.isEmpty
        if hasEnded { manager.sessions.remove(fetchContext.id) }
        let request = FetchRequest(
            reply: context.reply, options: options(of: view), limits: limits(view.parameters, context: context),
            sessionID: hasEnded ? 0 : fetchContext.id, isFull: isFull, rack: rack)
        let operation = FetchOperation(request, context: fetchContext, session: context.session, manager: manager)
        operation.start(hasWideTurn: admission == .admittedInTurn)
    }

    // MARK: Parsing

    @inline(__always)
    private static func parse(_ context: RequestContext, partitionLimit: Int) throws -> FetchRequestView {
        let view = try FetchRequestView(
            UnsafeRawBufferPointer(context.request.body), version: context.version, maximumElements: partitionLimit)
        // A small request cannot have both a long name and many partitions.
        if !view.usesTopicIDs, context.request.body.count > 8 << 10 {
            try context.limits.check(nameBytes: nameBytes(in: view))
        }
        return view
    }

    /// The bytes of the topics' names, counted once for each partition.
    private static func nameBytes(in view: FetchRequestView) -> Int {
        var bytes = 0
        for topic in view.topics { bytes += topic.name.count * topic.partitions.count }
        for topic in view.forgottenTopics { bytes += topic.name.count * topic.partitions.count }
        return bytes
    }

    /// Appends the partitions that the request names to `targets`.
    ///
    /// - Returns: false if an argument is invalid. Every partition gets UNKNOWN_SERVER_ERROR then, as in Kafka.
    private static func readTargets(from view: FetchRequestView, into targets: inout [FetchTarget]) -> Bool {
        guard (0...1).contains(view.parameters.isolationLevel) else { return false }
        let isByID = view.usesTopicIDs
        for topic in view.topics {
            let name = Name(isByID ? "" : String(decoding: topic.name, as: UTF8.self))
            for row in topic.partitions {
                guard row.partitionMaxBytes >= 0 else { return false }
                let key = FetchKey(topicID: topic.topicId, name: name, partition: row.index, isByID: isByID)
                targets.append(FetchTarget(key: key, wanted: row))
            }
        }
        return true
    }

    private static func forgotten(_ view: FetchRequestView) -> [FetchKey] {
        var keys: [FetchKey] = []
        for topic in view.forgottenTopics {
            let name = Name(String(decoding: topic.name, as: UTF8.self))
            for row in topic.partitions {
                keys.append(
                    FetchKey(topicID: topic.topicId, name: name, partition: row.index, isByID: view.usesTopicIDs))
            }
        }
        return keys
    }

    @inline(__always)
    private static func options(of view: FetchRequestView) -> FetchOptions {
        FetchOptions(
            version: view.version, readsCommitted: view.parameters.isolationLevel == 1,
            replicaID: view.parameters.replicaId, replicaEpoch: BrokerEpoch(view.parameters.replicaEpoch))
    }

    private static func limits(_ parameters: FetchParameters, context: RequestContext) -> FetchLimits {
        let maximum = FetchingClient(context).largestFetch(of: parameters.maxBytes, hasQuota: !parameters.isOfFollower)
        return FetchLimits(
            minimumBytes: min(Int(parameters.minBytes), maximum), maximumBytes: max(maximum, 0),
            maximumWait: .milliseconds(Int64(max(parameters.maxWaitMs, 0))))
    }

    /// The rack of a consumer that may be sent to another replica (KIP-392); nil if this broker is in the same rack.
    private static func consumerRack(_ view: FetchRequestView, context: RequestContext) -> Name? {
        let configuration = context.view.configurationAtStart
        guard configuration.replication.offersReplicasByRack, !view.parameters.isOfFollower else { return nil }
        let rack = Name(String(decoding: view.rackId, as: UTF8.self))
        if let ownRack = configuration.rack, Name(ownRack) == rack { return nil }
        return rack
    }

    // MARK: Authorizing

    /// Refuses a follower without the cluster's permission, and a client that names another user's session. The permission to
    /// read a topic is checked later, each time that the topic is read.
    ///
    /// - Returns: false if the request was refused.
    @inline(__always)
    private static func authorize(_ view: FetchRequestView, on manager: FetchManager, context: RequestContext) -> Bool {
        guard context.session.identity.isRestricted else { return true }
        if view.parameters.isOfFollower, !context.may(.clusterAction, on: .cluster) {
            refusePartitions(of: view, with: .topicAuthorizationFailed, topLevelError: .none, context: context)
            return false
        }
        if let owner = manager.sessions.owner(of: view.parameters.sessionId), owner != context.principal {
            refuse(context, with: .fetchSessionIdNotFound)
            return false
        }
        return true
    }

    // MARK: Choosing the shard and the time

    /// Takes a full request to the shard that should serve it, and reserves the memory for its partitions.
    ///
    /// - Returns: false if the request will be served again from its beginning, on another shard or when there is memory.
    @inline(__always)
    private static func moveOrReserveMemory(
        for targets: [FetchTarget], parameters: FetchParameters, on manager: FetchManager, context: RequestContext
    ) -> Bool {
        if parameters.isOfFollower, parameters.sessionEpoch == SessionEpoch.initial {
            // The request closes the session that it names, which only this shard could do.
            manager.sessions.remove(parameters.sessionId)
            let hasMoved = moveConnection(of: context, toOwnerOf: targets)
            if hasMoved { return false }
        }
        // A full request may get neither a session nor a kept context, which have budgets of their own.
        guard parameters.sessionEpoch <= SessionEpoch.initial, targets.count > 1 else { return true }
        let bytes = targets.reduce(0) { $0 + $1.memoryBytes }
        return context.session.reserveMemoryOrPostpone(bytes: bytes)
    }

    /// Moves a follower's connection to the shard that owns all partitions of its new session, if that is another one.
    ///
    /// Each shard of a follower has its own connection. Between brokers with the same number of shards, no fetch of a follower
    /// therefore crosses shards. The owner follows from the topic's ID, so this broker need not know the topic yet.
    private static func moveConnection(of context: RequestContext, toOwnerOf targets: [FetchTarget]) -> Bool {
        guard targets.allSatisfy(\.key.isByID), let connections = context.shard.connections else { return false }
        let host = context.shard.partitions
        let owners = Set(targets.lazy.map { host.environment.owner(of: $0.key.topicID, $0.key.partition) })
        guard owners.count == 1, let owner = owners.first, owner != host.peers.index else { return false }
        return connections.move(context.session, to: owner)
    }

    // MARK: Accounting

    /// Records when a follower has fetched, and exempts the brokers' own reads from quotas.
    @inline(__always)
    private static func account(
        for targets: [FetchTarget], parameters: FetchParameters, on manager: FetchManager, now: MonotonicTime,
        context: RequestContext
    ) {
        if parameters.isOfFollower, context.image.brokers[NodeID(parameters.replicaId)] != nil {
            manager.followers[NodeID(parameters.replicaId)] = now
        }
        if context.session.usage.meter != nil, isExemptFromQuotas(targets, parameters: parameters, context: context) {
            context.session.usage.exempt()
        }
    }

    /// Whether this is how other brokers repair a log or read the schemas, which a quota for all clients must not hold up.
    private static func isExemptFromQuotas(
        _ targets: [FetchTarget], parameters: FetchParameters, context: RequestContext
    ) -> Bool {
        guard parameters.sessionEpoch < 0, targets.count == 1 else { return false }
        if parameters.replicaId == debuggingReplicaID, context.sees(.clusterAction, on: .cluster) { return true }
        return targets[0].key.topicID == context.topics[TopicName.schemas]?.id
    }

    // MARK: Sessions

    /// Finds the session that the request names, opens a new one, or takes a context without a session.
    ///
    /// - Returns: the context, and whether the response has all its partitions; nil if the request was refused.
    @inline(__always)
    private static func selectContext(
        for targets: [FetchTarget], of view: FetchRequestView, hasRack: Bool, on manager: FetchManager,
        now: MonotonicTime, context: RequestContext
    ) -> (FetchContext, isFull: Bool)? {
        let parameters = view.parameters
        let resolution = manager.sessions.resolve(
            sessionID: parameters.sessionId, epoch: parameters.sessionEpoch, usesTopicIDs: view.usesTopicIDs, now: now)
        manager.sessions.clusterPartitionCount = manager.host.topics.partitionCount
        switch resolution {
        case .rejected(let error):
            refuse(context, with: error)
            return nil
        case .incremental(let session): return (session, isFull: false)
        case .new:
            let session = manager.sessions.open(
                for: targets, usesTopicIDs: view.usesTopicIDs, isPrivileged: parameters.isOfFollower,
                user: context.stateOwner, now: now, using: &manager.random)
            if let session { return (session, isFull: true) }
        case .sessionless: break
        }
        let sessionless = manager.sessionless.take(
            for: targets, options: options(of: view), hasRack: hasRack, connection: context.session.identity.number,
            now: now)
        return (sessionless, isFull: true)
    }

    /// Gives a context the partitions of the request, and the identity of its sender.
    ///
    /// - Returns: false if the session has become too large for the cache, which has then removed it.
    @inline(__always)
    private static func update(
        _ fetchContext: FetchContext, with targets: [FetchTarget], of view: FetchRequestView, partitionLimit: Int,
        on manager: FetchManager, context: RequestContext
    ) throws -> Bool {
        if fetchContext.isSession || fetchContext.isKept { context.session.connection.releaseOutputMemory() }
        // Limits the partitions of a session, too: a client can add some with every request.
        guard fetchContext.partitions.all.count + targets.count <= 2 * partitionLimit else {
            throw DecodeError.tooManyElements
        }
        let fitsCache = manager.sessions.update(fetchContext, targets: targets, forgotten: forgotten(view))
        guard fitsCache else { return false }
        fetchContext.replicaEpoch = BrokerEpoch(view.parameters.replicaEpoch)
        if context.session.identity.isRestricted {
            fetchContext.owner = context.principal
            fetchContext.aclGeneration = context.shard.environment.access.generation
        }
        return true
    }

    // MARK: Refusing

    private static func refusePartitions(
        of view: FetchRequestView, with error: ErrorCode, topLevelError: ErrorCode, context: RequestContext
    ) {
        let count = view.topics.reduce(0) { $0 + $1.partitions.count }
        let errors = [topLevelError] + repeatElement(error, count: count)
        respond(context, errors: errors) { (throttleMs, output) throws(EncodeError) in
            var writer = FetchResponseWriter(
                version: context.version, throttleTimeMs: throttleMs, errorCode: topLevelError,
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

    private static func refuse(_ context: RequestContext, with error: ErrorCode) {
        respond(context, errors: [error]) { (throttleMs, output) throws(EncodeError) in
            let writer = FetchResponseWriter(
                version: context.version, throttleTimeMs: throttleMs, errorCode: error, topicCount: 0, into: &output)
            try writer.end(into: &output)
        }
    }

    /// Writes a response without records.
    ///
    /// - Parameter errors: all error codes in the response, for the metrics.
    private static func respond(
        _ context: RequestContext, errors: [ErrorCode],
        encode: (_ throttleMs: Int32, inout ByteWriter) throws(EncodeError) -> Void
    ) {
        let session = context.session
        var throttle = Throttle()
        session.usage.countTime(into: &throttle, quotas: session.quotas)
        let throttleMs = session.pause(throttle, after: .fetch)
        for error in errors { session.count(error, in: .fetch) }
        session.write(context.reply) { (output) throws(EncodeError) in try encode(throttleMs, &output) }
    }
}

extension FetchRequestView {
    fileprivate var usesTopicIDs: Bool { version >= 13 }
}

extension FetchParameters {
    fileprivate var isOfFollower: Bool { replicaId >= 0 }
}
