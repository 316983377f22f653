import MartletBytes
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletNetworking
import MartletTextFormats

/// A group in a list, with its lag.
package struct GroupSummary {
    package let group: ListedGroup
    /// The topics in which it has offsets, sorted.
    package let topics: [String]
    /// The offsets up to the last unread records, in partitions with a committed offset; nil if there is no offset, or the end of a log is unknown.
    package let lag: Int64?
    /// The records that `lag` leaves out: those of the partitions without a committed offset, in the topics that the
    /// group has offsets in or that are assigned to its members. It is nil if the end of a log is unknown.
    package let uncommitted: Int64?
    /// Whether the group has an offset in a partition whose end is not known.
    package fileprivate(set) var hasUnknownLag = false
    /// Empty unless it was requested.
    package fileprivate(set) var details = Details()

    package struct Details {
        /// nil if the group could not be described.
        package var memberCount: Int?
        /// The records of a share group that were ever rejected or delivered too often; nil for other groups.
        package var deadCount: Int64?
        /// For each partition with a lag, the largest lag first.
        var unread: [UnreadRecord] = []
    }

    package init(group: ListedGroup, topics: [String] = [], lag: Int64? = nil, uncommitted: Int64? = nil) {
        self.group = group
        self.topics = topics
        self.lag = lag
        self.uncommitted = uncommitted
    }

    /// The most records that the group is known to have left to read, by which lists are sorted; nil if nothing is known.
    package var backlog: Int64? {
        guard let uncommitted, uncommitted > 0 else { return lag }
        return (lag ?? 0) &+ uncommitted
    }
}

private typealias Logs = [String: TopicSummary]
private typealias TopicOffsets = OffsetFetchResponse.OffsetFetchResponseTopics

/// What a coordinator has reported about a group.
private struct GroupPositions {
    var offsets: [TopicOffsets] = []
    var shares: [TopicPartition: ShareProgress] = [:]
    var assignedTopics: Set<String> = []

    var topicsWithOffsets: Set<String> { Set(offsets.map(\.name) + shares.keys.map(\.topic)) }
    var topics: Set<String> { topicsWithOffsets.union(assignedTopics) }

    func limited(to topic: String?) -> GroupPositions {
        guard let topic else { return self }
        return GroupPositions(
            offsets: offsets.filter { $0.name == topic }, shares: shares.filter { $0.key.topic == topic },
            assignedTopics: assignedTopics.intersection([topic]))
    }

    func summary(of group: ListedGroup, logs: Logs) -> GroupSummary {
        guard group.protocolType != GroupLock.protocolType else {
            return GroupSummary(group: group, topics: topicsWithOffsets.sorted())
        }
        var summary = GroupSummary(
            group: group, topics: topicsWithOffsets.sorted(), lag: lag(in: logs), uncommitted: uncommitted(in: logs))
        summary.hasUnknownLag = summary.lag == nil && !topicsWithOffsets.isEmpty
        return summary
    }

    func details(of group: ListedGroup, memberCount: Int?, logs: Logs) -> GroupSummary.Details {
        var details = GroupSummary.Details(memberCount: group.state == "Empty" ? 0 : memberCount)
        if group.type == "share" { details.deadCount = shares.values.sum { $0.details?.dead ?? 0 } }
        guard group.protocolType != GroupLock.protocolType else { return details }
        var lags: [UnreadRecord: Int64] = [:]
        forEachLag(in: logs) { oldest, lag in lags[oldest] = lag }
        details.unread = lags.filter { $0.value > 0 }.sorted { $0.value > $1.value }.map(\.key)
        return details
    }

    private func lag(in logs: Logs) -> Int64? {
        guard !offsets.isEmpty || !shares.isEmpty else { return nil }
        var total: Int64 = 0
        var isKnown = true
        forEachLag(in: logs) { _, lag in
            if let lag { total &+= lag } else { isKnown = false }
        }
        return isKnown ? total : nil
    }

    /// Calls `body` for each partition in which the group has a position. The lag is nil if the log's end is unknown.
    private func forEachLag(in logs: Logs, _ body: (_ oldest: UnreadRecord, _ lag: Int64?) -> Void) {
        for (partition, progress) in shares {
            let oldest = progress.details?.deferral?.lagStart ?? progress.start
            body(UnreadRecord(partition: partition, offset: oldest), progress.lag)
        }
        for topic in offsets {
            let extents = logs[topic.name]?.partitions
            for row in topic.partitions where row.committedOffset >= 0 {
                let partition = TopicPartition(topic: topic.name, partition: row.partitionIndex)
                let extent = extents?[row.partitionIndex]
                let lag = extent.map { $0.lag(from: row.committedOffset) }
                body(UnreadRecord(partition: partition, offset: row.committedOffset), lag)
            }
        }
    }

    private func uncommitted(in logs: Logs) -> Int64? {
        var committed = Dictionary(grouping: shares.keys, by: \.topic).mapValues { $0.map(\.partition) }
        for topic in offsets {
            committed[topic.name] = topic.partitions.compactMap { $0.committedOffset >= 0 ? $0.partitionIndex : nil }
        }
        var total: Int64 = 0
        for topic in topics {
            guard let log = logs[topic], log.partitions.count == log.partitionCount else { return nil }
            let indexes = committed[topic] ?? []
            guard indexes.count < log.partitionCount else { continue }
            total &+= log.partitions.values.sum { $0.lag(from: $0.start) }
            total &-= indexes.compactMap { log.partitions[$0] }.sum { $0.lag(from: $0.start) }
        }
        return total
    }
}

extension GroupAdmin {
    private static let groupsInRequest = 500

    /// Adds the lag to groups of `list`, with requests for 500 at a time (KIP-709). Before Kafka 3.0 it stays unknown.
    ///
    /// - Parameter topic: counts only this topic, and leaves out the groups with neither an offset nor a backlog in it.
    package func summarize(
        _ groups: [ListedGroup], in topic: String? = nil, includesDetails: Bool = false,
        completion: @escaping AdminCompletion<PartialList<GroupSummary>>
    ) {
        var summaries = groups.map { GroupSummary(group: $0) }
        var assignedTopics: [Int: Set<String>] = [:]
        var memberCounts: [Int: Int] = [:]
        var logs: Logs?
        var waiting: [Int: GroupPositions] = [:]
        let problems = ResultCollector<[ClientError]>(count: 2) { problems in
            let items = summaries.filter { topic == nil || !$0.topics.isEmpty || $0.backlog != nil }
            completion(.success(PartialList(items: items, problems: Array(problems.joined()))))
        }
        func add(_ positions: GroupPositions, at index: Int) {
            var positions = positions
            positions.assignedTopics = assignedTopics[index] ?? []
            positions = positions.limited(to: topic)
            if let logs {
                summaries[index] = positions.summary(of: groups[index], logs: logs)
                guard includesDetails else { return }
                summaries[index].details = positions.details(
                    of: groups[index], memberCount: memberCounts[index], logs: logs)
            } else {
                waiting[index] = positions
            }
        }
        let listed = orFail(completion) { (topics: PartialList<TopicSummary>) in
            logs = Dictionary(topics.items.map { ($0.name, $0) }) { first, _ in first }
            for (index, positions) in exchange(&waiting, with: [:]) { add(positions, at: index) }
            problems.put(topics.problems, at: 1)
        }
        func fetchPositions(onSuccess: @escaping () -> Void) {
            let failures = ResultCollector<[ClientError]>(count: 3) { failures in
                problems.put(Array(failures.joined().prefix(1)), at: 0)
                onSuccess()
            }
            fetchMembers(of: groups) { index, members in
                assignedTopics[index] = Set((members ?? []).flatMap(\.assignment).map(\.topic))
                memberCounts[index] = members?.count
            } completion: { errors in
                failures.put(errors, at: 0)
                fetchOffsets(
                    of: groups, visit: { add(GroupPositions(offsets: $1), at: $0) },
                    completion: { failures.put($0, at: 1) })
                fetchShares(
                    of: groups, includesDetails: includesDetails, visit: { add(GroupPositions(shares: $1), at: $0) },
                    completion: { failures.put($0, at: 2) })
            }
        }
        guard topic != nil || groups.count > Self.groupsInRequest else {
            return fetchPositions {
                let topics = Set(waiting.values.flatMap { $0.topics })
                client.admin.topics.list(Array(topics), withPartitions: true, completion: listed)
            }
        }
        // Many groups read most topics. If the topics come first, each response with offsets is summed up while the
        // broker works on the next. `describeCluster` only delays the requests for offsets by one round trip. Without
        // it the result would be the same, but later:
        //
        // 1. `list` asks for the brokers, before it can ask them for the topics.
        // 2. The requests for offsets go out meanwhile, and the one for the topics queues behind them.
        // 3. All offsets pile up in `waiting`, and are summed up only after the last response.
        client.admin.topics.list(topic.map { [$0] }, withPartitions: true, completion: listed)
        client.describeCluster(topics: []) { _ in fetchPositions {} }
    }

    /// Describes the groups that have members. Offsets alone do not show a topic in which a group has never committed.
    private func fetchMembers(
        of groups: [ListedGroup], visit: @escaping (Int, [GroupDescription.Member]?) -> Void,
        completion: @escaping ([ClientError]) -> Void
    ) {
        let kinds: [GroupDescription.Kind] = [.classic, .consumer, .share, .streams]
        let failures = ResultCollector<[ClientError]>(count: kinds.count) { completion(Array($0.joined())) }
        for (index, kind) in kinds.enumerated() {
            func fetch<Request: KafkaRequest>(
                ids: WritableKeyPath<Request, [String]>, rows: @escaping (Request.Response) -> [some DescribedGroupRow]
            ) {
                func request(_ names: [String]) -> Request {
                    var request = Request()
                    request[keyPath: ids] = names
                    return request
                }
                ask(
                    about: groups, where: { ($0.type ?? "classic") == kind.rawValue && $0.state != "Empty" },
                    request: request, versions: Request.versions,
                    rows: { response in rows(response).map { ($0.groupId, $0.describedMembers) } }, visit: visit,
                    completion: { failures.put($0, at: index) })
            }
            switch kind {
            case .classic: fetch(ids: \DescribeGroupsRequest.groups, rows: \.groups)
            case .consumer: fetch(ids: \ConsumerGroupDescribeRequest.groupIds, rows: \.groups)
            case .share: fetch(ids: \ShareGroupDescribeRequest.groupIds, rows: \.groups)
            case .streams: fetch(ids: \StreamsGroupDescribeRequest.groupIds, rows: \.groups)
            }
        }
    }

    private func fetchOffsets(
        of groups: [ListedGroup], visit: @escaping (Int, [TopicOffsets]) -> Void,
        completion: @escaping ([ClientError]) -> Void
    ) {
        func request(_ names: [String]) -> OffsetFetchRequest {
            var request = OffsetFetchRequest()
            request.groups = names.map {
                OffsetFetchRequest.OffsetFetchRequestGroup(groupId: $0, topics: nil)
            }
            return request
        }
        // A refused partition looks like one without an offset, which the lag would leave out.
        var refusals: [ClientError] = []
        func visitUnlessRefused(_ index: Int, _ row: OffsetFetchResponse.OffsetFetchResponseGroup) {
            let codes = [row.errorCode] + row.topics.flatMap { $0.partitions.map(\.errorCode) }
            guard let code = codes.first(where: { $0 != .none }) else { return visit(index, row.topics) }
            // A user may list groups without the permission to describe them, and a listed group may be gone by now.
            guard code != .groupAuthorizationFailed, code != .groupIdNotFound else { return }
            refusals.append(ClientError(code, doing: "reading the offsets of group \(row.groupId)"))
        }
        ask(
            about: groups, where: { $0.type != "share" }, request: request, versions: 8...9,
            rows: { $0.groups.map { ($0.groupId, $0) } }, visit: visitUnlessRefused,
            completion: { completion($0 + refusals) })
    }

    /// Requests the progress of the share groups among `groups`. `visit` gets the index of each.
    package func fetchShares(
        of groups: [ListedGroup], includesDetails: Bool = false,
        visit: @escaping (Int, [TopicPartition: ShareProgress]) -> Void,
        completion: @escaping ([ClientError]) -> Void
    ) {
        ask(
            about: groups, where: { $0.type == "share" },
            request: { DescribeShareGroupOffsetsRequest($0, includesDetails: includesDetails) },
            versions: 0...1,
            rows: { $0.groups.map { ($0.groupId, $0.progress) } }, visit: visit, completion: completion)
    }

    /// Asks the coordinators about the chosen groups. `visit` gets the place of a group in `groups`, and its row;
    /// `completion` the first failure, if there is one.
    private func ask<Request: KafkaRequest, Row>(
        about groups: [ListedGroup], where isChosen: (ListedGroup) -> Bool, request: ([String]) -> Request,
        versions: ClosedRange<Int16>,
        rows: @escaping (Request.Response) -> [(String, Row)], visit: @escaping (Int, Row) -> Void,
        completion: @escaping ([ClientError]) -> Void
    ) {
        let chosen = groups.indices.filter { isChosen(groups[$0]) }
        let parts = Dictionary(grouping: chosen) { groups[$0].coordinator }.values.flatMap {
            $0.chunks(ofCount: Self.groupsInRequest)
        }
        let results = ResultCollector<Result<Void, ClientError>>(count: parts.count) {
            completion(Array(PartialList($0).problems.prefix(1)))
        }
        for (number, part) in parts.enumerated() {
            let node = groups[part[0]].coordinator
            let timeout = client.configuration.requestTimeout
            client.ask(request(part.map { groups[$0].name }), of: node, timeout: timeout, versions: versions) {
                result in
                let groupIndexes = Dictionary(part.map { (Name(groups[$0].name), $0) }) { first, _ in first }
                for (name, row) in (try? rows(result.get())) ?? [] {
                    if let groupIndex = groupIndexes[Name(name)] { visit(groupIndex, row) }
                }
                results.put(result.map { _ in }, at: number)
            }
        }
    }
}

extension GroupSummary: JSONRepresentable {
    package var json: JSON {
        group.json.merging(
            JSON(members: ["lag": .nullable(lag), "uncommitted": .nullable(uncommitted), "topics": .strings(topics)]))
    }
}
