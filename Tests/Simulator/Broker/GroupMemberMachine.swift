import MartletBytes
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletModelSupport

/// A member of a classic group, which commits higher and higher offsets and looks at what is committed. Others may join the group
/// and have it join again.
struct GroupMemberMachine: ClientMachine {
    enum Purpose: Sendable {
        case coordinator
        case join
        case sync
        case heartbeat
        case commit(Int64)
        /// With what was acknowledged when it asked.
        case committed(Int64)
    }

    private enum State {
        case outside
        /// The coordinator is known. Can become `joined`.
        case joining
        /// Can become `stable`, `joining`.
        case joined
        /// Can become `joining`.
        case stable
    }

    private let group: String
    /// Names the offset that this member alone commits.
    private let partition: Int32
    private var generator: SeededGenerator
    private var state = State.outside
    private var memberID = ""
    private var generation: Int32 = -1
    private var nextOffset: Int64 = 1
    private(set) var isMisdirected = false

    private var key: String { "\(group) \(partition)" }

    init(of group: String, partition: Int32, seed: UInt64) {
        self.group = group
        self.partition = partition
        generator = SeededGenerator(seed: seed)
    }

    mutating func connected(_ model: inout ClusterModel) {
        state = .outside
        isMisdirected = false
    }

    // MARK: Requests

    mutating func next(outstanding: Int, _ model: inout ClusterModel) throws -> ClientRequest<Purpose>? {
        guard outstanding == 0, let topic = model.topics.first else { return nil }
        switch state {
        case .outside:
            var request = FindCoordinatorRequest()
            request.coordinatorKeys = [group]
            return try ClientRequest(request, version: 4, .coordinator)
        case .joining: return try join()
        case .joined:
            var request = SyncGroupRequest()
            (request.groupId, request.generationId, request.memberId) = (group, generation, memberID)
            return try ClientRequest(request, version: 2, .sync)
        case .stable:
            if generator.chance(0.5) { return nil }
            if generator.chance(0.03) { return try join() }
            if generator.chance(0.3) { return try askForCommitted(topic.name, model) }
            return generator.chance(0.5) ? try heartbeat() : try commit(topic.name, &model)
        }
    }

    private func join() throws -> ClientRequest<Purpose> {
        var row = JoinGroupRequest.JoinGroupRequestProtocol()
        row.name = "range"
        var request = JoinGroupRequest()
        (request.groupId, request.memberId, request.protocolType) = (group, memberID, "consumer")
        (request.sessionTimeoutMs, request.rebalanceTimeoutMs) = (10_000, 10_000)
        request.protocols = [row]
        return try ClientRequest(request, version: 3, .join)
    }

    private func heartbeat() throws -> ClientRequest<Purpose> {
        var request = HeartbeatRequest()
        (request.groupId, request.generationId, request.memberId) = (group, generation, memberID)
        return try ClientRequest(request, version: 2, .heartbeat)
    }

    private mutating func commit(_ topic: String, _ model: inout ClusterModel) throws -> ClientRequest<Purpose> {
        var row = OffsetCommitRequest.OffsetCommitRequestPartition()
        (row.partitionIndex, row.committedOffset) = (partition, nextOffset)
        var named = OffsetCommitRequest.OffsetCommitRequestTopic()
        (named.name, named.partitions) = (topic, [row])
        var request = OffsetCommitRequest()
        (request.groupId, request.memberId, request.generationIdOrMemberEpoch) = (group, memberID, generation)
        request.topics = [named]
        model.offsets[key, default: CommittedOffset()].sent = nextOffset
        defer { nextOffset += 1 }
        return try ClientRequest(request, version: 8, .commit(nextOffset))
    }

    private func askForCommitted(_ topic: String, _ model: ClusterModel) throws -> ClientRequest<Purpose> {
        var named = OffsetFetchRequest.OffsetFetchRequestTopics()
        (named.name, named.partitionIndexes) = (topic, [partition])
        var asked = OffsetFetchRequest.OffsetFetchRequestGroup()
        (asked.groupId, asked.topics) = (group, [named])
        var request = OffsetFetchRequest()
        request.groups = [asked]
        return try ClientRequest(request, version: 8, .committed(model.offsets[key]?.acknowledged ?? -1))
    }

    // MARK: Responses

    mutating func received(
        _ body: UnsafeRawBufferPointer, to request: ClientRequest<Purpose>, _ model: inout ClusterModel
    ) throws {
        var cursor = ByteCursor(body)
        let version = request.version
        switch request.purpose {
        case .coordinator:
            let response = try FindCoordinatorResponse(from: &cursor, version: version)
            if response.coordinators.first?.errorCode == ErrorCode.none { state = .joining }
        case .join:
            let response = try JoinGroupResponse(from: &cursor, version: version)
            guard isTaken(response.errorCode) else { return }
            (memberID, generation, state) = (response.memberId, response.generationId, .joined)
        case .sync:
            if isTaken(try SyncGroupResponse(from: &cursor, version: version).errorCode) { state = .stable }
        case .heartbeat: _ = isTaken(try HeartbeatResponse(from: &cursor, version: version).errorCode)
        case .commit(let offset):
            let response = try OffsetCommitResponse(from: &cursor, version: version)
            guard let error = response.topics.first?.partitions.first?.errorCode, isTaken(error) else { return }
            model.note("\(key): offset \(offset) is committed")
            model.offsets[key]?.acknowledged = offset
        case .committed(let acknowledged):
            let response = try OffsetFetchResponse(from: &cursor, version: version)
            guard let found = response.groups.first, isTaken(found.errorCode),
                let row = found.topics.first?.partitions.first, isTaken(row.errorCode)
            else { return }
            do {
                try model.offsets[key, default: CommittedOffset()].check(
                    row.committedOffset, acknowledged: acknowledged)
            } catch let failure as ModelFailure {
                throw ModelFailure("\(key): \(failure)")
            }
        }
    }

    /// Whether a request had no error. After one, the member joins again.
    private mutating func isTaken(_ code: ErrorCode) -> Bool {
        switch code {
        case .none: return true
        case .unknownMemberId:
            memberID = ""
            state = .joining
        case .notCoordinator:
            state = .outside
            isMisdirected = true
        case .coordinatorNotAvailable, .coordinatorLoadInProgress: state = .outside
        default: state = .joining
        }
        return false
    }
}
