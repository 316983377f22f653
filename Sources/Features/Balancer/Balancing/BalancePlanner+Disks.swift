import MartletBytes

/// Moves replicas off disks that are fuller than the limit.
extension BalancePlanner {
    /// Brokers that share a file system report nearly the same usage, at slightly different times.
    private static let usageTolerance = 0.001
    /// A disk is left alone if replicas take less of it than this: something else has filled it.
    private static let smallestShareOfReplicas = 0.01

    /// The usage down to which a disk is relieved, and up to which a move may fill another one.
    var diskGoal: Double { diskLimit - 0.05 }

    /// Whether a move leaves its target below the goal, or at least no fuller than its source is.
    func hasSpace(for index: Int, on target: NodeID, comingFrom source: NodeID) -> Bool {
        let size = placement.partitions[index].size
        let usage = placement[target].diskUsage(adding: size)
        if usage <= diskGoal { return true }
        let limit = placement[source].diskUsage(adding: -size) + BalancePlanner.usageTolerance
        return usage <= limit
    }

    /// - Parameter onlyRepairs: whether only replicas may move that have fallen out of sync on their full disk.
    mutating func relieveDisks(onlyRepairs: Bool) {
        for broker in placement.available {
            for (directory, disk) in placement[broker].disks.sorted(by: { $0.key < $1.key })
            where disk.usage() > diskLimit {
                let replicas = replicas(in: directory, of: broker)
                let replicaBytes = replicas.reduce(0.0) { $0 + Double(placement.partitions[$1].size) }
                guard replicaBytes >= Double(disk.totalBytes) * BalancePlanner.smallestShareOfReplicas else { continue }
                relieve(directory, of: broker, holding: replicas, onlyRepairs: onlyRepairs)
                let usage = usage(of: directory, on: broker)
                if usage > diskLimit {
                    obstacles.append(.diskStaysFull(broker: broker, percent: Int(min(usage, 1) * 100)))
                }
            }
        }
    }

    private func usage(of directory: Int, on broker: NodeID) -> Double {
        placement[broker].disks[directory]?.usage() ?? 0
    }

    /// The partitions that have records in a log directory, the smallest first.
    private func replicas(in directory: Int, of broker: NodeID) -> [Int] {
        placement.partitions.indices.filter { index in
            let partition = placement.partitions[index]
            return partition.size > 0 && partition.replicas.contains(broker)
                && partition.directories[broker] ?? 0 == directory
        }
    }

    /// Takes the largest replicas that do not overshoot the goal, and then the smallest others.
    private mutating func relieve(_ directory: Int, of broker: NodeID, holding replicas: [Int], onlyRepairs: Bool) {
        guard let totalBytes = placement[broker].disks[directory]?.totalBytes else { return }
        let share = { [partitions = placement.partitions] (index: Int) in
            Double(partitions[index].size) / Double(totalBytes)
        }
        let candidates = replicas.filter { index in
            guard onlyRepairs else { return placement.isMovable(index) }
            return placement.isRepairable(index) && !placement.partitions[index].inSyncReplicas.contains(broker)
        }
        let reason = BalancePlan.Reason(kind: onlyRepairs ? .fullDisk : .diskUsage, broker: broker)
        for index in candidates.reversed() where share(index) <= usage(of: directory, on: broker) - diskGoal {
            moveToEmptiestDisk(index, because: reason)
        }
        for index in candidates
        where placement.replicas[index].contains(broker) && usage(of: directory, on: broker) > diskGoal {
            moveToEmptiestDisk(index, because: reason)
        }
    }

    private mutating func moveToEmptiestDisk(_ index: Int, because reason: BalancePlan.Reason) {
        let size = placement.partitions[index].size
        let targets = placement.available
            .filter { !placement[$0].disks.isEmpty && placement.keepsRacks(index, replacing: reason.broker, by: $0) }
            .map { (id: $0, usage: placement[$0].diskUsage(adding: size)) }
        guard let target = targets.min(by: { $0.usage < $1.usage }), target.usage <= diskGoal else { return }
        placement.move(index, from: reason.broker, to: target.id, because: reason)
    }
}
