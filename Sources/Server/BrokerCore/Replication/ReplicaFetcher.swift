import MartletBytes
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletLogging
import MartletPartitions
import MartletRuntime

/// Replicates all partitions of one shard that another broker leads. `FetchPlan` decides; this sends the requests and
/// hands the responses to the logs.
final class ReplicaFetcher {
    /// What a connection to the leader was made for. It is replaced when any of this changes: if either broker has
    /// registered again, the earlier connection may be dead unnoticed.
    struct Destination: Equatable {
        var address: BrokerAddress
        /// The epoch of the leader's registration.
        var epoch: BrokerEpoch
        var incarnation: UUID
        /// The epoch of this broker's registration. Only with the current one can it join the in-sync replicas.
        var ownEpoch: BrokerEpoch
    }

    /// The dependencies shared by all fetchers of a shard.
    struct Environment {
        let loop: any ClientLoop
        let cluster: ClusterIdentity
        let node: NodeID
        let plan: FetchPlan.Settings
        /// How long the leader may take to respond, besides the time that a fetch waits for records.
        let requestTimeout: Interval
    }

    let leader: NodeID
    let environment: Environment
    private(set) var destination: Destination?
    var plan: FetchPlan
    private var replicas: [TopicIDPartition: FollowedReplica] = [:]
    private var connection: BrokerConnection?
    private var alarm: (timer: ClientTimer, at: MonotonicTime)?
    private var isStepDue = false
    var log: FollowerLog

    init(leader: NodeID, environment: Environment) {
        self.leader = leader
        self.environment = environment
        plan = FetchPlan(environment.plan)
        log = FollowerLog(leader: leader)
    }

    var isEmpty: Bool { plan.isEmpty }
    var loop: any ClientLoop { environment.loop }
    var now: MonotonicTime { loop.now }

    // MARK: Partitions

    /// Starts to replicate from the leader, or continues in a newer leader epoch.
    func add(_ replica: FollowedReplica) {
        replica.fetcher = self
        replicas[replica.key] = replica
        replica.storePendingRecords()
        plan.add(replica.key, isChanging: replica.isChanging)
        scheduleStep()
    }

    func remove(_ replica: FollowedReplica) {
        replica.fetcher = nil
        replicas[replica.key] = nil
        plan.remove(replica.key)
        scheduleStep()
    }

    /// Resumes a replica that has stored records, or whose log was truncated.
    func logChanged(_ replica: FollowedReplica, hasSucceeded: Bool) {
        let instruction = plan.logChanged(replica.key, hasSucceeded: hasSucceeded, at: now)
        let reason = "the disk takes no writes, or a truncation has to wait"
        log.failed(replica, instruction: instruction, reason: reason, tolerance: .none, at: now)
        let pause = replica.partition.followerPause
        if hasSucceeded, pause > .zero { plan.pause(replica.key, until: now + pause) }
        scheduleStep()
    }

    // MARK: The connection

    /// Connects to the leader; nil ends the connection until the leader can be reached again.
    func connect(to destination: Destination?) {
        guard destination != self.destination else { return }
        self.destination = destination
        connection?.shut()
        connection = nil
        guard let destination else { return }
        var configuration = BrokerConnection.Configuration(clientId: "broker-\(environment.node)-fetcher")
        configuration.connectTimeout = min(environment.requestTimeout, configuration.connectTimeout)
        configuration.reconnectBackoff = FetchPlan.firstBackoff
        configuration.reconnectBackoffMaximum = environment.plan.maximumBackoff
        configuration.staysConnected = true
        let expected = environment.cluster.broker(leader, incarnation: destination.incarnation)
        let connection = BrokerConnection(
            endpoint: destination.address, expecting: expected, loop: loop,
            configuration: configuration,
            seed: UInt64(bitPattern: destination.epoch.rawValue))
        connection.onReady = { [weak self] in
            guard let self else { return }
            log.connected(at: now)
            scheduleStep()
        }
        connection.onDisconnect = { [weak self] reason in
            guard let self else { return }
            log.disconnected(from: destination.address, reason: reason, at: now)
        }
        self.connection = connection
        connection.open()
    }

    func shut() {
        connect(to: nil)
        if let alarm { loop.cancel(alarm.timer) }
        alarm = nil
    }

    // MARK: Requests

    /// Consults the plan at the end of this tick, so that all changes of the tick go into one request.
    func scheduleStep() {
        guard !isStepDue else { return }
        isStepDue = true
        loop.atEndOfTick { [weak self] in self?.step() }
    }

    private func step() {
        isStepDue = false
        while let connection, connection.isReady {
            let step = plan.next(at: now) { key in
                guard let replica = replicas[key] else { preconditionFailure("the plan knows the same partitions") }
                return replica.position
            }
            switch step {
            case .fetch(let query): send(query, to: connection)
            case .hurry: hurry(connection)
            case .wait(let until):
                setAlarm(at: until)
                return
            }
        }
    }

    private func setAlarm(at time: MonotonicTime) {
        if let alarm {
            if alarm.at == time { return }
            loop.cancel(alarm.timer)
        }
        alarm = nil
        guard time < .distantFuture else { return }
        let timer = loop.schedule(after: time - now) { [weak self] in
            self?.alarm = nil
            self?.scheduleStep()
        }
        alarm = (timer, time)
    }

    private func send(_ query: FetchQuery, to connection: BrokerConnection) {
        var query = query
        query.parameters.replicaId = environment.node.rawValue
        query.parameters.replicaEpoch = destination?.ownEpoch.rawValue ?? BrokerEpoch.unknown.rawValue
        let request = query.request(deadline: fetchDeadline) { [weak self] in self?.handleResponse($0) }
        connection.send(request)
    }

    private var fetchDeadline: MonotonicTime { now + environment.plan.maximumWait + environment.requestTimeout }

    /// Sends a request that needs no waiting. The leader then completes a parked fetch on the same connection first.
    private func hurry(_ connection: BrokerConnection) {
        connection.send(FetchQuery.empty.request(deadline: fetchDeadline) { _ in })
    }

    /// Sends the leader a request other than a fetch; nil if there is no response.
    func send<Request: KafkaRequest>(_ request: Request, completion: @escaping (Request.Response?) -> Void) {
        guard let connection else {
            completion(nil)
            return
        }
        connection.send(request, deadline: now + environment.requestTimeout) { completion(try? $0.get()) }
    }

    // MARK: Responses

    private func handleResponse(_ result: Result<ReceivedResponse, RequestError>) {
        defer { scheduleStep() }
        guard case .success(let received) = result else {
            plan.requestFailed(at: now)
            return
        }
        guard let response = try? FetchResponseView(received.body, version: received.version) else {
            log.refused("its response cannot be read", at: now)
            plan.requestFailed(at: now)
            return
        }
        guard response.errorCode == .none else {
            // A leader forgets sessions when it has too many.
            if !response.errorCode.isOfFetchSession { log.refused("\(response.errorCode)", at: now) }
            plan.requestFailed(at: now)
            return
        }
        plan.handleResponse(sessionID: response.sessionId, at: now)
        for topic in response.topics {
            for partition in topic.partitions {
                let key = TopicIDPartition(topicID: topic.topicId, partition: partition.header.index)
                if let replica = replicas[key] { handle(partition, of: replica) }
            }
        }
    }

    private func handle(_ row: FetchResponseView.Partition, of replica: FollowedReplica) {
        let partition = replica.partition
        let header = row.header
        if replica.isChanging, header.errorCode != .none || header.divergingEpoch != nil {
            plan.fetchAgainWhenStored(replica.key)
            return
        }
        let records = row.records ?? UnsafeRawBufferPointer(start: nil, count: 0)
        let instruction = plan.handlePartition(
            header, key: replica.key, hasRecords: !records.isEmpty, position: partition.followPosition, at: now,
            endOfEpoch: { partition.end(ofLeaderEpoch: $0) })
        switch instruction {
        case .append(let fetchOffset):
            append(.init(mutating: records), fetchOffset: fetchOffset, header: header, to: replica)
        case .advance: advance(partition, to: header)
        default: carryOut(instruction, on: replica, because: "\(header.errorCode)")
        }
    }

    private func append(
        _ records: UnsafeMutableRawBufferPointer, fetchOffset: Int64, header: FetchResponsePartition,
        to replica: FollowedReplica
    ) {
        do throws(FollowRefusal) {
            try replica.follow(records, fetchOffset: fetchOffset)
            if let room = replica.partition.diskRoom { plan.limit(to: room) }
            if plan.leaderHasMore(after: records.count), replica.canFetchWhileStoring {
                plan.fetchWhileStoring(replica.key)
            }
            advance(replica.partition, to: header)
        } catch .missedDeletions {
            // The repair has to know which records the leader has deleted, and which it has committed.
            advance(replica.partition, to: header)
            _ = plan.failed(replica.key, at: now)
        } catch {
            let reason =
                error == .corrupt ? "its records are damaged, or do not fit the log" : "the disk takes no writes"
            let instruction = plan.failed(replica.key, at: now)
            log.failed(replica, instruction: instruction, reason: reason, tolerance: .none, at: now)
        }
    }

    private func advance(_ partition: any FollowedPartition, to header: FetchResponsePartition) {
        partition.leaderAdvanced(highWatermark: header.highWatermark, logStartOffset: header.logStartOffset)
    }

    /// Changes the log as the plan demands.
    func carryOut(_ instruction: FetchPlan.Instruction, on replica: FollowedReplica, because reason: String) {
        switch instruction {
        case .truncate(let offset):
            log.truncating(replica, to: offset, at: now)
            replica.truncate(to: offset)
        case .restart(let offset):
            log.truncating(replica, to: offset, at: now)
            replica.restart(at: offset)
        case .restartAtEndOfTier: replica.restartAtEndOfTier()
        case .compareOffsets: compareOffsets(replica)
        case .wait: log.failed(replica, instruction: instruction, reason: reason, tolerance: .elections, at: now)
        case .nothing, .append, .advance: break
        }
    }
}

extension ErrorCode {
    fileprivate var isOfFetchSession: Bool {
        [.fetchSessionIdNotFound, .invalidFetchSessionEpoch, .fetchSessionTopicIdError].contains(self)
    }
}
