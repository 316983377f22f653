import Bytes
import KafkaClientCore
import KafkaMessages
import Runtime
import TextFormats

/// A group in a list, with its lag.
package struct GroupSummary {
    package let group: ListedGroup
    /// The topics in which it has offsets, sorted.
    package let topics: [String]
    /// The unread records in partitions with a committed offset; nil if there is no offset, or the end of a log is unknown.
    package let lag: Int64?

    package init(group: ListedGroup, topics: [String] = [], lag: Int64? = nil) {
        (self.group, self.topics, self.lag) = (group, topics, lag)
    }
}

private typealias TopicOffsets = OffsetFetchResponse.OffsetFetchResponseTopics

extension GroupSummary {
    fileprivate init(_ group: ListedGroup, _ offsets: [TopicOffsets], _ logs: [String: [Int32: TopicSummary.Extent]]) {
        var lag: Int64? = offsets.isEmpty ? nil : 0
        for topic in offsets {
            let extents = logs[topic.name]
            for row in topic.partitions where row.committedOffset >= 0 {
                lag = extents?[row.partitionIndex].flatMap { log in
                    lag.map { $0 &+ max(log.end &- row.committedOffset, 0) }
                }
            }
        }
        self.init(group: group, topics: offsets.map(\.name).sorted(), lag: lag)
    }
}

extension GroupAdmin {
    /// Adds the lag to groups of `list`, with a request for each 500 (KIP-709). Before Kafka 3.0 it stays unknown.
    ///
    /// - Parameter topic: counts only this topic, and leaves out the groups without an offset in it.
    package func summarize(
        _ groups: [ListedGroup], in topic: String? = nil,
        completion: @escaping AdminCompletion<PartialList<GroupSummary>>
    ) {
        fetchOffsets(of: groups) { responses in
            var offsets: [Name: [TopicOffsets]] = [:]
            for row in responses.items.flatMap(\.groups) {
                offsets[Name(row.groupId)] = topic == nil ? row.topics : row.topics.filter { $0.name == topic }
            }
            let listed = orFail(completion) { (topics: PartialList<TopicSummary>) in
                let logs = Dictionary(topics.items.map { ($0.name, $0.partitions) }) { first, _ in first }
                let summaries = groups.map { GroupSummary($0, offsets[Name($0.name)] ?? [], logs) }
                    .filter { topic == nil || !$0.topics.isEmpty }
                completion(
                    .success(PartialList(items: summaries, problems: responses.problems.prefix(1) + topics.problems)))
            }
            client.admin.topics.list(
                Array(Set(offsets.values.joined().map(\.name))), withPartitions: true, completion: listed)
        }
    }

    private func fetchOffsets(
        of groups: [ListedGroup], completion: @escaping (PartialList<OffsetFetchResponse>) -> Void
    ) {
        let parts = Dictionary(grouping: groups, by: \.coordinator).values.flatMap { $0.chunks(ofCount: 500) }
        let results = ResultCollector<Result<OffsetFetchResponse, ClientError>>(count: parts.count) {
            completion(PartialList($0))
        }
        for (place, part) in parts.enumerated() {
            var request = OffsetFetchRequest()
            request.groups = part.map {
                var row = OffsetFetchRequest.OffsetFetchRequestGroup()
                (row.groupId, row.topics) = ($0.name, nil)
                return row
            }
            let timeout = client.configuration.requestTimeout
            client.attempt(request, to: .node(part[0].coordinator), timeout: timeout, versions: 8...9) {
                results.put($0, at: place)
            }
        }
    }
}

extension GroupSummary: JSONRepresentable {
    package var json: JSON { group.json.merging(JSON(members: ["lag": .nullable(lag), "topics": .strings(topics)])) }
}
