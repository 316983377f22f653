import MartletAuthorization
import MartletBytes
import MartletConfiguration
import MartletController
import MartletKafkaConnections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletPartitions
import MartletRuntime

/// Metadata, versions 0 to 13.
///
/// In version 0 an empty list requests all topics; since version 1 null does. Version 4 added whether topics may be
/// created; 8 the operations that the client may do (those on the cluster up to version 10 only); 9 flexible encoding;
/// 10 topic IDs in the response, and 12 in the request; 13 an error for the whole response.
final class MetadataHandler {
    private typealias RequestedTopic = MetadataRequest.MetadataRequestTopic
    private typealias Row = MetadataResponse.MetadataResponseTopic

    private let request: MetadataRequest
    private let context: RequestContext
    private let view: ClientsView
    /// The topics that have their row. One that is requested again gets no second one.
    private var seenNames: Set<Name> = []
    private var seenIDs: Set<UUID> = []
    private var topicsToCreate: [String] = []
    /// Whether the client gets the fields of our own. Some other clients cannot skip a tagged field.
    private let isOwnClient: Bool

    private init(_ request: MetadataRequest, context: RequestContext) {
        self.request = request
        self.context = context
        view = ClientsView(context)
        isOwnClient = context.session.usage.software?.isMartlet == true
    }

    static func handle(_ context: RequestContext) throws {
        let request = try context.decode(MetadataRequest.self, maximumElements: context.limits.topics)
        context.warnOfUnreachableAddress()
        let requested = request.topics ?? []
        guard requested.allSatisfy({ isValid($0, version: context.version) }) else {
            context.respond(refusal(of: requested, version: context.version))
            return
        }
        let handler = MetadataHandler(request, context: context)
        let wantsAll = request.topics == nil || (requested.isEmpty && context.version == 0)
        let isReserved = context.session.reserveMemoryOrPostpone(
            bytes: context.topics.metadataBytes(about: wantsAll ? nil : requested))
        guard isReserved else { return }
        if wantsAll {
            handler.respond(about: Array(context.topics.entries), row: handler.row(listing:))
        } else {
            handler.respond(about: requested, row: handler.row(for:))
        }
    }

    /// Whether a topic is named as the version demands: by a name, or since version 12 by a name or an ID.
    private static func isValid(_ topic: RequestedTopic, version: Int16) -> Bool {
        let hasName = topic.name != nil
        let hasID = !topic.topicId.isZero
        if version < 12 { return hasName && !hasID }
        return hasName || hasID
    }

    private static func refusal(of topics: [RequestedTopic], version: Int16) -> MetadataResponse {
        let rows = topics.map { topic in
            let name = topic.name ?? ""
            return Row(
                errorCode: .invalidRequest, name: name, topicId: topic.topicId, isInternal: TopicName.isInternal(name))
        }
        return MetadataResponse(topics: rows, errorCode: version >= 13 ? .invalidRequest : .none)
    }

    // MARK: The response

    /// Makes the rows, which may take several ticks, and responds. A topic whose row is nil is left out.
    private func respond<Topic>(about topics: [Topic], row: @escaping (Topic) -> Row?) {
        context.respondInSlices(topics, row: row) { [self] rows -> MetadataResponse in
            createMissingTopics()
            return response(with: rows.compactMap { $0 })
        }
    }

    private func createMissingTopics() {
        guard !topicsToCreate.isEmpty else { return }
        context.shard.controllerChannel.create(topicsToCreate, auditor: context.auditor)
    }

    private func response(with topics: [Row]) -> MetadataResponse {
        let lost = context.shard.environment.lostBrokers.fenced
        let brokers = lost.isEmpty ? view.brokers : context.image.brokers(on: context.listener.name, with: lost)
        var response = MetadataResponse(
            brokers: brokers.map(MetadataResponse.MetadataResponseBroker.init), clusterId: context.view.clusterID,
            controllerId: view.controller.rawValue, topics: topics)
        if (8...10).contains(context.version), request.includeClusterAuthorizedOperations {
            response.clusterAuthorizedOperations = context.access.operations(on: .cluster)
        }
        return response
    }

    // MARK: Rows

    /// The row in a list of all topics; nil if the topic was deleted since the list was made, or the client may not see
    /// it.
    private func row(listing entry: TopicEntry) -> Row? {
        guard context.topics[entry.id] != nil, context.sees(.describe, on: .topic(entry.name)) else { return nil }
        return describe(entry)
    }

    private func row(for topic: RequestedTopic) -> Row? {
        if topic.topicId.isZero {
            let name = topic.name ?? ""
            let isFirst = seenNames.insert(Name(name)).inserted
            return isFirst ? row(named: name) : nil
        }
        let isFirst = seenIDs.insert(topic.topicId).inserted
        return isFirst ? row(withID: topic.topicId) : nil
    }

    private func row(named name: String) -> Row {
        guard context.may(.describe, on: .topic(name)) else {
            return Row(errorCode: .topicAuthorizationFailed, name: name)
        }
        if let entry = context.topics[name] { return describe(entry) }
        let isValid = TopicName.problem(with: name) == nil
        if request.allowAutoTopicCreation, context.shard.controllerChannel.autoCreatesTopics {
            guard context.may(.create, on: .topic(name), orOnCluster: .create) else {
                return Row(errorCode: .topicAuthorizationFailed, name: name)
            }
            if isValid, let refusal = context.rules.policyRefusal(ofAutoCreating: name) {
                context.shard.controllerChannel.warnOfFailedCreation(of: name, reason: refusal.message)
                return Row(errorCode: refusal.code, name: name)
            }
            if isValid { topicsToCreate.append(name) }
        }
        let error: ErrorCode = isValid ? .unknownTopicOrPartition : .invalidTopicException
        var row = Row(errorCode: error, name: name, isInternal: TopicName.isInternal(name))
        addOperations(on: name, to: &row)
        return row
    }

    private func row(withID id: UUID) -> Row {
        guard let entry = context.topics[id] else { return Row(errorCode: .unknownTopicId, name: nil, topicId: id) }
        guard context.may(.describe, on: .topic(entry.name)) else {
            return Row(errorCode: .topicAuthorizationFailed, name: nil, topicId: id)
        }
        return describe(entry)
    }

    private func describe(_ entry: TopicEntry) -> Row {
        guard !context.image.remote.awaitsPositions(entry.id) else {
            return Row(errorCode: .leaderNotAvailable, name: entry.name, topicId: entry.id)
        }
        let states = context.image.topics[entry.id]?.partitions ?? []
        let partitions = states.enumerated().map { index, state in describe(state, index: index) }
        var row = Row(name: entry.name, topicId: entry.id, isInternal: entry.isInternal, partitions: partitions)
        addOperations(on: entry.name, to: &row)
        if isOwnClient { addOwnFields(of: entry, states: states, to: &row) }
        return row
    }

    private func addOwnFields(of entry: TopicEntry, states: [PartitionState], to row: inout Row) {
        let remote = context.image.remote
        row.formerTopicId = remote.formerTopicIDs[entry.id] ?? .zero
        let setting = entry.configuration.minInSyncReplicas
        let lowestMinimum = states.lazy.map { $0.minimumInSyncReplicas(setting) }.min() ?? 0
        for (index, state) in states.enumerated() {
            let skipped = remote.skippedOffsets(of: TopicIDPartition(topicID: entry.id, partition: Int32(index)))
            if !skipped.isEmpty { row.partitions[index].skippedOffsets = SkippedOffsets(skipped).bounds }
            let minimum = state.minimumInSyncReplicas(setting)
            if setting == nil, minimum > lowestMinimum { row.partitions[index].minInSyncReplicas = Int32(minimum) }
        }
    }

    private func describe(_ state: PartitionState, index: Int) -> MetadataResponse.MetadataResponsePartition {
        var partition = MetadataResponse.MetadataResponsePartition(
            errorCode: view.error(of: state, knowsListeners: context.version >= 6), partitionIndex: Int32(index),
            leaderId: view.leader(of: state).rawValue, leaderEpoch: state.leaderEpoch.rawValue,
            replicaNodes: state.replicas.map(\.rawValue), isrNodes: state.inSyncReplicas.map(\.rawValue),
            offlineReplicas: view.offlineReplicas(of: state))
        if context.version == 0 { partition.leaveOutOfflineReplicas() }
        return partition
    }

    private func addOperations(on topic: String, to row: inout Row) {
        guard request.includeTopicAuthorizedOperations else { return }
        row.topicAuthorizedOperations = context.access.operations(on: .topic(topic))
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

extension TopicTable {
    /// The approximate memory of a response while it is made: a row and its encoding for each topic and partition.
    ///
    /// - Parameter requested: nil for all topics.
    fileprivate func metadataBytes(about requested: [MetadataRequest.MetadataRequestTopic]?) -> Int {
        let bytesOfRow = 256
        guard let requested else { return (count + partitionCount) * bytesOfRow }
        var partitions = 0
        for topic in requested {
            let entry = topic.topicId.isZero ? self[topic.name ?? ""] : self[topic.topicId]
            partitions += entry?.partitions.count ?? 0
        }
        return (requested.count + min(partitions, partitionCount)) * bytesOfRow
    }
}
