import MartletBytes
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata

extension Controller {
    fileprivate enum ElectionType: Int8 {
        case preferred = 0
        case unclean = 1
    }

    /// Elects the preferred replica of partitions as their leader, or (unclean) a replica that may lack acknowledged records,
    /// for partitions without a leader. A request without a list concerns all partitions; its response leaves out those that need no
    /// election.
    ///
    /// - Parameter logs: those of `request.partitionsToCompare`.
    public func electLeaders(_ request: ElectLeadersRequest, logs: CollectedLogs = CollectedLogs()) -> ControllerResult<
        ElectLeadersResponse
    > {
        var result = ControllerResult(reply: ElectLeadersResponse())
        guard let type = ElectionType(rawValue: request.electionType) else {
            let error = ControllerError(.invalidRequest, "Unknown election type \(request.electionType)")
            let isEmpty = request.topicPartitions?.isEmpty == true
            result.reply.errorCode = isEmpty ? ErrorCode.none : error.code
            result.reply.replicaElectionResults = (request.topicPartitions ?? []).map { topic in
                .init(topic.topic, topic.partitions.map { .init($0, error) })
            }
            return result
        }
        if let topics = request.topicPartitions {
            for topic in topics {
                let rows = topic.partitions.map { partition in
                    ElectLeadersResponse.PartitionResult(
                        partition, elect(type, topic.topic, partition, logs: logs, &result.records))
                }
                result.reply.replicaElectionResults.append(.init(topic.topic, rows))
            }
            return result
        }
        for topic in image.topics.all.sorted(by: { $0.name < $1.name }) {
            let rows = topic.partitions.indices.compactMap { index -> ElectLeadersResponse.PartitionResult? in
                let partition = Int32(clamping: index)
                let error = elect(type, topic.name, partition, logs: logs, &result.records)
                return error?.code == .electionNotNeeded ? nil : .init(partition, error)
            }
            if !rows.isEmpty { result.reply.replicaElectionResults.append(.init(topic.name, rows)) }
        }
        return result
    }

    /// Elects a leader. Returns the error if there was no election.
    private func elect(
        _ type: ElectionType, _ name: String, _ partition: Int32, logs: CollectedLogs, _ records: inout [MetadataRecord]
    ) -> ControllerError? {
        guard let topic = image.topics[name] else {
            return ControllerError(.unknownTopicOrPartition, "No such topic as \(name)")
        }
        guard let index = Int(exactly: partition), topic.partitions.indices.contains(index) else {
            return ControllerError(.unknownTopicOrPartition, "No such partition as \(name)-\(partition)")
        }
        var change = PartitionChange(topic.partitions[index])
        let isThere =
            switch type {
            case .preferred: change.before.leader == change.before.replicas.first
            case .unclean: change.before.leader != .none
            }
        if isThere { return ControllerError(.electionNotNeeded, "Leader election not needed for topic partition.") }
        let key = TopicIDPartition(topicID: topic.id, partition: partition)
        var rules = electionRules(of: name)
        let next: PartitionState?
        if type == .unclean, image.awaitsComparison(change.before) {
            rules.isUncleanAllowed = true
            next = LogComparison(of: key, state: change.before, rules: rules, logs: logs).elect(isOverdue: false)
        } else {
            next = change.conclude(rules, type == .preferred ? .preferred : .unclean)
        }
        guard let state = next else {
            return type == .preferred
                ? ControllerError(.preferredLeaderNotAvailable, "The preferred leader was not available.")
                : ControllerError(
                    .eligibleLeadersNotAvailable, "Eligible topic partition leaders are not available.")
        }
        records += self.records(changing: key, from: change.before, to: state)
        return nil
    }
}

extension ElectLeadersRequest {
    /// The partitions whose logs `Controller.electLeaders` needs for this request.
    public func partitionsToCompare(in image: ClusterImage) -> [TopicIDPartition] {
        guard Controller.ElectionType(rawValue: electionType) == .unclean else { return [] }
        guard let topicPartitions else { return image.partitionsAwaitingComparison }
        let topicIDs = Set(topicPartitions.compactMap { image.topics[$0.topic]?.id })
        return image.partitionsAwaitingComparison.filter { topicIDs.contains($0.topicID) }
    }
}

extension ElectLeadersResponse.ReplicaElectionResult {
    fileprivate init(_ topic: String, _ rows: [ElectLeadersResponse.PartitionResult]) {
        self.init()
        self.topic = topic
        partitionResult = rows
    }
}

extension ElectLeadersResponse.PartitionResult {
    fileprivate init(_ partition: Int32, _ error: ControllerError?) {
        self.init()
        partitionId = partition
        errorCode = error?.code ?? ErrorCode.none
        errorMessage = error?.message
    }
}
