import Authorization
import Bytes
import KafkaMessages
import KafkaProtocol
import MartletConfiguration
import Metadata
import Partitions

/// DescribeTopicPartitions, version 0: topics in the order of their names, one page of partitions at a time (KIP-966).
enum DescribeTopicPartitionsHandler {
    typealias Topic = DescribeTopicPartitionsResponse.DescribeTopicPartitionsResponseTopic

    static func handle(_ context: RequestContext) throws {
        let body = try context.decode(
            DescribeTopicPartitionsRequest.self, maximumElements: context.limits.topics)
        var names = Set(body.topics.map { Name($0.name) }).sorted()
        if body.topics.isEmpty {
            names = context.topics.entries.filter { context.sees(.describe, .topic($0.name)) }.map { Name($0.name) }
                .sorted()
        }
        if let cursor = body.cursor {
            let place = Name(cursor.topicName)
            guard cursor.partitionIndex >= 0, names.contains(where: { $0 >= place }) else {
                return context.respond(refused(names))
            }
            names.removeAll { $0 < place }
        }
        let limit = min(
            max(Int(body.responsePartitionLimit), 1),
            context.view.context.configuration.network.partitionsPerDescribePage)
        // The rows of unknown topics do not count for the page, and finding their operations takes long.
        var unknown: [Name: Topic] = [:]
        let respond: (DescribeTopicPartitionsResponse) -> Void = context.respondLater()
        context.removeRefusedInSlices(names) { name -> Topic? in
            guard context.may(.describe, .topic(name.text)) else { return failed(name.text, .topicAuthorizationFailed) }
            if context.topics[name.text] == nil { unknown[name] = missing(name.text, context) }
            return nil
        } then: { names, denied in
            let first = body.cursor.flatMap { names.first == Name($0.topicName) ? $0.partitionIndex : nil } ?? 0
            var response = page(names, unknown, from: first, limit: limit, context)
            response.topics += denied
            respond(response)
        }
    }

    private static func page(
        _ names: [Name], _ unknown: [Name: Topic], from first: Int32, limit: Int, _ context: RequestContext
    ) -> DescribeTopicPartitionsResponse {
        let view = ClientsView(context)
        var response = DescribeTopicPartitionsResponse()
        var remaining = limit
        var start = Int(first)
        for name in names.map(\.text) {
            guard let entry = context.topics[name] else {
                response.topics.append(unknown[Name(name)] ?? missing(name, context))
                continue
            }
            let states = context.image.topics[entry.id]?.partitions ?? []
            if remaining == 0, !states.isEmpty {
                response.nextCursor = cursor(name, 0)
                return response
            }
            let end = min(states.count, start + remaining)
            var topic = Topic()
            topic.name = name
            topic.topicId = entry.id
            topic.isInternal = entry.isInternal
            topic.topicAuthorizedOperations = context.access.operations(on: .topic(name))
            topic.partitions = (start < end ? start..<end : 0..<0).map { row($0, states[$0], view) }
            response.topics.append(topic)
            remaining -= topic.partitions.count
            if end < states.count {
                response.nextCursor = cursor(name, Int32(end))
                return response
            }
            start = 0
        }
        return response
    }

    private static func row(
        _ index: Int, _ state: PartitionState, _ view: ClientsView
    ) -> DescribeTopicPartitionsResponse.DescribeTopicPartitionsResponsePartition {
        var row = DescribeTopicPartitionsResponse.DescribeTopicPartitionsResponsePartition()
        row.partitionIndex = Int32(index)
        row.leaderId = view.leader(of: state).rawValue
        row.leaderEpoch = state.leaderEpoch.rawValue
        row.replicaNodes = state.replicas.map(\.rawValue)
        row.isrNodes = state.inSyncReplicas.map(\.rawValue)
        row.eligibleLeaderReplicas = state.eligibleLeaderReplicas.map(\.rawValue)
        // As in Kafka, the field has the last leader while there is none.
        row.lastKnownElr = state.lastKnownLeader == .none ? [] : [state.lastKnownLeader.rawValue]
        row.offlineReplicas = view.offlineReplicas(of: state)
        return row
    }

    private static func cursor(_ name: String, _ partition: Int32) -> DescribeTopicPartitionsResponse.Cursor {
        var cursor = DescribeTopicPartitionsResponse.Cursor()
        cursor.topicName = name
        cursor.partitionIndex = partition
        return cursor
    }

    private static func missing(_ name: String, _ context: RequestContext) -> Topic {
        var topic = failed(
            name, TopicName.problem(with: name) == nil ? .unknownTopicOrPartition : .invalidTopicException)
        topic.topicAuthorizedOperations = context.access.operations(on: .topic(name))
        return topic
    }

    /// The response to a cursor that points to no requested topic.
    private static func refused(_ names: [Name]) -> DescribeTopicPartitionsResponse {
        var response = DescribeTopicPartitionsResponse()
        response.topics = names.map { failed($0.text, .invalidRequest) }
        return response
    }

    private static func failed(_ name: String, _ error: ErrorCode) -> Topic {
        var topic = Topic()
        (topic.name, topic.errorCode) = (name, error)
        return topic
    }
}
