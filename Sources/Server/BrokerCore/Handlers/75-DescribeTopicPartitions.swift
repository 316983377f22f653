import MartletAuthorization
import MartletBytes
import MartletConfiguration
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletPartitions

/// DescribeTopicPartitions, version 0: topics in the order of their names, one page of partitions at a time (KIP-966).
enum DescribeTopicPartitionsHandler {
    private typealias Response = DescribeTopicPartitionsResponse
    private typealias Topic = Response.DescribeTopicPartitionsResponseTopic
    private typealias Partition = Response.DescribeTopicPartitionsResponsePartition

    static func handle(_ context: RequestContext) throws {
        let body = try context.decode(DescribeTopicPartitionsRequest.self, maximumElements: context.limits.topics)
        var names = Set(body.topics.map { Name($0.name) }).sorted()
        if body.topics.isEmpty {
            let visible = context.topics.entries.filter { context.sees(.describe, on: .topic($0.name)) }
            names = visible.map { Name($0.name) }.sorted()
        }
        if let cursor = body.cursor {
            let firstName = Name(cursor.topicName)
            guard cursor.partitionIndex >= 0, names.contains(where: { $0 >= firstName }) else {
                context.respond(Response(topics: names.map { Topic(errorCode: .invalidRequest, name: $0.text) }))
                return
            }
            names.removeAll { $0 < firstName }
        }
        let largestPage = context.view.configurationAtStart.network.partitionsPerDescribePage
        let limit = min(max(Int(body.responsePartitionLimit), 1), largestPage)
        // The rows of unknown topics are made in slices: the page does not limit them, and finding their operations
        // takes long.
        var unknown: [Name: Topic] = [:]
        let respond: (Response) -> Void = context.respondLater()
        context.removeRefusedInSlices(names) { name -> Topic? in
            guard context.may(.describe, on: .topic(name.text)) else {
                return Topic(errorCode: .topicAuthorizationFailed, name: name.text)
            }
            if context.topics[name.text] == nil { unknown[name] = missing(name.text, context: context) }
            return nil
        } completion: { names, denied in
            var first = 0
            if let cursor = body.cursor, names.first == Name(cursor.topicName) { first = Int(cursor.partitionIndex) }
            var response = page(names, unknown: unknown, from: first, limit: limit, context: context)
            response.topics += denied
            respond(response)
        }
    }

    /// Describes up to `limit` partitions, beginning with partition `first` of the first topic.
    private static func page(
        _ names: [Name], unknown: [Name: Topic], from first: Int, limit: Int, context: RequestContext
    ) -> Response {
        let view = ClientsView(context)
        var response = Response()
        var remaining = limit
        for (index, name) in names.map(\.text).enumerated() {
            guard let entry = context.topics[name] else {
                response.topics.append(unknown[Name(name)] ?? missing(name, context: context))
                continue
            }
            let states = context.image.topics[entry.id]?.partitions ?? []
            if remaining == 0, !states.isEmpty {
                response.nextCursor = Response.Cursor(topicName: name, partitionIndex: 0)
                return response
            }
            let start = index == 0 ? first : 0
            let end = min(states.count, start + remaining)
            // A cursor may point beyond the topic's last partition.
            let partitions = (min(start, end)..<end).map { describe(states[$0], index: $0, view: view) }
            let topic = Topic(
                name: name, topicId: entry.id, isInternal: entry.isInternal, partitions: partitions,
                topicAuthorizedOperations: context.access.operations(on: .topic(name)))
            response.topics.append(topic)
            remaining -= partitions.count
            if end < states.count {
                response.nextCursor = Response.Cursor(topicName: name, partitionIndex: Int32(end))
                return response
            }
        }
        return response
    }

    private static func describe(_ state: PartitionState, index: Int, view: ClientsView) -> Partition {
        // As in Kafka, this field has the last leader while there is none.
        let lastKnownElr = state.lastKnownLeader == .none ? [] : [state.lastKnownLeader.rawValue]
        return Partition(
            partitionIndex: Int32(index), leaderId: view.leader(of: state).rawValue,
            leaderEpoch: state.leaderEpoch.rawValue, replicaNodes: state.replicas.map(\.rawValue),
            isrNodes: state.inSyncReplicas.map(\.rawValue),
            eligibleLeaderReplicas: state.eligibleLeaderReplicas.map(\.rawValue), lastKnownElr: lastKnownElr,
            offlineReplicas: view.offlineReplicas(of: state))
    }

    private static func missing(_ name: String, context: RequestContext) -> Topic {
        let isValid = TopicName.problem(with: name) == nil
        return Topic(
            errorCode: isValid ? .unknownTopicOrPartition : .invalidTopicException, name: name,
            topicAuthorizedOperations: context.access.operations(on: .topic(name)))
    }
}
