import MartletBytes
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletKafkaProtocol

/// One group in the response of the API that describes its kind.
protocol DescribedGroupRow {
    var groupId: String { get }
    var errorCode: ErrorCode { get }
    var errorMessage: String? { get }
    var groupState: String { get }
    func description(coordinator: Int32) -> GroupDescription
}

extension DescribedGroupRow {
    /// The members; nil if the group could not be described.
    var describedMembers: [GroupDescription.Member]? {
        errorCode == .none ? description(coordinator: -1).members : nil
    }
}

extension GroupAdmin {
    /// As `describe`, but completes with nil if there is no such group.
    package func find(_ name: String, completion: @escaping AdminCompletion<GroupDescription?>) {
        describe(name) { result in
            switch result {
            case .success(let group): completion(.success(group))
            case .failure(let error) where error.code == .broker(.groupIdNotFound): completion(.success(nil))
            case .failure(let error): completion(.failure(error))
            }
        }
    }

    /// Describes a group of any kind.
    public func describe(_ name: String, completion: @escaping (Result<GroupDescription, ClientError>) -> Void) {
        func ask<Request: KafkaRequest>(
            _ ids: WritableKeyPath<Request, [String]>, _ rows: @escaping (Request.Response) -> [some DescribedGroupRow],
            else next: @escaping () -> Void
        ) {
            var request = Request()
            request[keyPath: ids] = [name]
            client.sendToCoordinator(
                of: .group(name), request, refusal: { rows($0).first?.errorCode ?? .none }
            ) { result in
                switch result.map({ rows($0).first }) {
                case .failure(let error):
                    // Every broker has DescribeGroups, so there the name is at fault.
                    let isUnserved = error.code == .unsupportedVersion && Request.apiKey != .describeGroups
                    if isUnserved { next() } else { completion(.failure(error)) }
                case .success(nil): completion(.failure(.leftOut(name)))
                case .success(let row?) where row.errorCode == .none && row.groupState != "Dead":
                    completion(.success(row.description(coordinator: client.knownCoordinator(of: .group(name)) ?? -1)))
                case .success(let row?)
                where [.none, .groupIdNotFound, .unsupportedVersion].contains(row.errorCode):
                    next()
                case .success(let row?):
                    completion(
                        .failure(ClientError(row.errorCode, row.errorMessage, doing: "describing group \(name)")))
                }
            }
        }
        ask(\ConsumerGroupDescribeRequest.groupIds, \.groups) {
            ask(\DescribeGroupsRequest.groups, \.groups) {
                ask(\ShareGroupDescribeRequest.groupIds, \.groups) {
                    ask(\StreamsGroupDescribeRequest.groupIds, \.groups) {
                        completion(
                            .failure(ClientError(.groupIdNotFound, doing: "describing group \(name)"))
                        )
                    }
                }
            }
        }
    }
}

extension ConsumerGroupDescribeResponse.DescribedGroup: DescribedGroupRow {
    func description(coordinator: Int32) -> GroupDescription {
        let members = members.sorted { $0.memberId < $1.memberId }.map {
            GroupDescription.Member(
                id: $0.memberId, instanceId: $0.instanceId, clientId: $0.clientId, host: shownHost($0.clientHost),
                assignment: partitions($0.assignment.topicPartitions.map { ($0.topicName, $0.partitions) }),
                target: partitions($0.targetAssignment.topicPartitions.map { ($0.topicName, $0.partitions) }),
                subscription: $0.subscribedTopicNames.sorted(), epoch: $0.memberEpoch)
        }
        return GroupDescription(
            name: groupId, kind: .consumer, state: groupState, protocolType: ConsumerProtocolBytes.protocolType,
            assignor: assignorName, epoch: groupEpoch, coordinator: coordinator, members: members,
            targetEpoch: assignmentEpoch)
    }
}

extension DescribeGroupsResponse.DescribedGroup: DescribedGroupRow {
    func description(coordinator: Int32) -> GroupDescription {
        // Members of other kinds, as Kafka Connect's, tell each other something else.
        let areConsumers = protocolType == ConsumerProtocolBytes.protocolType
        let members = members.sorted { $0.memberId < $1.memberId }.map {
            GroupDescription.Member(
                id: $0.memberId, instanceId: $0.groupInstanceId, clientId: $0.clientId, host: shownHost($0.clientHost),
                assignment: areConsumers ? ConsumerProtocolBytes.assignment($0.memberAssignment) ?? [] : [],
                target: nil,
                subscription: areConsumers
                    ? ConsumerProtocolBytes.subscription($0.memberMetadata)?.topics.sorted() : nil)
        }
        return GroupDescription(
            name: groupId, kind: .classic, state: groupState, protocolType: protocolType, assignor: protocolData,
            epoch: nil, coordinator: coordinator, members: members)
    }
}

extension ShareGroupDescribeResponse.DescribedGroup: DescribedGroupRow {
    func description(coordinator: Int32) -> GroupDescription {
        let members = members.sorted { $0.memberId < $1.memberId }.map {
            GroupDescription.Member(
                id: $0.memberId, instanceId: nil, clientId: $0.clientId, host: shownHost($0.clientHost),
                assignment: partitions($0.assignment.topicPartitions.map { ($0.topicName, $0.partitions) }),
                target: nil, subscription: $0.subscribedTopicNames.sorted())
        }
        return GroupDescription(
            name: groupId, kind: .share, state: groupState, protocolType: "share", assignor: assignorName,
            epoch: groupEpoch, coordinator: coordinator, members: members)
    }
}

extension StreamsGroupDescribeResponse.DescribedGroup: DescribedGroupRow {
    /// A member's partitions are the inputs of its active tasks.
    func description(coordinator: Int32) -> GroupDescription {
        let inputs = Dictionary(
            (topology?.subtopologies ?? []).map {
                ($0.subtopologyId, $0.sourceTopics + $0.repartitionSourceTopics.map(\.name))
            }
        ) { $1 }
        func read(by tasks: StreamsGroupDescribeResponse.Assignment) -> [TopicPartition] {
            partitions(
                tasks.activeTasks.flatMap { task in
                    inputs[task.subtopologyId, default: []].map { ($0, task.partitions) }
                })
        }
        let members = members.sorted { $0.memberId < $1.memberId }.map {
            GroupDescription.Member(
                id: $0.memberId, instanceId: $0.instanceId, clientId: $0.clientId, host: shownHost($0.clientHost),
                assignment: read(by: $0.assignment), target: read(by: $0.targetAssignment),
                subscription: inputs.values.joined().sorted())
        }
        return GroupDescription(
            name: groupId, kind: .streams, state: groupState, protocolType: "streams", assignor: assignorName ?? "",
            epoch: groupEpoch,
            coordinator: coordinator, members: members)
    }
}

private func partitions(_ rows: [(topic: String, indexes: [Int32])]) -> [TopicPartition] {
    rows.flatMap { row in row.indexes.map { TopicPartition(topic: row.topic, partition: $0) } }.sorted()
}
