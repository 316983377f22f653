import Authorization
import BrokerCore
import Bytes
import Controller
import GroupCoordinator
import KafkaMessages
import KafkaProtocol
import Metadata
import Partitions
import Runtime
import ShareDelivery

/// DescribeShareGroupOffsets, versions 0 and 1. Version 1 added the lag (KIP-1226), for which the coordinator asks the leaders.
struct DescribeShareGroupOffsetsHandler {
    private typealias Response = DescribeShareGroupOffsetsResponse
    private typealias Group = Response.DescribeShareGroupOffsetsResponseGroup
    private typealias Topic = Response.DescribeShareGroupOffsetsResponseTopic
    private typealias Row = Response.DescribeShareGroupOffsetsResponsePartition

    private let context: RequestContext
    private let router: ShareRouter
    private let group: String
    private let states: ShareStates
    private let includesDetails: Bool

    static func handle(_ context: RequestContext, _ manager: ShareManager) throws {
        let body = try context.decode(
            DescribeShareGroupOffsetsRequest.self, maximumElements: context.limits.partitions + context.limits.topics)
        let respond: (Response) -> Void = context.respondLater()
        let groups = body.groups.lastOfEach { Name($0.groupId) }
        let described = ResultCollector<Group>(count: groups.count) {
            var response = Response()
            response.groups = $0
            respond(response)
        }
        context.forEachInSlices(groups) { place, asked in
            func finish(_ error: ControllerError?, _ topics: [Topic] = []) {
                described.put(Group(error) { ($0.groupId, $0.topics) = (asked.groupId, topics) }, at: place)
            }
            if let denial = context.denial(.describe, .group(asked.groupId)) { return finish(denial) }
            guard !asked.groupId.isEmpty else {
                return finish(ControllerError(.invalidGroupId, "The group id is empty."))
            }
            manager.call(asked.groupId, .read) { outcome in
                switch outcome {
                case .failure(let error): finish(error)
                case .success(let states):
                    Self(
                        context: context, router: manager.environment.router, group: asked.groupId, states: states,
                        includesDetails: body.includeDetails
                    )
                    .describe(asked.topics?.map { ($0.topicName, $0.partitions) }) { finish(nil, $0) }
                }
            }
        }
    }

    private var visibleTopics: [(String, [Int32])] {
        Dictionary(grouping: states.keys, by: \.topic).compactMap { id, keys in
            context.topics[id].map { ($0.name, keys.map(\.partition)) }
        }
        .filter { context.sees(.describe, .topic($0.0)) }
    }

    private func describe(_ named: [(String, [Int32])]?, then: @escaping ([Topic]) -> Void) {
        let asked = named ?? visibleTopics.sorted { $0.0 < $1.0 }
        let (topics, parts) = (asked.map(\.0).lastOfEach { $0 }, Dictionary(grouping: asked, by: \.0))
        let described = ResultCollector<Topic>(count: topics.count, then: then)
        context.forEachInSlices(topics) { place, name in
            let (partitions, denial) = (
                Set(parts[name, default: []].flatMap(\.1)).sorted(), context.denial(.describe, .topic(name))
            )
            var topic = Topic()
            (topic.topicName, topic.topicId) = (
                name, denial == nil ? context.topics[name]?.id ?? .zero : .zero
            )
            let rows = ResultCollector<Row>(count: partitions.count) {
                topic.partitions = $0
                described.put(topic, at: place)
            }
            for (place, index) in partitions.enumerated() {
                guard let stored = states[TopicIDPartition(topic: topic.topicId, partition: index)] else {
                    rows.put(Row(denial) { ($0.partitionIndex, $0.startOffset) = (index, -1) }, at: place)
                    continue
                }
                let key = PartitionKey(topicID: topic.topicId, partition: index)
                let position = SharePartitionValue(
                    startingAt: stored.nextOffset, logHistory: stored.effectiveLogHistory)
                router.send(.describe, Name(group), key, position.payload) {
                    rows.put(row(index, stored, $0), at: place)
                }
            }
        }
    }

    /// Without a leader the lag is not known.
    private func row(_ index: Int32, _ stored: SharePartitionValue, _ leader: ShareStateResult) -> Row {
        let live = leader.state.flatMap { $0.claim == stored.claim ? $0 : nil }
        var state = live ?? stored
        var row = Row(nil) {
            ($0.partitionIndex, $0.startOffset, $0.leaderEpoch) = (index, state.startOffset, stored.leaderEpoch)
        }
        // If the leader has not loaded the state yet, the row shows what the leader will make of it.
        let isOutdated = leader.divergingOffset >= 0 || state.startOffset < leader.logStartOffset
        if live == nil, isOutdated, var records = try? InFlightRecords(state, now: 0, wall: 0) {
            if leader.divergingOffset >= 0 { records.rewind(to: leader.divergingOffset) }
            row.startOffset = records.startOffset
            records.skip(0..<max(leader.logStartOffset, 0))
            records.store(in: &state, now: 0, wall: 0)
        }
        if leader.error == .none { row.lag = max(leader.highWatermark &- state.nextOffset, 0) &+ state.unfinishedCount }
        guard includesDetails else { return row }
        var details = Response.Details()
        (details.retryCount, details.archivingCount, details.deadCount) = (
            state.retryCount, state.archivingCount, state.deadCount
        )
        details.rewoundCount = state.rewoundCount
        details.deadLetterProblem = live == nil ? nil : leader.deadLetterProblem
        details.holders = (live == nil ? [] : leader.holders).map {
            var holder = Response.Holder()
            (holder.memberId, holder.firstOffset, holder.lastOffset) = ($0.memberId, $0.firstOffset, $0.lastOffset)
            return holder
        }
        row.details = details
        return row
    }
}
