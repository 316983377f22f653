import MartletBytes
import MartletClocks
import MartletCollections
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

/// The three decisions of a topic's restore.
extension Controller {
    /// Creates the topic with the pointers of the restore point, by the same rules as any other topic.
    ///
    /// - Parameter pin: nil for a dry run, which has no records.
    public func beginRestore(
        _ prepared: TopicRestorePlan, pin: RemoteObjectID?, using generator: inout some RandomNumberGenerator
    ) -> ControllerResult<RestoreTopicResponse> {
        // The leaders of the deleted topic may have reported their ends since.
        var plan = prepared
        plan.present = image
        let settings = plan.settings(over: topicSettings)
        let topic = CreateTopicsRequest.CreatableTopic(
            name: plan.request.newName, numPartitions: Int32(clamping: plan.partitionKeys.count),
            replicationFactor: plan.replicationFactor,
            configs: settings.map { CreateTopicsRequest.CreatableTopicConfig(name: $0.key, value: $0.value) })
        let creation = createTopics(CreateTopicsRequest(topics: [topic]), using: &generator)
        let created = creation.reply.topics[0]
        guard created.errorCode == .none else {
            return ControllerResult(
                reply: RestoreTopicResponse(errorCode: created.errorCode, errorMessage: created.errorMessage))
        }
        var response = RestoreTopicResponse(point: plan.point.description, plan: plan.summary(settings: settings))
        guard let pin else { return ControllerResult(reply: response) }
        guard let store = image.remote.store, store.id == pin.store, store.fence <= pin.round else {
            let refusal = ControllerError(.requestTimedOut, "the point is no longer pinned: run the command again")
            return ControllerResult(reply: RestoreTopicResponse(refusal))
        }
        let restore = TopicRestore(
            sourceName: plan.request.topic, point: plan.point.description, pin: pin,
            committedProducers: plan.backup.committedProducers)
        var records = plan.raisingLeaderEpochs(of: creation.records.map(plan.keepingReplicationChoice))
        records.append(.remote(.topicRestore(created.topicId, restore)))
        records += RemoteRecord.records(of: plan.pointers(for: created.topicId)).map(MetadataRecord.remote)
        if image.formatLevel.hasSkippedOffsets {
            records += plan.skippedOffsetsRecords(for: created.topicId) + plan.lineageRecords(for: created.topicId)
        }
        records += plan.shareGroups.filter { image.ownSettings(ofGroup: $0).isEmpty }.flatMap(plan.settingRecords)
        response.topicId = created.topicId
        return ControllerResult(records: records, reply: response)
    }

    /// Notes that all coordinators have stored their positions.
    func notePositions(of topicID: UUID) -> ControllerResult<Void> {
        guard var restore = image.remote.restores[topicID], restore.phase == .restoringPositions else {
            return ControllerResult(reply: ())
        }
        restore.phase = .downloading
        return ControllerResult(records: [.remote(.topicRestore(topicID, restore))], reply: ())
    }

    /// Lets all partitions serve at once, if each leader has its records.
    ///
    /// Until now all replicas were in sync, so that any could take over the download. The followers have no records,
    /// and have to leave before the leader serves.
    func finishRestore(of topicID: UUID) -> ControllerResult<Void> {
        guard let topic = image.topics[topicID], var restore = image.remote.restores[topicID],
            image.canFinishRestore(of: topic)
        else { return ControllerResult(reply: ()) }
        restore.phase = .finished
        var records: [MetadataRecord] = [.remote(.topicRestore(topicID, restore))]
        var changes: [PointerChange] = []
        for (key, var state) in zip(topic.partitionKeys, topic.partitions) {
            var pointer = image.remote[key]
            guard let recovery = pointer.recovery else { continue }
            pointer.recovery = nil
            changes.append(
                PointerChange(
                    key, to: pointer.fitsLog(afterSkippingDamage: recovery.skipsDamage) ? pointer : RemotePointer()))
            state.inSyncReplicas = [state.leader]
            state.eligibleLeaderReplicas = []
            state.partitionEpoch &+= 1
            records.append(.partition(PartitionRecord(topicId: topicID, partition: key.partition, state: state)))
        }
        return ControllerResult(
            records: records + RemoteRecord.records(of: changes).map(MetadataRecord.remote), reply: ())
    }
}

extension TopicRestorePlan {
    /// The restore has asked for a number of replicas, but that is nobody's choice.
    fileprivate func keepingReplicationChoice(in record: MetadataRecord) -> MetadataRecord {
        guard case .topic(var topic) = record, topic.replication != nil else { return record }
        topic.replication = backup.topic.replication
        return .topic(topic)
    }

    /// The restored batches keep their leader epochs, so a new partition cannot begin with epoch 0.
    ///
    /// A partition that was added after the point began with the highest epoch of its topic. So all partitions go beyond that one.
    /// They also go beyond the epochs of the deleted topic, which earlier restores may have raised since the point.
    fileprivate func raisingLeaderEpochs(of records: [MetadataRecord]) -> [MetadataRecord] {
        let highestAtPoint = backup.topic.partitions.map(\.leaderEpoch).max() ?? 0
        let highestDeleted = partitionKeys.compactMap { deletedPartition($0.partition)?.leaderEpoch }.max() ?? 0
        let afterPoint =
            present.isShared
            ? backup.point.leaderEpoch(after: highestAtPoint, now: now) : epochOfSingleBroker(after: highestAtPoint)
        let afterDeletion = LeaderEpoch(highestDeleted.rawValue &+ 1)
        let leaderEpoch = max(afterPoint, afterDeletion)
        return records.map { record in
            guard case .partition(var partition) = record else { return record }
            partition.state.leaderEpoch = leaderEpoch
            return .partition(partition)
        }
    }

    /// A single broker has had no epoch beyond its present ones and its clock. A margin on top of those would be lost with the
    /// restore of an older archive, which would then lower the epochs.
    private func epochOfSingleBroker(after highestAtPoint: LeaderEpoch) -> LeaderEpoch {
        let highest = max(highestAtPoint, present.highestLeaderEpoch)
        return max(LeaderEpoch(highest.rawValue &+ 1), .lowest(at: now))
    }

    /// An empty partition gets a recovery too, so that it does not serve before the others.
    fileprivate func pointers(for topicID: UUID) -> [PointerChange] {
        partitionKeys.map { key in
            var pointer = original.remote[key]
            pointer.recovery = PendingRecovery(abortsTransactions: true, minimumEndOffset: firstNewOffset(of: key))
            pointer.recovery?.skipsDamage = backup.losses[key] != nil
            return PointerChange(TopicIDPartition(topicID: topicID, partition: key.partition), to: pointer)
        }
    }

    /// The offsets that earlier restores have skipped, and those that this one skips.
    fileprivate func skippedOffsetsRecords(for topicID: UUID) -> [MetadataRecord] {
        var records: [MetadataRecord] = []
        for (key, change) in zip(partitionKeys, pointers(for: topicID)) {
            records += original.remote.skippedOffsets(of: key).map { .remote(.skippedOffsets(change.partition, $0)) }
            if let record = change.skippedOffsetsRecord { records.append(record) }
        }
        return records
    }

    /// What the topic takes over from the one that it continues.
    fileprivate func lineageRecords(for topicID: UUID) -> [MetadataRecord] {
        guard deletedPartition(0)?.topicID == backup.topic.id else { return [] }
        var records: [RemoteRecord] = [.formerTopicID(backup.topic.id, of: topicID)]
        if let reserved = original.remote.reservedOffsets[backup.topic.id] {
            records.append(.reservedOffsets(topicID, reserved))
        }
        return records.map(MetadataRecord.remote)
    }

    /// The settings of a queue that was deleted with its topic. They keep their authors, whose present permissions apply.
    fileprivate func settingRecords(ofGroup group: String) -> [MetadataRecord] {
        let resource = ConfigurationResource(kind: .group, name: Name(group))
        var records: [MetadataRecord] = []
        for (key, value) in original.ownSettings(ofGroup: group).sorted(by: { $0.key < $1.key }) {
            records.append(.configuration(ConfigurationRecord(resource: resource, key: key, value: value)))
        }
        for (setting, author) in original.authors(ofGroup: resource.name).sorted(by: { $0.key < $1.key }) {
            records.append(.settingAuthor(SettingAuthorRecord(group: resource.name, setting: setting, author: author)))
        }
        return records
    }
}
