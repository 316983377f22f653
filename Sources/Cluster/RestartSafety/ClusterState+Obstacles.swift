import MartletKafkaMessages
import MartletPlainText

// MARK: - The questions

extension ClusterState {
    /// Why a machine must not be stopped now.
    ///
    /// - Parameter allowsDowntime: for partitions, and an etcd, that have too few copies on other machines. All of
    ///   those copies have to work then.
    package func obstacles(toStopping machine: Machine, allowsDowntime: Bool) -> [Obstacle] {
        if isDown(machine) { return machine.members.isEmpty ? possibleLossOfMajority : [] }
        var obstacles = etcdOutage
        if obstacles.isEmpty { obstacles = lossOfMajority(without: machine, allowsDowntime: allowsDowntime) }
        let stopped = Set(machine.brokers.filter { !isDown($0) }.map(\.id))
        guard !stopped.isEmpty else { return obstacles }
        // A broker that hangs has to be restarted, so its own silence is no obstacle.
        obstacles += uncertainties(about: brokers.filter { !stopped.contains($0.id) || $0.status == .running })
        obstacles += machine.brokers.flatMap(failingStart)
        obstacles += lossOfMinimum(allowsDowntime: allowsDowntime) { _ in stopped }
        obstacles += moves(involving: stopped)
        return obstacles
    }

    /// Why a rolling restart must not go on after this broker, whichever broker comes next.
    ///
    /// Whatever waiting cannot cure is left out, and so are moves. They would keep a new pod unready for good, or for hours.
    package func obstaclesToNextRestart(after id: Int32) -> [Obstacle] {
        let running = runningIDs
        let withoutAnyReplica = lossOfMinimum(allowsDowntime: true) { partition in
            let working = partition.replicas.filter { partition.inSync.contains($0) && running.contains($0) }
            return Set(working.prefix(1))
        }
        return etcdOutage + uncertainties(about: brokers) + obstaclesToBeingInSync(of: id) + withoutAnyReplica
    }

    /// Why a broker has not caught up. Partitions without a leader, and those that are moving to it, do not count.
    package func obstaclesToBeingInSync(of id: Int32) -> [Obstacle] {
        let broker = brokers.first { $0.id == id } ?? Broker(id: id, status: .fenced)
        return lag(of: broker) { $0.replicas.contains(id) && !$0.inSync.isEmpty }
    }

    /// What does not run, or is not in sync.
    package var obstaclesToCompleteness: [Obstacle] {
        let lags = brokers.flatMap { broker in
            lag(of: broker) { $0.involves(broker.id) && !$0.removing.contains(broker.id) }
        }
        let outage = etcdOutage
        return (outage.isEmpty ? failedMembers : outage) + uncertainties(about: brokers) + lags
    }
}

// MARK: - etcd

extension ClusterState {
    /// A broker cannot start without etcd, and no other can take over from one that stops.
    private var etcdOutage: [Obstacle] {
        guard let members = etcdMembers else { return [] }
        guard !members.isEmpty else {
            return [Obstacle(code: "etcd.unknown", reason: "etcd does not list its members", remaining: 1)]
        }
        guard members.hasMajority else {
            let working = members.workingVoterCount
            let reason =
                "etcd cannot be used: \(working) of its \(counted(members.voterCount, "member")) serve requests"
            return [Obstacle(code: "etcd.unavailable", reason: reason, count: members.majority - working)]
        }
        guard !isMetadataInDoubt else {
            let reason = "etcd has not confirmed the metadata, and may have lost it"
            return [Obstacle(code: "etcd.unknown", reason: reason, remaining: 1)]
        }
        return brokers.compactMap { broker in
            guard let problem = broker.etcdProblem else { return nil }
            return Obstacle(code: "broker.etcd", reason: "broker \(broker.id) says: \(problem)", remaining: 1)
        }
    }

    private var failedMembers: [Obstacle] {
        (etcdMembers ?? []).filter { !$0.isWorking && !$0.isLearner }.map { member in
            Obstacle(code: "etcd.member", reason: "member \(member.name) of etcd does not work", remaining: 1)
        }
    }

    private func lossOfMajority(without machine: Machine, allowsDowntime: Bool) -> [Obstacle] {
        guard let members = etcdMembers else { return [] }
        guard !machine.members.isEmpty else { return possibleLossOfMajority }
        let copies = RemainingCopies(
            working: members.workingVoterCount - machine.members.workingVoterCount,
            total: members.voterCount - machine.members.voterCount, needed: members.majority)
        switch copies.shortage(allowsDowntime: allowsDowntime) {
        case nil: return []
        case .permanent?:
            let reason = "etcd has too few members on other machines for a majority"
            return [Obstacle(code: "etcd.downtime", reason: reason, count: copies.needed - copies.total)]
        case .temporary?:
            let reason =
                "etcd would lose its majority: it needs \(copies.needed) members, and would have \(copies.working)"
            let loss = Obstacle(code: "etcd.majority", reason: reason, count: copies.needed - copies.working)
            return [loss] + failedMembers
        }
    }

    /// A member whose host is no broker's may still be on a broker's machine, which has a name and an address.
    private var possibleLossOfMajority: [Obstacle] {
        guard let members = etcdMembers else { return [] }
        let brokerHosts = Set(brokers.flatMap(\.hosts))
        let unplaced = members.filter { $0.isWorking && brokerHosts.isDisjoint(with: $0.hosts) }
        guard !unplaced.isEmpty, !failedMembers.isEmpty, members.workingVoterCount == members.majority else {
            return []
        }
        let reason = "etcd can lose no further member, and the machines of \(named(unplaced.map(\.name))) are unknown"
        return [Obstacle(code: "etcd.majority", reason: reason, remaining: 1)] + failedMembers
    }
}

// MARK: - Brokers and replicas

extension ClusterState {
    private var runningIDs: Set<Int32> { Set(brokers.filter { $0.status == .running }.map(\.id)) }

    /// Why the metadata may be wrong about these brokers.
    private func uncertainties(about brokers: [Broker]) -> [Obstacle] {
        brokers.compactMap { broker in
            let name = "broker \(broker.id)"
            switch broker.status {
            case .silent, .refusing:
                return Obstacle(code: "broker.silent", reason: "\(name) does not respond", remaining: 1)
            case .stopping: return Obstacle(code: "broker.stopping", reason: "\(name) is stopping", remaining: 1)
            case .running where broker.hasNewerMetadata:
                let reason = "\(name) has newer metadata than the broker that was asked"
                return Obstacle(code: "metadata.old", reason: reason, remaining: 1)
            case .running, .fenced: return nil
            }
        }
    }

    private func failingStart(of broker: Broker) -> [Obstacle] {
        broker.startProblems.map { problem in
            Obstacle(
                code: "broker.start", reason: "broker \(broker.id) would not start again: \(problem)", remaining: 1)
        }
    }

    private func lag(of broker: Broker, in isCounted: (Partition) -> Bool) -> [Obstacle] {
        guard broker.status != .fenced else {
            return [Obstacle(code: "broker.dead", reason: "broker \(broker.id) is dead", remaining: 1)]
        }
        let demotion = broker.demotionReason.map { "is demoted \($0), and " } ?? ""
        let behind = partitions.filter { isCounted($0) && !$0.inSync.contains(broker.id) }
        return behind.obstacles(code: "broker.behind") { "broker \(broker.id) \(demotion)is not in sync in \($0)" }
    }

    /// - Parameter stopped: returns the brokers that a partition has to do without.
    private func lossOfMinimum(allowsDowntime: Bool, stopped: (Partition) -> Set<Int32>) -> [Obstacle] {
        let running = runningIDs
        var waiting: [Partition] = []
        var awaited: Set<Int32> = []
        var tooSmall: [Partition] = []
        for partition in partitions {
            let gone = stopped(partition)
            guard !gone.isDisjoint(with: partition.inSync) else { continue }
            let others = partition.replicas.filter { !gone.contains($0) }
            let working = partition.inSync.filter { !gone.contains($0) && running.contains($0) }
            let copies = RemainingCopies(working: working.count, total: others.count, needed: partition.minimumInSync)
            switch copies.shortage(allowsDowntime: allowsDowntime) {
            case nil: break
            case .permanent?: tooSmall.append(partition)
            case .temporary?:
                waiting.append(partition)
                awaited.formUnion(others.filter { !working.contains($0) })
            }
        }
        let absent = named(awaited.sorted().map { "broker \($0)" })
        let temporary = waiting.obstacles(code: "partitions.minimum") {
            "\($0) would fall below min.insync.replicas, for lack of \(absent)"
        }
        let permanent = tooSmall.obstacles(code: "partitions.downtime") {
            "other machines have too few replicas of \($0)"
        }
        return temporary + permanent
    }

    /// The end of a move removes replicas that were counted.
    private func moves(involving stopped: Set<Int32>) -> [Obstacle] {
        let moving = partitions.filter { $0.isMoving && stopped.contains(where: $0.involves) }
        return moving.obstacles(code: "partitions.moving") { "the move of \($0) has not ended" }
    }
}

/// The replicas of a partition, or the members of etcd, on the machines that are not stopped.
private struct RemainingCopies {
    enum Shortage {
        /// It ends when more of the copies work.
        case temporary
        /// Even all copies are too few.
        case permanent
    }

    let working: Int
    let total: Int
    let needed: Int

    func shortage(allowsDowntime: Bool) -> Shortage? {
        if working >= needed { return nil }
        if working < total { return .temporary }
        return allowsDowntime ? nil : .permanent
    }
}

extension ClusterState.Partition {
    fileprivate var isMoving: Bool { !adding.isEmpty || !removing.isEmpty }

    fileprivate func involves(_ broker: Int32) -> Bool { replicas.contains(broker) || adding.contains(broker) }
}

extension [ClusterState.Partition] {
    /// One obstacle for all these partitions, if there are any.
    ///
    /// - Parameter reason: is given a phrase such as "2 partitions (a-0, a-1)".
    fileprivate func obstacles(code: String, reason: (String) -> String) -> [Obstacle] {
        guard !isEmpty else { return [] }
        let names = compactMap { partition in partition.topic.map { "\($0)-\(partition.index)" } }
        var parts = names.isEmpty ? [] : [named(names.sorted())]
        if names.count < count { parts.append("\(grouped(count - names.count)) that you may not see") }
        let phrase = "\(counted(count, "partition")) (\(parts.joined(separator: ", ")))"
        return [Obstacle(code: code, reason: reason(phrase), count: count)]
    }
}

extension CheckClusterResponse.Obstacle {
    fileprivate init(code: String, reason: String, count: Int) {
        self.init(code: code, reason: reason, remaining: Int32(clamping: count))
    }
}
