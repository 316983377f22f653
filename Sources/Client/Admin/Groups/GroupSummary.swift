import Bytes
import KafkaClientCore
import KafkaMessages
import KafkaProtocol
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
        var lag: Int64? = offsets.isEmpty || group.protocolType == GroupLock.protocolType ? nil : 0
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
        let problems = ResultCollector<[ClientError]>(count: 3) {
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
        fetchShares(of: groups) { place, progress in
            let counted = progress.filter { topic == nil || $0.key.topic == topic }
            let lags = counted.values.compactMap(\.lag)
            summaries[place] = GroupSummary(
                group: groups[place], topics: Set(counted.keys.map(\.topic)).sorted(),
                lag: lags.isEmpty || lags.count < counted.count ? nil : lags.sum { $0 })
        } completion: {
            problems.put($0, at: 2)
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

    private func fetchOffsets(
        of groups: [ListedGroup], visit: @escaping (Int, [TopicOffsets]) -> Void,
        completion: @escaping ([ClientError]) -> Void
    ) {
        func request(_ names: [String]) -> OffsetFetchRequest {
            var request = OffsetFetchRequest()
            request.groups = names.map {
                var row = OffsetFetchRequest.OffsetFetchRequestGroup()
                (row.groupId, row.topics) = ($0, nil)
                return row
            }
            return request
        }
        ask(
            about: groups, areShared: false, request, versions: 8...9,
            rows: { $0.groups.map { ($0.groupId, $0.topics) } }, visit, completion)
    }

    /// Requests the progress of the share groups among `groups`. `visit` gets the index of each.
    package func fetchShares(
        of groups: [ListedGroup], includesDetails: Bool = false,
        visit: @escaping (Int, [TopicPartition: ShareProgress]) -> Void,
        completion: @escaping ([ClientError]) -> Void
    ) {
        ask(
            about: groups, areShared: true, { DescribeShareGroupOffsetsRequest($0, includesDetails: includesDetails) },
            versions: 0...1,
            rows: { $0.groups.map { ($0.groupId, $0.progress) } }, visit, completion)
    }

    /// Asks the coordinators about the share groups, or about the others. `visit` gets the place of a group in `groups`, and its row;
    /// `completion` the first failure, if there is one.
    private func ask<Request: KafkaRequest, Row>(
        about groups: [ListedGroup], areShared: Bool, _ request: ([String]) -> Request, versions: ClosedRange<Int16>,
        rows: @escaping (Request.Response) -> [(String, Row)], _ visit: @escaping (Int, Row) -> Void,
        _ completion: @escaping ([ClientError]) -> Void
    ) {
        let chosen = groups.indices.filter { (groups[$0].type == "share") == areShared }
        let parts = Dictionary(grouping: chosen) { groups[$0].coordinator }.values.flatMap {
            $0.chunks(ofCount: Self.groupsInRequest)
        }
        let results = ResultCollector<Result<Void, ClientError>>(count: parts.count) {
            completion(Array(PartialList($0).problems.prefix(1)))
        }
        for (number, part) in parts.enumerated() {
            let (node, timeout) = (groups[part[0]].coordinator, client.configuration.requestTimeout)
            client.attempt(request(part.map { groups[$0].name }), to: .node(node), timeout: timeout, versions: versions)
            { result in
                let places = Dictionary(part.map { (Name(groups[$0].name), $0) }) { first, _ in first }
                for (name, row) in (try? rows(result.get())) ?? [] {
                    if let place = places[Name(name)] { visit(place, row) }
                }
                results.put(result.map { _ in }, at: number)
            }
        }
    }
}

extension GroupSummary: JSONRepresentable {
    package var json: JSON { group.json.merging(JSON(members: ["lag": .nullable(lag), "topics": .strings(topics)])) }
}
