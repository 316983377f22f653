import MartletBytes
import MartletConfiguration
import MartletMetadata

extension Controller {
    /// The largest number of partitions that one call of `upkeep` changes. The next call goes on.
    static let maximumPartitionsPerUpkeep = 1_000

    /// Background maintenance: leaders for partitions that have a candidate, completed reassignments, in-sync replicas without
    /// demoted brokers, more replicas for internal topics as brokers join, and preferred leaders. Empty if there is nothing
    /// to do, and for a broker that is alone.
    ///
    /// - Parameter balancesLeaders: whether leaderships return to the preferred replicas now. Kafka does that every
    ///   `leader.imbalance.check.interval.seconds`. `auto.leader.rebalance.enable` can turn it off.
    public func upkeep(balancesLeaders: Bool = true) -> ControllerResult<Void> {
        guard image.isShared else { return ControllerResult(reply: ()) }
        let growth = internalReplicas()
        let balances = balancesLeaders && configuration.settings[.autoLeaderRebalanceEnable]
        let repairs = changePartitions(
            of: image.topics.all, balances ? .preferred : .available, limit: Controller.maximumPartitionsPerUpkeep,
            where: { state in
                if state.leader == .none || state.isReassigning || hasDemotedReplicaInSync(state) { return true }
                guard balances, let preferred = state.replicas.first, preferred != state.leader else { return false }
                return state.inSyncReplicas.contains(preferred) && image.isActive(preferred)
            })
        return ControllerResult(records: repairs.isEmpty ? growth : repairs, reply: ())
    }

    /// Gives internal topics up to three replicas as brokers join, unless a replication factor was configured.
    private func internalReplicas() -> [MetadataRecord] {
        let active = image.brokers.values.count(where: \.isActive)
        guard active > 1 else { return [] }
        var placement: ReplicaPlacement?
        var records: [MetadataRecord] = []
        for name in ClusterDefaults.internalFactors.keys.sorted() {
            guard let topic = image.topics[name], chosenReplicationFactor(ofInternal: name) == nil else { continue }
            let wanted = min(active, ClusterDefaults.automaticFactor)
            let brokers = placement ?? ReplicaPlacement(image.brokers)
            placement = brokers
            var turn = 0
            records += changePartitions(
                of: [topic], where: { !$0.isReassigning && $0.replicas.count < wanted },
                { partition, _ in
                    let replicas = brokers.extend(partition.state.replicas, to: wanted, turn: turn)
                    turn += 1
                    partition.move(to: replicas, directory: image.directory)
                })
        }
        return records
    }
}
