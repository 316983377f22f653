import MartletBytes
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletPartitions
import MartletRuntime

/// The contents of one Fetch request from a follower to its leader.
package struct FetchQuery: Equatable {
    /// Every broker of a cluster supports these versions.
    package static let versions: ClosedRange<Int16> = 17...FetchRequestView.versions.upperBound

    var parameters = FetchParameters()
    /// Sorted, so that the partitions of a topic follow one another.
    var partitions: [(key: TopicIDPartition, wanted: FetchPartition)] = []
    /// Partitions that leave the session; sorted too.
    var forgotten: [TopicIDPartition] = []

    package static func == (left: FetchQuery, right: FetchQuery) -> Bool {
        left.parameters == right.parameters && left.forgotten == right.forgotten
            && left.partitions.elementsEqual(right.partitions) { $0.key == $1.key && $0.wanted == $1.wanted }
    }

    /// A query without a session and without partitions, to which the leader responds at once.
    static var empty: FetchQuery { FetchQuery() }

    func request(
        deadline: MonotonicTime, completion: @escaping (Result<ReceivedResponse, RequestError>) -> Void
    ) -> OutgoingRequest {
        OutgoingRequest(
            apiKey: .fetch, versions: FetchQuery.versions, deadline: deadline,
            encode: { (writer, version) throws(EncodeError) in try encode(into: &writer, version: version) },
            complete: completion)
    }

    func encode(into writer: inout ByteWriter, version: Int16) throws(EncodeError) {
        let topics = FetchQuery.runs(partitions) { $0.key.topicID }
        var request = try FetchRequestWriter(
            version: version, parameters: parameters, topicCount: topics.count, into: &writer)
        for topic in topics {
            let id = topic.first?.key.topicID ?? .zero
            try request.beginTopic(name: "", topicId: id, partitionCount: topic.count, into: &writer)
            for partition in topic { request.partition(partition.wanted, into: &writer) }
            request.endTopic(into: &writer)
        }
        let forgottenTopics = FetchQuery.runs(forgotten, by: \.topicID)
        try request.beginForgottenTopics(count: forgottenTopics.count, into: &writer)
        for topic in forgottenTopics {
            try request.forgottenTopic(
                name: "", topicId: topic.first?.topicID ?? .zero, partitions: topic.map(\.partition), into: &writer)
        }
        try request.end(into: &writer)
    }

    /// Groups consecutive partitions of the same topic.
    private static func runs<Element>(_ elements: [Element], by topic: (Element) -> UUID) -> [ArraySlice<Element>] {
        var runs: [ArraySlice<Element>] = []
        var start = 0
        for index in elements.indices {
            let endsRun = index + 1 == elements.count || topic(elements[index]) != topic(elements[index + 1])
            guard endsRun else { continue }
            runs.append(elements[start...index])
            start = index + 1
        }
        return runs
    }
}
