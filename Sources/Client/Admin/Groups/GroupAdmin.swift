import Bytes
import KafkaClientCore
import KafkaMessages
import KafkaProtocol
import Runtime

/// Lists, describes and deletes groups, and changes their offsets.
public struct GroupAdmin {
    package let client: Client

    /// Lists the groups of all brokers, sorted by name. It fails if a broker does.
    public func list(completion: @escaping (Result<[ListedGroup], ClientError>) -> Void) {
        list(waitsForBrokers: true) {
            completion($0.flatMap { $0.problems.first.map(Result.failure) ?? .success($0.items) })
        }
    }

    /// Lists the groups of the brokers that respond to the first attempt.
    package func listAvailable(completion: @escaping AdminCompletion<PartialList<ListedGroup>>) {
        list(waitsForBrokers: false, completion: completion)
    }

    private func list(waitsForBrokers: Bool, completion: @escaping AdminCompletion<PartialList<ListedGroup>>) {
        let found = orFail(completion) { [weak client] (cluster: ClusterMetadata) in
            let results = ResultCollector<Result<[ListedGroup], ClientError>>(count: cluster.brokers.count) {
                let parts = PartialList($0)
                completion(
                    .success(
                        PartialList(items: parts.items.joined().sorted { $0.name < $1.name }, problems: parts.problems))
                )
            }
            for (place, node) in cluster.brokers.keys.sorted().enumerated() {
                client?.admin.groups.list(at: node, waits: waitsForBrokers) { results.put($0, at: place) }
            }
        }
        client.describeCluster(topics: [], completion: found)
    }

    private func list(at node: Int32, waits: Bool, completion: @escaping AdminCompletion<[ListedGroup]>) {
        let received = orFail(completion) { [weak client] (response: ListGroupsResponse) in
            if !waits, let client, response.errorCode == ErrorCode.coordinatorLoadInProgress.rawValue {
                return client.admin.groups.list(at: node, waits: true, completion: completion)
            }
            guard response.errorCode == 0 else {
                return completion(
                    .failure(ClientError(response.errorCode, doing: "listing the groups of broker \(node)")))
            }
            completion(.success(response.groups.map { ListedGroup($0, coordinator: node) }))
        }
        if waits {
            client.send(ListGroupsRequest(), to: .node(node), refusal: { ErrorCode(rawValue: $0.errorCode) }) {
                received($0)
            }
        } else {
            client.attempt(ListGroupsRequest(), to: .node(node), timeout: .seconds(5)) { received($0) }
        }
    }

    /// Describes a group of either protocol.
    public func describe(
        _ name: String, completion: @escaping (Result<GroupDescription, ClientError>) -> Void
    ) {
        var request = ConsumerGroupDescribeRequest()
        request.groupIds = [name]
        let what = "describing group \(name)"
        client.sendToCoordinator(
            of: .group(name), request, refusal: { ErrorCode(rawValue: $0.groups.first?.errorCode ?? 0) }
        ) { [weak client] result in
            guard let client else { return }
            switch result {
            case .failure(let error) where error.code == .unsupportedVersion:
                client.admin.groups.describeClassicGroup(name, completion: completion)
            case .failure(let error): completion(.failure(error))
            case .success(let response):
                guard let row = response.groups.first else { return completion(.failure(.leftOut(name))) }
                switch ErrorCode(rawValue: row.errorCode) {
                case .none:
                    completion(
                        .success(GroupDescription(row, coordinator: client.knownCoordinator(of: .group(name)) ?? -1)))
                case .groupIdNotFound, .unsupportedVersion:
                    client.admin.groups.describeClassicGroup(name, completion: completion)
                case let error: completion(.failure(ClientError(error.rawValue, row.errorMessage, doing: what)))
                }
            }
        }
    }

    private func describeClassicGroup(
        _ name: String, completion: @escaping (Result<GroupDescription, ClientError>) -> Void
    ) {
        var request = DescribeGroupsRequest()
        request.groups = [name]
        client.sendToCoordinator(
            of: .group(name), request, refusal: { ErrorCode(rawValue: $0.groups.first?.errorCode ?? 0) }
        ) { [weak client] result in
            completion(
                result.flatMap { response in
                    guard let row = response.groups.first else { return .failure(.leftOut(name)) }
                    let isGone = row.errorCode == 0 && row.groupState == "Dead"
                    let code = isGone ? ErrorCode.groupIdNotFound.rawValue : row.errorCode
                    guard code == 0 else {
                        // Brokers say the name again, and no more than the code.
                        return .failure(ClientError(code, doing: "describing group \(name)"))
                    }
                    return .success(
                        GroupDescription(row, coordinator: client?.knownCoordinator(of: .group(name)) ?? -1))
                })
        }
    }

    /// Deletes a group without members, and its offsets.
    public func delete(_ name: String, completion: @escaping (Result<Void, ClientError>) -> Void) {
        var request = DeleteGroupsRequest()
        request.groupsNames = [name]
        client.sendToCoordinator(
            of: .group(name), request, refusal: { ErrorCode(rawValue: $0.results.first?.errorCode ?? 0) }
        ) { result in
            completion(
                result.flatMap { response in
                    guard let row = response.results.first else { return .failure(.leftOut(name)) }
                    guard row.errorCode == 0 else {
                        return .failure(ClientError(row.errorCode, doing: "deleting group \(name)"))
                    }
                    return .success(())
                })
        }
    }

    /// Sets offsets of a group that nobody is in.
    ///
    /// - Parameter completion: is given a response for each partition.
    public func setOffsets(
        of group: String, to offsets: [TopicPartition: GroupOffset],
        completion: @escaping (Result<[TopicPartition: Result<Void, ClientError>], ClientError>) -> Void
    ) {
        var request = OffsetCommitRequest(offsets)
        request.groupId = group
        client.sendToCoordinator(
            of: .group(group), request, versions: OffsetCommitRequest.byName,
            refusal: { $0.firstRetriable }, completion: { completion($0.map { $0.outcomes(of: group) }) })
    }

    /// Deletes committed offsets of a group.
    ///
    /// - Parameter completion: is given a response for each partition.
    public func deleteOffsets(
        of group: String, in partitions: [TopicPartition],
        completion: @escaping (Result<[TopicPartition: Result<Void, ClientError>], ClientError>) -> Void
    ) {
        var request = OffsetDeleteRequest()
        request.groupId = group
        request.topics = partitions.byTopic.map { topic, partitions in
            var row = OffsetDeleteRequest.OffsetDeleteRequestTopic()
            row.name = topic
            row.partitions = partitions.map {
                var partition = OffsetDeleteRequest.OffsetDeleteRequestPartition()
                partition.partitionIndex = $0
                return partition
            }
            return row
        }
        client.sendToCoordinator(of: .group(group), request, refusal: { ErrorCode(rawValue: $0.errorCode) }) { result in
            completion(
                result.flatMap { response in
                    guard response.errorCode == 0 else {
                        return .failure(
                            ClientError(response.errorCode, doing: "deleting offsets of group \(group)"))
                    }
                    var outcomes: [TopicPartition: Result<Void, ClientError>] = [:]
                    for topic in response.topics {
                        for row in topic.partitions {
                            let partition = TopicPartition(topic: topic.name, partition: row.partitionIndex)
                            outcomes[partition] =
                                row.errorCode == 0
                                ? .success(())
                                : .failure(ClientError(row.errorCode, doing: "deleting the offset of \(partition)"))
                        }
                    }
                    return .success(outcomes)
                })
        }
    }
}

extension ListedGroup {
    fileprivate init(_ row: ListGroupsResponse.ListedGroup, coordinator: Int32) {
        self.coordinator = coordinator
        name = row.groupId
        protocolType = row.protocolType
        state = row.groupState.isEmpty ? nil : row.groupState
        type = row.groupType.isEmpty ? nil : row.groupType
    }
}

extension GroupDescription {
    fileprivate init(_ row: ConsumerGroupDescribeResponse.DescribedGroup, coordinator: Int32) {
        name = row.groupId
        kind = .consumer
        state = row.groupState
        protocolType = ConsumerProtocolBytes.protocolType
        assignor = row.assignorName
        epoch = row.groupEpoch
        self.coordinator = coordinator
        members = row.members.map(Member.init).sorted { $0.id < $1.id }
    }

    fileprivate init(_ row: DescribeGroupsResponse.DescribedGroup, coordinator: Int32) {
        name = row.groupId
        kind = .classic
        state = row.groupState
        protocolType = row.protocolType
        assignor = row.protocolData
        epoch = nil
        self.coordinator = coordinator
        let isConsumers = row.protocolType == ConsumerProtocolBytes.protocolType
        members = row.members.map { Member($0, isConsumer: isConsumers) }.sorted { $0.id < $1.id }
    }
}

extension GroupDescription.Member {
    fileprivate init(_ row: ConsumerGroupDescribeResponse.Member) {
        id = row.memberId
        instanceId = row.instanceId
        clientId = row.clientId
        host = shownHost(row.clientHost)
        assignment = row.assignment.partitions
        target = row.targetAssignment.partitions
        subscription = row.subscribedTopicNames.sorted()
    }

    fileprivate init(_ row: DescribeGroupsResponse.DescribedGroupMember, isConsumer: Bool) {
        id = row.memberId
        instanceId = row.groupInstanceId
        clientId = row.clientId
        host = shownHost(row.clientHost)
        target = nil
        // Members of other kinds, as Kafka Connect's, tell each other something else.
        assignment = isConsumer ? ConsumerProtocolBytes.assignment(row.memberAssignment) ?? [] : []
        subscription = isConsumer ? ConsumerProtocolBytes.subscription(row.memberMetadata)?.topics.sorted() : nil
    }
}

extension ConsumerGroupDescribeResponse.Assignment {
    fileprivate var partitions: [TopicPartition] {
        topicPartitions.flatMap { row in
            row.partitions.map { TopicPartition(topic: row.topicName, partition: $0) }
        }.sorted()
    }
}

/// An address without the slash that Kafka puts before it.
func shownHost(_ text: String) -> String { text.hasPrefix("/") ? String(text.dropFirst()) : text }
