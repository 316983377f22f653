import MartletBytes
import MartletKafkaMessages
import MartletKafkaProtocol
import Testing

@testable import MartletGroupCoordinator

/// The threads of a Kafka Streams application. After each heartbeat it checks that no task runs twice.
final class StreamsApplication {
    typealias Request = StreamsGroupHeartbeatRequest

    struct TaskID: Hashable {
        let subtopology: String
        let partition: Int32
    }

    struct Member {
        let process: String
        var epoch: Int32 = 0
        var active: Set<TaskID> = []
        var standby: Set<TaskID> = []
    }

    let bench: GroupBench
    private(set) var members: [String: Member] = [:]
    private var topology = Request.Topology()

    init(_ subtopologies: [Request.Subtopology], topics: KeyValuePairs<String, Int32>, standbys: Int64 = 0) throws {
        var rules = GroupRules()
        rules.defaults[.streams]?.assignmentInterval = 0
        rules.defaults[.streams]?.initialDelay = 0
        rules.defaults[.streams]?.standbyCount = standbys
        bench = GroupBench(rules: rules)
        topology.subtopologies = subtopologies
        for (name, count) in topics { try bench.create(name, partitions: count) }
    }

    @discardableResult
    func join(_ id: String, process: String? = nil) throws -> StreamsHeartbeatReply {
        members[id] = Member(process: process ?? id)
        return try heartbeat(id)
    }

    func leave(_ id: String) throws {
        members[id]?.epoch = -1
        try heartbeat(id)
        members[id] = nil
    }

    /// Sends enough heartbeats for a revocation, its confirmation and the new assignment.
    func settle() throws {
        for _ in 0..<4 {
            for id in members.keys.sorted() { #expect(try heartbeat(id).response.errorCode == .none) }
        }
    }

    @discardableResult
    func heartbeat(_ id: String, losingResponse: Bool = false) throws -> StreamsHeartbeatReply {
        var (member, request) = (try #require(members[id]), Request())
        (request.groupId, request.memberId, request.memberEpoch) = ("g", id, member.epoch)
        (request.activeTasks, request.standbyTasks) = (rows(member.active), rows(member.standby))
        request.warmupTasks = []
        if member.epoch == 0 {
            (request.topology, request.processId, request.rebalanceTimeoutMs) = (topology, member.process, 10_000)
        }
        let client = GroupClient(version: 0, clientID: "client", host: "/127.0.0.1")
        guard case .streamsGroupHeartbeat(let reply)? = try bench.call(.streamsGroupHeartbeat(request, client)) else {
            throw BenchError.noResponse
        }
        guard reply.response.errorCode == .none, !losingResponse else { return reply }
        member.epoch = reply.response.memberEpoch
        member.active = reply.response.activeTasks.map(tasks) ?? member.active
        member.standby = reply.response.standbyTasks.map(tasks) ?? member.standby
        members[id] = member
        checkOwners()
        return reply
    }

    private func checkOwners() {
        let active = members.values.flatMap(\.active)
        #expect(Set(active).count == active.count, "a task is active twice")
        for threads in Dictionary(grouping: members.values, by: \.process).values {
            let open = threads.flatMap(\.active) + threads.flatMap(\.standby)
            #expect(Set(open).count == open.count, "a process opens a task's state directory twice")
        }
    }

    private func rows(_ tasks: Set<TaskID>) -> [Request.TaskIds] {
        Dictionary(grouping: tasks, by: \.subtopology).map { subtopology, tasks in
            var row = Request.TaskIds()
            (row.subtopologyId, row.partitions) = (subtopology, tasks.map(\.partition))
            return row
        }
    }

    private func tasks(_ rows: [StreamsGroupHeartbeatResponse.TaskIds]) -> Set<TaskID> {
        Set(rows.flatMap { row in row.partitions.map { TaskID(subtopology: row.subtopologyId, partition: $0) } })
    }
}

extension StreamsGroupHeartbeatRequest.Subtopology {
    /// - Parameter isJoin: whether all inputs must have the same number of partitions.
    init(
        _ id: String, sources: [String] = [], repartitioned: [String] = [], sinks: [String] = [],
        changelogs: [String] = [], isJoin: Bool = false
    ) {
        func topic(_ name: String) -> StreamsGroupHeartbeatRequest.TopicInfo {
            var topic = StreamsGroupHeartbeatRequest.TopicInfo()
            topic.name = name
            return topic
        }
        self.init()
        (subtopologyId, sourceTopics, repartitionSinkTopics) = (id, sources, sinks)
        (repartitionSourceTopics, stateChangelogTopics) = (repartitioned.map(topic), changelogs.map(topic))
        var inputs = StreamsGroupHeartbeatRequest.CopartitionGroup()
        inputs.sourceTopics = sources.indices.map(Int16.init)
        inputs.repartitionSourceTopics = repartitioned.indices.map(Int16.init)
        copartitionGroups = isJoin ? [inputs] : []
    }
}
