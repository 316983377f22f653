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

private typealias Logs = [String: [Int32: TopicSummary.Extent]]
private typealias TopicOffsets = OffsetFetchResponse.OffsetFetchResponseTopics

extension GroupSummary {
    fileprivate init(_ group: ListedGroup, _ offsets: [TopicOffsets], _ logs: Logs) {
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
    private static let groupsInRequest = 500

    /// Adds the lag to groups of `list`, with a request for each 500 (KIP-709). Before Kafka 3.0 it stays unknown.
    ///
    /// - Parameter topic: counts only this topic, and leaves out the groups without an offset in it.
    package func summarize(
        _ groups: [ListedGroup], in topic: String? = nil,
        completion: @escaping AdminCompletion<PartialList<GroupSummary>>
    ) {
        var summaries = groups.map { GroupSummary(group: $0) }
        var (logs, waiting) = (Logs?.none, [Int: [TopicOffsets]]())
        let problems = ResultCollector<[ClientError]>(count: 2) {
            completion(
                .success(
                    PartialList(
                        items: summaries.filter { topic == nil || !$0.topics.isEmpty }, problems: Array($0.joined()))))
        }
        func add(_ place: Int, _ offsets: [TopicOffsets]) {
            let counted = topic == nil ? offsets : offsets.filter { $0.name == topic }
            if let logs {
                summaries[place] = GroupSummary(groups[place], counted, logs)
            } else {
                waiting[place] = counted
            }
        }
        let listed = orFail(completion) { (topics: PartialList<TopicSummary>) in
            logs = Dictionary(topics.items.map { ($0.name, $0.partitions) }) { first, _ in first }
            for (place, offsets) in exchange(&waiting, with: [:]) { add(place, offsets) }
            problems.put(topics.problems, at: 1)
        }
        guard topic != nil || groups.count > Self.groupsInRequest else {
            return fetchOffsets(of: groups, visit: add) {
                problems.put($0, at: 0)
                client.admin.topics.list(
                    Array(Set(waiting.values.joined().map(\.name))), withPartitions: true, completion: listed)
            }
        }
        // Many groups read most topics. If those come first, each response is summed up while the broker works on the next. Their
        // request follows one for the brokers, so the offsets wait for the same.
        client.admin.topics.list(topic.map { [$0] }, withPartitions: true, completion: listed)
        client.describeCluster(topics: []) { _ in fetchOffsets(of: groups, visit: add) { problems.put($0, at: 0) } }
    }

    /// - Parameters:
    ///   - visit: gets the place of a group in `groups`, and its offsets.
    ///   - completion: gets the first failure, if there is one.
    private func fetchOffsets(
        of groups: [ListedGroup], visit: @escaping (Int, [TopicOffsets]) -> Void,
        completion: @escaping ([ClientError]) -> Void
    ) {
        let parts = Dictionary(grouping: groups.indices) { groups[$0].coordinator }.values.flatMap {
            $0.chunks(ofCount: Self.groupsInRequest)
        }
        let results = ResultCollector<Result<Void, ClientError>>(count: parts.count) {
            completion(Array(PartialList($0).problems.prefix(1)))
        }
        for (number, part) in parts.enumerated() {
            var request = OffsetFetchRequest()
            request.groups = part.map {
                var row = OffsetFetchRequest.OffsetFetchRequestGroup()
                (row.groupId, row.topics) = (groups[$0].name, nil)
                return row
            }
            let timeout = client.configuration.requestTimeout
            client.attempt(request, to: .node(groups[part[0]].coordinator), timeout: timeout, versions: 8...9) {
                result in
                let places = Dictionary(part.map { (Name(groups[$0].name), $0) }) { first, _ in first }
                for row in (try? result.get().groups) ?? [] {
                    if let place = places[Name(row.groupId)] { visit(place, row.topics) }
                }
                results.put(result.map { _ in }, at: number)
            }
        }
    }
}

extension GroupSummary: JSONRepresentable {
    package var json: JSON { group.json.merging(JSON(members: ["lag": .nullable(lag), "topics": .strings(topics)])) }
}
