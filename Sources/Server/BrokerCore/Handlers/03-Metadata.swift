import Authorization
import Bytes
import KafkaProtocol
import Metadata
import Partitions
import Runtime

/// Metadata, versions 0 to 13.
///
/// In version 0 an empty list requests all topics; since version 1 null does. Version 4 added whether topics may be
/// created; 8 the operations that the client may do (those on the cluster up to version 10 only); 9 flexible encoding;
/// 10 topic IDs in the response, and 12 in the request; 13 an error for the whole response.
enum MetadataHandler {
    static func handle(_ context: RequestContext) throws {
        let body = try context.decode(
            MetadataRequest.self, maximumElements: context.limits.topics)
        checkAdvertisedAddress(context)
        if let named = body.topics, !areNamed(named, context.version) {
            return context.respond(refused(named, context.version))
        }
        guard let named = body.topics, !(named.isEmpty && context.version == 0) else {
            let view = ClientsView(context)
            return context.respondInSlices(Array(context.topics.entries)) {
                entry -> MetadataResponse.MetadataResponseTopic? in
                guard context.topics[entry.id] != nil, context.sees(.describe, .topic(entry.name)) else { return nil }
                return describe(entry, view, context, operations: body.includeTopicAuthorizedOperations)
            } response: { rows -> MetadataResponse in
                response(rows.compactMap { $0 }, body, view, context)
            }
        }
        respond(named, body, context)
    }

    private static func checkAdvertisedAddress(_ context: RequestContext) {
        let (connection, listener) = (context.session.connection, context.listener.name)
        guard let own = context.image.brokers[context.view.nodeID]?.endpoint(listener),
            let mistake = AdvertisingMistake(advertising: own.host, to: connection.peer, at: connection.local),
            // The console's connections have the address of its user.
            context.request.clientID != "martlet-console"
        else { return }
        context.warn(of: .address(mistake, HostPort(host: own.host, port: own.port), listener: listener))
    }

    private static func response(
        _ topics: [MetadataResponse.MetadataResponseTopic], _ body: MetadataRequest, _ view: ClientsView,
        _ context: RequestContext
    ) -> MetadataResponse {
        var response = MetadataResponse()
        let lost = context.shard.environment.lostBrokers.fenced
        let brokers = lost.isEmpty ? view.brokers : context.image.brokers(on: context.listener.name, with: lost)
        response.brokers = brokers.map(MetadataResponse.MetadataResponseBroker.init)
        response.clusterId = context.view.clusterID
        response.controllerId = view.controller.rawValue
        response.topics = topics
        if context.version >= 8, context.version <= 10, body.includeClusterAuthorizedOperations {
            response.clusterAuthorizedOperations = context.access.operations(on: .cluster)
        }
        return response
    }

    /// Whether each topic is named as its version demands: by a name, or since version 12 by a name or an ID.
    private static func areNamed(_ topics: [MetadataRequest.MetadataRequestTopic], _ version: Int16) -> Bool {
        topics.allSatisfy { topic in
            version < 12 ? topic.name != nil && topic.topicId.isZero : topic.name != nil || !topic.topicId.isZero
        }
    }

    private static func refused(
        _ topics: [MetadataRequest.MetadataRequestTopic], _ version: Int16
    ) -> MetadataResponse {
        var response = MetadataResponse()
        if version >= 13 { response.errorCode = .invalidRequest }
        response.topics = topics.map { topic in
            var row = failed(.invalidRequest, name: topic.name ?? "")
            row.topicId = topic.topicId
            return row
        }
        return response
    }

    private static func respond(
        _ named: [MetadataRequest.MetadataRequestTopic], _ body: MetadataRequest, _ context: RequestContext
    ) {
        let (view, operations) = (ClientsView(context), body.includeTopicAuthorizedOperations)
        let creates = body.allowAutoTopicCreation && context.shard.controllerChannel.autoCreatesTopics
        var seenNames: Set<Name> = []
        var seenIDs: Set<UUID> = []
        var missing: [String] = []
        context.respondInSlices(named) { topic -> MetadataResponse.MetadataResponseTopic? in
            guard topic.topicId.isZero else {
                return seenIDs.insert(topic.topicId).inserted
                    ? byID(topic.topicId, view, context, operations: operations) : nil
            }
            let name = topic.name ?? ""
            guard seenNames.insert(Name(name)).inserted else { return nil }
            guard context.may(.describe, .topic(name)) else { return failed(.topicAuthorizationFailed, name: name) }
            if let entry = context.topics[name] { return describe(entry, view, context, operations: operations) }
            if creates, !context.may(.create, .topic(name), orOnCluster: .create) {
                return failed(.topicAuthorizationFailed, name: name)
            }
            let isValid = TopicName.problem(with: name) == nil
            if isValid { missing.append(name) }
            var row = failed(isValid ? .unknownTopicOrPartition : .invalidTopicException, name: name)
            if operations { row.topicAuthorizedOperations = context.access.operations(on: .topic(name)) }
            return row
        } response: { rows -> MetadataResponse in
            if creates, !missing.isEmpty {
                let audit = context.access.changeAuditor(.metadata, request: context.request.number)
                context.shard.controllerChannel.create(missing) { name in audit({ ["create topic \(name)"] }, true) }
            }
            return response(rows.compactMap { $0 }, body, view, context)
        }
    }

    private static func byID(
        _ id: UUID, _ view: ClientsView, _ context: RequestContext, operations: Bool
    ) -> MetadataResponse.MetadataResponseTopic {
        let entry = context.topics[id]
        if let entry, context.may(.describe, .topic(entry.name)) {
            return describe(entry, view, context, operations: operations)
        }
        var row = failed(entry == nil ? .unknownTopicId : .topicAuthorizationFailed, name: nil)
        row.topicId = id
        return row
    }

    private static func failed(_ error: ErrorCode, name: String?) -> MetadataResponse.MetadataResponseTopic {
        var row = MetadataResponse.MetadataResponseTopic()
        row.errorCode = error
        row.name = name
        row.isInternal = error != .topicAuthorizationFailed && name.map(TopicName.isInternal) ?? false
        return row
    }

    private static func describe(
        _ entry: TopicEntry, _ view: ClientsView, _ context: RequestContext, operations: Bool
    ) -> MetadataResponse.MetadataResponseTopic {
        var row = MetadataResponse.MetadataResponseTopic()
        row.name = entry.name
        row.topicId = entry.id
        row.isInternal = entry.isInternal
        if operations { row.topicAuthorizedOperations = context.access.operations(on: .topic(entry.name)) }
        row.partitions = (context.image.topics[entry.id]?.partitions ?? []).enumerated().map { index, state in
            var partition = MetadataResponse.MetadataResponsePartition()
            partition.partitionIndex = Int32(index)
            partition.leaderId = view.leader(of: state).rawValue
            partition.leaderEpoch = state.leaderEpoch.rawValue
            partition.replicaNodes = state.replicas.map(\.rawValue)
            partition.isrNodes = state.inSyncReplicas.map(\.rawValue)
            partition.offlineReplicas = view.offlineReplicas(of: state)
            partition.errorCode = view.error(of: state, knowsListeners: context.version >= 6)
            if context.version == 0 { partition.leaveOutOfflineReplicas() }
            return partition
        }
        return row
    }
}

extension MetadataResponse.MetadataResponsePartition {
    /// Clients of version 0 look each replica up among the brokers of the response.
    fileprivate mutating func leaveOutOfflineReplicas() {
        let offline = offlineReplicas
        replicaNodes.removeAll(where: offline.contains)
        isrNodes.removeAll(where: offline.contains)
        if errorCode == .none, !offline.isEmpty { errorCode = .replicaNotAvailable }
    }
}
