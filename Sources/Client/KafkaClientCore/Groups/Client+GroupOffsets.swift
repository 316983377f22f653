import MartletBytes
import MartletClientMessages
import MartletKafkaProtocol
import MartletNetworking

extension Client {
    /// Fetches all committed offsets of a group; a group that does not exist has none.
    public func committedOffsets(
        of group: String, completion: @escaping (Result<[TopicPartition: GroupOffset], ClientError>) -> Void
    ) {
        fetchOffsets(of: group, nil, completion: completion)
    }

    /// Fetches a group's committed offsets. Partitions without one are not in the result.
    package func committedOffsets(
        of group: String, in partitions: [TopicPartition],
        completion: @escaping (Result<[TopicPartition: GroupOffset], ClientError>) -> Void
    ) {
        fetchOffsets(of: group, partitions, completion: completion)
    }

    private func fetchOffsets(
        of group: String, _ partitions: [TopicPartition]?,
        completion: @escaping (Result<[TopicPartition: GroupOffset], ClientError>) -> Void
    ) {
        let byTopic = partitions?.byTopic
        var request = OffsetFetchRequest()
        request.requireStable = true
        sendToCoordinator(
            // Version 10 names topics by id only; a group may have offsets of topics that this client knows nothing of.
            of: .group(group), request, versions: (partitions == nil ? 2 : 1)...9,
            adapt: { (request, version) in
                if version < 7 { request.requireStable = false }
                if version >= 8 {
                    var requested = OffsetFetchRequest.OffsetFetchRequestGroup()
                    requested.groupId = group
                    requested.topics = byTopic?.map { topic, partitions in
                        OffsetFetchRequest.OffsetFetchRequestTopics(name: topic, partitionIndexes: partitions)
                    }
                    request.groups = [requested]
                } else {
                    request.groupId = group
                    request.topics = byTopic?.map { topic, partitions in
                        OffsetFetchRequest.OffsetFetchRequestTopic(name: topic, partitionIndexes: partitions)
                    }
                }
            },
            refusal: { $0.firstError },
            completion: { result in
                completion(
                    result.flatMap { response in
                        let what = "requesting the offsets of group \(group)"
                        if response.wholeError == ErrorCode.groupIdNotFound { return .success([:]) }
                        if response.wholeError != .none {
                            return .failure(ClientError(response.wholeError, doing: what))
                        }
                        return response.offsets(doing: what)
                    })
            })
    }
}

extension OffsetFetchResponse {
    fileprivate var wholeError: ErrorCode { groups.first?.errorCode ?? errorCode }

    /// The top-level error, or else a partition's, such as that for a pending transactional offset.
    fileprivate var firstError: ErrorCode {
        ([wholeError] + rows.map(\.errorCode)).first { $0 != .none } ?? .none
    }

    fileprivate func offsets(doing what: String) -> Result<[TopicPartition: GroupOffset], ClientError> {
        var found: [TopicPartition: GroupOffset] = [:]
        for row in rows {
            guard row.errorCode == .none else { return .failure(ClientError(row.errorCode, doing: what)) }
            if row.offset.offset >= 0 { found[row.partition] = row.offset }
        }
        return .success(found)
    }

    private typealias Row = (partition: TopicPartition, offset: GroupOffset, errorCode: ErrorCode)

    /// The partitions of the one group, in the form of whatever version.
    private var rows: [Row] {
        func row(
            topic: String, partition: Int32, offset: Int64, epoch: Int32, metadata: String?,
            error: ErrorCode
        ) -> Row {
            let position = LogPosition(topicID: .zero, offset: offset, leaderEpoch: epoch)
            let offset = GroupOffset(position, metadata: metadata ?? "")
            return (TopicPartition(topic: topic, partition: partition), offset, error)
        }
        let old = topics.flatMap { topic in
            topic.partitions.map {
                row(
                    topic: topic.name, partition: $0.partitionIndex, offset: $0.committedOffset,
                    epoch: $0.committedLeaderEpoch, metadata: $0.metadata,
                    error: $0.errorCode)
            }
        }
        let new = (groups.first?.topics ?? []).flatMap { topic in
            topic.partitions.map {
                row(
                    topic: topic.name, partition: $0.partitionIndex, offset: $0.committedOffset,
                    epoch: $0.committedLeaderEpoch, metadata: $0.metadata,
                    error: $0.errorCode)
            }
        }
        return old + new
    }
}

extension OffsetCommitRequest {
    /// The versions that name topics by their names.
    package static let byName: ClosedRange<Int16> = versions.lowerBound...9

    package init(_ offsets: [TopicPartition: GroupOffset]) {
        self.init()
        topics = Dictionary(grouping: offsets, by: \.key.topic).sorted { $0.key < $1.key }.map { topic, entries in
            var row = OffsetCommitRequestTopic()
            row.name = topic
            row.partitions = entries.sorted { $0.key < $1.key }.map { entry in
                var partition = OffsetCommitRequestPartition()
                partition.partitionIndex = entry.key.partition
                partition.committedOffset = entry.value.offset
                partition.committedLeaderEpoch = entry.value.position.leaderEpoch
                partition.committedMetadata = entry.value.metadata
                return partition
            }
            return row
        }
    }
}

extension OffsetCommitResponse {
    /// An error that a later attempt of the whole may not meet.
    package var firstRetriable: ErrorCode {
        let errors = topics.flatMap(\.partitions).map { $0.errorCode }
        return errors.first { $0.isRetriable && $0 != .unknownTopicOrPartition } ?? .none
    }

    package func outcomes(of partitions: some Sequence<TopicPartition>, in group: String) -> PartitionOutcomes {
        let rows = topics.flatMap { topic in
            topic.partitions.map {
                PartitionOutcomes.Row(topic: topic.name, partition: $0.partitionIndex, errorCode: $0.errorCode)
            }
        }
        return PartitionOutcomes(requested: partitions, rows: rows) { "setting the offset of group \(group) in \($0)" }
    }
}
