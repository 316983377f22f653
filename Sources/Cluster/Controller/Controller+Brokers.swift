import MartletBytes
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

extension Controller {
    /// Registers a broker. A registration replaces the broker's last one, which ends the leaderships of that run: the
    /// leader epochs rise, or other brokers lead.
    ///
    /// - Returns: the broker's new epoch.
    public func registerBroker(
        _ registration: BrokerRegistration
    ) -> ControllerResult<Result<BrokerEpoch, ControllerError>> {
        let epoch = BrokerEpoch(image.position.offset + 1)
        guard registration.isFenced else {
            let upgrade = finishUpgradeOfSingleBroker()
            let records = upgrade + after(upgrade).registerAlone(registration, epoch)
            return ControllerResult(records: records, reply: .success(epoch))
        }
        do throws(ControllerError) {
            try check(registration)
        } catch {
            return ControllerResult(reply: .failure(error))
        }
        let record = registration.record(epoch: epoch, configuration: configuration)
        let replicas = after([record]).replaceRun(of: registration, previous: image.brokers[registration.brokerId])
        let retention = declareRetention(with: registration)
        return ControllerResult(records: [record] + retention + replicas, reply: .success(epoch))
    }

    /// Lets a broker lead partitions and join in-sync replicas, and elects leaders for all partitions without one that have
    /// a candidate now.
    ///
    /// - Returns: false if the broker is not registered with this epoch.
    public func unfenceBroker(_ id: NodeID, epoch: BrokerEpoch) -> ControllerResult<Bool> {
        guard let broker = image.brokers[id], broker.epoch == epoch else { return ControllerResult(reply: false) }
        guard !broker.isActive else { return ControllerResult(reply: true) }
        let record = BrokerFencingRecord(brokerId: id, brokerEpoch: epoch, isFenced: false)
        let next = after([.brokerFencing(record)])
        let elections = next.changePartitions(of: next.image.topics.all) { $0.leader == .none }
        return ControllerResult(records: [.brokerFencing(record)] + elections, reply: true)
    }

    /// Removes brokers from all in-sync replicas, and elects other leaders for their partitions. Brokers that are
    /// fenced already, or have registered again, stay as they are.
    public func fenceBrokers(_ brokers: [(id: NodeID, epoch: BrokerEpoch)]) -> ControllerResult<Void> {
        let known = brokers.filter {
            image.brokers[$0.id]?.epoch == $0.epoch && image.brokers[$0.id]?.isFenced == false
        }
        let fenced = Set(known.map(\.id))
        guard !fenced.isEmpty else { return ControllerResult(reply: ()) }
        let records = known.map { broker in
            MetadataRecord.brokerFencing(
                BrokerFencingRecord(brokerId: broker.id, brokerEpoch: broker.epoch, isFenced: true))
        }
        let next = after(records)
        let elections = next.changePartitions(
            of: next.image.topics.all,
            where: { fenced.contains($0.leader) || $0.inSyncReplicas.contains(where: fenced.contains) },
            { partition, _ in partition.state.inSyncReplicas.removeAll(where: fenced.contains) })
        return ControllerResult(records: records + elections, reply: ())
    }

    /// Begins a clean stop: other brokers lead from now on, and the broker leaves the in-sync replicas. Where it is the only
    /// one that can lead, it goes on until it is fenced.
    ///
    /// - Returns: false if the broker is not registered with this epoch.
    public func beginStop(of id: NodeID, epoch: BrokerEpoch) -> ControllerResult<Bool> {
        guard let broker = image.brokers[id], broker.epoch == epoch else { return ControllerResult(reply: false) }
        // The last active broker serves to the end, as no other can take over.
        let hasOthers = image.brokers.values.contains { $0.id != id && $0.isActive }
        guard broker.isActive, hasOthers else { return ControllerResult(reply: true) }
        let record = BrokerFencingRecord(brokerId: id, brokerEpoch: epoch, isFenced: false, isStopping: true)
        let next = after([.brokerFencing(record)])
        let elections = next.changePartitions(
            of: next.image.topics.all,
            where: { $0.inSyncReplicas.contains(id) && $0.inSyncReplicas.contains(where: next.image.isActive) },
            { partition, _ in partition.removeInSync(id) })
        return ControllerResult(records: [.brokerFencing(record)] + elections, reply: true)
    }

    /// Removes a broker that will not come back from the cluster. A running broker cannot be removed.
    public func unregisterBroker(
        _ request: UnregisterBrokerRequest
    ) -> ControllerResult<UnregisterBrokerResponse> {
        var reply = UnregisterBrokerResponse()
        guard let broker = image.brokers[NodeID(request.brokerId)] else {
            reply.errorCode = .brokerIdNotRegistered
            reply.errorMessage = "Broker ID \(request.brokerId) is not currently registered"
            return ControllerResult(reply: reply)
        }
        // A broker that is alone does not fence others. Their registrations remain from an earlier `node.id`.
        guard broker.id != nodeId, broker.isFenced || !image.isShared else {
            reply.errorCode = .invalidRequest
            reply.errorMessage = "Broker \(broker.id) is running. Stop it before you unregister it."
            return ControllerResult(reply: reply)
        }
        let record = BrokerUnregistrationRecord(brokerId: broker.id, brokerEpoch: broker.epoch)
        let next = after([.brokerUnregistration(record)])
        let changes = next.changePartitions(
            of: next.image.topics.all,
            where: { $0.inSyncReplicas.contains(broker.id) || $0.eligibleLeaderReplicas.contains(broker.id) },
            { partition, _ in
                partition.unreliable = broker.id
                partition.removeInSync(broker.id)
            })
        let settings = next.releaseInternalFactors() + next.endMaintenance(ofRemoved: broker.id)
        var records = [.brokerUnregistration(record)] + changes + settings
        records += after(records).resumeGrowth()
        records += next.retentionAfterRemoval()
        records += after(records).endDemotionOfOnlyBroker()
        return ControllerResult(records: records, reply: reply)
    }
}

extension Controller {
    /// The records of a broker that needs no other one to agree. The last one raises the epochs of all its partitions,
    /// also of those that had no leader.
    private func registerAlone(_ registration: BrokerRegistration, _ epoch: BrokerEpoch) -> [MetadataRecord] {
        let id = registration.brokerId
        var records = [registration.record(epoch: epoch, configuration: configuration)]
        records += declareRetention(with: registration)
        let registered = after(records)
        records += registered.changePartitions(of: registered.image.topics.all) { $0.leader == .none }
        let leads = after(records).image.topics.all.contains { $0.partitions.contains { $0.leader == id } }
        let nextProducerID = registration.elapsedNumbers.advance(producerID: image.nextProducerId)
        if nextProducerID > image.nextProducerId {
            records.append(.producerIds(ProducerIdsRecord(brokerId: id, brokerEpoch: epoch, nextId: nextProducerID)))
        }
        let lowest = lowestLeaderEpoch(for: registration)
        if leads { records.append(.leaderEpochRise(LeaderEpochRiseRecord(brokerId: id, lowestEpoch: lowest))) }
        return records
    }

    /// A restore from the bucket puts the epochs ahead of the clock, which alone would not tell two later starts apart.
    private func lowestLeaderEpoch(for registration: BrokerRegistration) -> LeaderEpoch {
        guard image.formatLevel.hasClockLeaderEpochs else { return 0 }
        let advanced = registration.elapsedNumbers.advance(leaderEpoch: image.highestLeaderEpoch)
        return max(registration.lowestLeaderEpoch, advanced)
    }

    private func check(_ registration: BrokerRegistration) throws(ControllerError) {
        let directories = Set(registration.logDirectories)
        if let previous = image.brokers[registration.brokerId], registration.isPreviousAlive,
            !registration.replaces(previous)
        {
            throw ControllerError(
                .duplicateBrokerRegistration, "Another broker is registered with that broker id, and it is running.")
        }
        let registered = image.brokers[registration.brokerId]?.registration.logDirectories ?? []
        if registration.needsOtherLeaders, !directories.isSuperset(of: registered),
            let first = image.partitions(of: registration.brokerId, notLedBy: image.isActive).first
        {
            throw ControllerError(.leaderNotAvailable, "No other broker leads \(first).")
        }
        for other in image.brokers.values where other.id != registration.brokerId {
            guard let shared = other.registration.logDirectories.first(where: directories.contains) else { continue }
            throw ControllerError(
                .invalidRegistration, "Broker \(other.id) is already registered with directory \(shared)")
        }
        for (name, level) in image.featureLevels.sorted(by: { $0.key < $1.key }) {
            let supported = registration.features.first { $0.name == name }
            if let supported, (supported.minimum...max(supported.minimum, supported.maximum)).contains(level) {
                continue
            }
            throw ControllerError(
                .unsupportedVersion,
                "Unable to register because the broker does not support finalized version \(level) of \(name).")
        }
    }

    /// Ends the leaderships and the places in sync of a broker's last run. Its replicas stay eligible where they are
    /// complete.
    private func replaceRun(of registration: BrokerRegistration, previous: BrokerImage?) -> [MetadataRecord] {
        let id = registration.brokerId
        let places = ReplicaPlaces(registration, previous)
        return changePartitions(
            of: image.topics.all, where: { $0.replicas.contains(id) },
            { partition, key in
                let directory = partition.state.directory(of: id)
                if places.isGone(directory) { partition.emptied = id }
                if registration.lostReplicas.contains(key)
                    || !places.isComplete(directory, { self.syncsBeforeAcknowledging(key.topic, broker: id) })
                {
                    partition.unreliable = id
                }
                partition.removeInSync(id)
                if !directory.isZero, !registration.logDirectories.contains(directory) {
                    partition.state.setDirectory(image.directory(of: id), of: id)
                }
            })
    }
}

/// The log directories of a broker that has started again, and what became of the replicas in them.
private struct ReplicaPlaces {
    private let complete: Set<UUID>
    private let synced: Set<UUID>
    private let before: [UUID]
    private let present: Set<UUID>

    init(_ registration: BrokerRegistration, _ previous: BrokerImage?) {
        present = Set(registration.logDirectories)
        complete = present.intersection(registration.keepsReplicas)
        synced = present.intersection(registration.keepsSyncedReplicas)
        before = previous?.registration.logDirectories ?? []
    }

    /// Whether the log directory of a replica was given up.
    func isGone(_ directory: UUID) -> Bool {
        directory.isZero ? !before.isEmpty && present.isDisjoint(with: before) : !present.contains(directory)
    }

    /// Whether a replica has all the records that it had.
    ///
    /// - Parameter directory: zero if the metadata does not know it. Then the replica may be in any of the broker's.
    func isComplete(_ directory: UUID, _ syncs: () -> Bool) -> Bool {
        let possible = directory.isZero ? before : [directory]
        guard !possible.isEmpty else { return false }
        if possible.allSatisfy(complete.contains) { return true }
        return possible.allSatisfy { complete.contains($0) || synced.contains($0) } && syncs()
    }
}

extension PartitionState {
    func directory(of id: NodeID) -> UUID {
        guard let index = replicas.firstIndex(of: id), directories.indices.contains(index) else { return .zero }
        return directories[index]
    }

    fileprivate mutating func setDirectory(_ directory: UUID, of id: NodeID) {
        guard let index = replicas.firstIndex(of: id), directories.indices.contains(index) else { return }
        directories[index] = directory
    }
}

extension BrokerRegistration {
    /// Whether the registered run has ended or is this one, although its lease lives. The same directories do not prove that, as
    /// they may be copies.
    fileprivate func replaces(_ broker: BrokerImage) -> Bool {
        let previous = broker.registration
        return previous.incarnationId == incarnationId
            || logDirectories.contains(where: previous.logDirectories.contains)
                && (broker.isFenced || previous.endpoints == endpoints)
    }
}

extension ClusterImage {
    /// The partitions with a replica on a broker that it cannot fetch from another one, sorted.
    ///
    /// An eligible replica counts as the leader while logs are compared. Otherwise its election would wait for this broker, and this
    /// broker for the election.
    ///
    /// - Parameter isRunning: whether a leader can be fetched from.
    public func partitions(of id: NodeID, notLedBy isRunning: (NodeID) -> Bool) -> [TopicPartition] {
        topics.all.flatMap { topic in
            topic.partitions.enumerated()
                .filter { _, state in
                    let eligible = state.inSyncReplicas + state.eligibleLeaderReplicas
                    let sources = awaitsComparison(state) ? eligible : [state.leader]
                    return state.replicas.contains(id) && !sources.contains { $0 != id && isRunning($0) }
                }
                .map { TopicPartition(topic: topic.name, partition: Int32($0.offset)) }
        }.sorted()
    }
}
