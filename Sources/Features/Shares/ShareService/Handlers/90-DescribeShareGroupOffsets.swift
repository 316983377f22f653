import MartletAuthorization
import MartletBrokerCore
import MartletBytes
import MartletConfiguration
import MartletController
import MartletGroupCoordinator
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletPartitions
import MartletRuntime
import MartletShareDelivery

/// DescribeShareGroupOffsets, versions 0 and 1. Version 1 added the lag (KIP-1226), for which the coordinator asks the
/// leaders.
struct DescribeShareGroupOffsetsHandler {
    private typealias RequestedTopic = DescribeShareGroupOffsetsRequest.DescribeShareGroupOffsetsRequestTopic
    private typealias Response = DescribeShareGroupOffsetsResponse
    private typealias Group = Response.DescribeShareGroupOffsetsResponseGroup
    private typealias Topic = Response.DescribeShareGroupOffsetsResponseTopic
    private typealias Row = Response.DescribeShareGroupOffsetsResponsePartition

    /// Of the keys whose blocking record is not dead, a partition lists only so many.
    private static let maximumListedKeys = 20

    private let context: RequestContext
    private let environment: ShareEnvironment
    private let group: String
    private let states: ShareStates
    private let includesDetails: Bool

    static func handle(_ context: RequestContext, service: ShareGroupService) throws {
        let body = try context.decode(
            DescribeShareGroupOffsetsRequest.self, maximumElements: context.limits.partitions + context.limits.topics)
        let respond: (Response) -> Void = context.respondLater()
        let groups = body.groups.lastOfEach { Name($0.groupId) }
        let described = ResultCollector<Group>(count: groups.count) { respond(Response(groups: $0)) }
        context.forEachInSlices(groups) { index, group in
            let id = group.groupId
            readStates(of: id, context: context, service: service) { outcome in
                switch outcome {
                case .failure(let error):
                    described.put(Group(groupId: id, errorCode: error.code, errorMessage: error.message), at: index)
                case .success(let states):
                    let handler = Self(
                        context: context, environment: service.environment, group: id, states: states,
                        includesDetails: body.includeDetails)
                    handler.describeTopics(group.topics ?? handler.visibleTopics) { topics in
                        described.put(Group(groupId: id, topics: topics), at: index)
                    }
                }
            }
        }
    }

    private static func readStates(
        of group: String, context: RequestContext, service: ShareGroupService,
        completion: @escaping (Result<ShareStates, ControllerError>) -> Void
    ) {
        if let denial = context.denial(of: .describe, on: .group(group)) { return completion(.failure(denial)) }
        guard !group.isEmpty else {
            return completion(.failure(ControllerError(.invalidGroupId, "The group id is empty.")))
        }
        service.administration(of: group).readStates(completion: completion)
    }

    /// The topics in which the group has states and that the client may see, for a request that names none.
    private var visibleTopics: [RequestedTopic] {
        var visible: [RequestedTopic] = []
        for (id, keys) in Dictionary(grouping: states.keys, by: \.topicID) {
            guard let topic = context.topics[id], context.sees(.describe, on: .topic(topic.name)) else { continue }
            visible.append(RequestedTopic(topicName: topic.name, partitions: keys.map(\.partition)))
        }
        return visible.sorted { $0.topicName < $1.topicName }
    }

    /// Describes each topic and each partition once, however often the request names them.
    private func describeTopics(_ requested: [RequestedTopic], completion: @escaping ([Topic]) -> Void) {
        let names = requested.map(\.topicName).lastOfEach { $0 }
        let entriesByName = Dictionary(grouping: requested, by: \.topicName)
        let described = ResultCollector<Topic>(count: names.count, completion: completion)
        context.forEachInSlices(names) { index, name in
            let partitions = Set(entriesByName[name, default: []].flatMap(\.partitions))
            describeTopic(name, partitions: partitions.sorted()) { described.put($0, at: index) }
        }
    }

    private func describeTopic(_ name: String, partitions: [Int32], completion: @escaping (Topic) -> Void) {
        let denial = context.denial(of: .describe, on: .topic(name))
        let entry = denial == nil ? context.topics[name] : nil
        let topicID = entry?.id ?? .zero
        let rows = ResultCollector<Row>(count: partitions.count) {
            completion(Topic(topicName: name, topicId: topicID, partitions: $0))
        }
        for (index, partition) in partitions.enumerated() {
            guard let stored = states[TopicIDPartition(topicID: topicID, partition: partition)] else {
                let row = Row(
                    partitionIndex: partition, startOffset: -1, errorCode: denial?.code ?? ErrorCode.none,
                    errorMessage: denial?.message)
                rows.put(row, at: index)
                continue
            }
            let key = TopicIDPartition(topicID: topicID, partition: partition)
            let position = SharePartitionValue(startingAt: stored.nextOffset, logHistory: stored.effectiveLogHistory)
            environment.router.send(.describe, group: Name(group), partition: key, payload: position.payload) {
                result in
                rows.put(makeRow(for: key, stored: stored, leader: result), at: index)
            }
        }
    }

    /// Combines the coordinator's state with the leader's response. Without a leader the lag is not known.
    private func makeRow(for key: TopicIDPartition, stored: SharePartitionValue, leader: ShareStateResult) -> Row {
        // The leader's state is the newer one, unless a reset or another leader has ended its claim.
        var state = stored
        var isLive = false
        if let loaded = leader.state, loaded.claim == stored.claim {
            state = loaded
            isLive = true
        }
        var row = Row(partitionIndex: key.partition, startOffset: state.startOffset, leaderEpoch: stored.leaderEpoch)

        // If the leader has not loaded the state yet, the row shows what the leader will make of it.
        let hasDiverged = leader.divergingOffset >= 0
        let isOutdated = hasDiverged || state.startOffset < leader.logStartOffset || state.scheduledCount > 0
        let wall = context.shard.loop.wallTime
        let skipped = SkippedOffsets(context.view.image.remote.skippedOffsets(of: key))
        let withoutJobs = skipped.adding(SkippedOffsets(bounds: leader.emptyOffsets).ranges)
        var lacksCounts = false
        if !isLive, isOutdated, var records = try? InFlightRecords(state, now: .zero, wall: wall) {
            if hasDiverged { records.rewind(to: leader.divergingOffset) }
            lacksCounts = records.lacksCounts
            row.startOffset = records.startOffset
            records.skipDeleted(below: leader.logStartOffset, skipped: withoutJobs)
            records.store(in: &state, now: .zero, wall: wall)
        } else if state.rewoundCount > 0, let records = try? InFlightRecords(state, now: .zero, wall: wall) {
            lacksCounts = records.lacksCounts
        }
        if leader.errorCode == .none, !lacksCounts {
            let neverDelivered = skipped.recordCount(from: state.nextOffset, to: leader.highWatermark)
            row.lag = neverDelivered &+ state.unfinishedCount
            if leader.recordsEnd >= 0 {
                row.trailingCount = neverDelivered - skipped.recordCount(from: state.nextOffset, to: leader.recordsEnd)
            }
        }
        guard includesDetails else { return row }

        let origin = state.origin(ifLoadedAt: wall)
        var details = Response.Details(
            retryCount: state.retryCount, archivingCount: state.archivingCount, deadCount: state.deadCount,
            rewoundCount: state.rewoundCount, deletedCount: state.deletedCount, originOffset: origin.offset,
            originTimestamp: origin.timestamp)
        details.passes = describePasses(in: state, ofTopic: key.topicID)
        details.deferral = describeDeferral(in: state, wall: wall)
        details.longestWaitMs =
            context.topics[key.topicID].flatMap { environment.settings.longestWaitMs(in: $0.name) } ?? -1
        if state.beganAtEnd, leader.errorCode == .none, leader.logStartOffset < origin.offset {
            details.skippedCount = withoutJobs.recordCount(from: leader.logStartOffset, to: origin.offset)
        }
        if isLive {
            details.deliveryProblem = leader.deliveryProblem
            details.deadLetterProblem = leader.deadLetterProblem
            details.holders = leader.holders.map {
                Response.Holder(
                    memberId: $0.memberId, firstOffset: $0.firstOffset, lastOffset: $0.lastOffset,
                    deliveryCount: $0.deliveryCount, remainingMs: $0.remainingMs)
            }
        }
        row.details = details
        return row
    }

    private func describePasses(in state: SharePartitionValue, ofTopic id: UUID) -> [Response.Pass] {
        // A group does not count the records that compaction has removed.
        let isCompacted = context.topics[id]?.configuration.cleanupPolicy.contains(.compact) ?? true
        return state.passes.map {
            Response.Pass(
                originTimestamp: $0.originTimestamp, startOffset: $0.startOffset, endOffset: $0.endOffset,
                mayHaveGaps: $0.mayHaveGaps || isCompacted)
        }
    }

    /// Returns nil if no record is deferred.
    private func describeDeferral(in state: SharePartitionValue, wall: WallTime) -> Response.Deferral? {
        guard state.hasDeferredRecords, let records = try? InFlightRecords(state, now: .zero, wall: wall) else {
            return nil
        }
        let blocked = records.blockedKeys(wall: wall).sorted { left, right in
            left.waitingCount != right.waitingCount
                ? left.waitingCount > right.waitingCount : left.offset < right.offset
        }
        // A redrive has to know all dead records that block.
        let dead = blocked.filter { $0.reason == .dead }
        let others = blocked.filter { $0.reason != .dead }.prefix(Self.maximumListedKeys)
        let listed = (dead + others).map {
            Response.BlockedKey(offset: $0.offset, reason: $0.reason.rawValue, waitingCount: $0.waitingCount)
        }
        return Response.Deferral(
            scheduledCount: state.scheduledCount,
            nextDueTime: records.nextScheduledTime(now: .zero, wall: wall)?.timestamp ?? -1,
            lagStartOffset: state.lagStartOffset, blockedKeyCount: Int32(clamping: blocked.count), blockedKeys: listed)
    }
}
