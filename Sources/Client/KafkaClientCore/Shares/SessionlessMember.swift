import MartletBytes
import MartletClientMessages
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletNetworking

/// Takes records of a share group without joining it. Their locks outlast the connection, so another client that knows `id` can
/// acknowledge them. Only Martlet serves this; it is for the HTTP API.
package struct SessionlessMember {
    /// How long an acknowledgement waits for a leader to load the state of its partition.
    private static let loadTimeout = Interval.seconds(3)
    private static let loadRetryDelay = Interval.milliseconds(20)

    package let id: String
    let client: Client
    let group: String

    /// - Parameter id: nil for a new member.
    package init(client: Client, group: String, id: String? = nil) {
        self.client = client
        self.group = group
        self.id = id ?? "http-\(UUID.random(using: &client.generator))"
    }

    /// Acknowledges records of one partition, at the leader that the client knows. A record that is finished already is no
    /// error, except for a renewal or in an ordered group. One whose lock has ended does not affect the others.
    ///
    /// - Parameters:
    ///   - types: by offset.
    ///   - completion: gets the errors by offset.
    package func acknowledge(
        _ types: [Int64: ShareAcknowledgement], in key: TopicIDPartition,
        completion: @escaping ([Int64: ClientError]) -> Void
    ) {
        acknowledge(types, in: key, loadDeadline: client.loop.now + Self.loadTimeout, completion: completion)
    }

    private func acknowledge(
        _ types: [Int64: ShareAcknowledgement], in key: TopicIDPartition, loadDeadline: MonotonicTime,
        completion: @escaping ([Int64: ClientError]) -> Void
    ) {
        func failAll(with error: ClientError) { completion(types.mapValues { _ in error }) }
        guard let partition = client.partition(key) else {
            return failAll(with: ClientError(.unknownTopicId, doing: "acknowledging records"))
        }
        var acknowledgements = Acknowledgements()
        for (offset, type) in types { acknowledgements.add(type, offset...offset, in: key) }
        send(acknowledgements, to: .leader(partition)) { error in
            guard let error else { return completion([:]) }
            if error.code == .broker(.coordinatorLoadInProgress) {
                guard client.loop.now < loadDeadline else {
                    return completion(types.mapValues { .stateNotLoaded(for: $0, in: partition) })
                }
                _ = client.loop.schedule(after: Self.loadRetryDelay) {
                    acknowledge(types, in: key, loadDeadline: loadDeadline, completion: completion)
                }
            } else if error.isAboutSingleRecord, types.count > 1 {
                acknowledgeInHalves(types, in: key, completion: completion)
            } else {
                failAll(with: error)
            }
        }
    }

    /// A leader applies all acknowledgements of a partition or none. Halving finds those that it refuses with few writes.
    private func acknowledgeInHalves(
        _ types: [Int64: ShareAcknowledgement], in key: TopicIDPartition,
        completion: @escaping ([Int64: ClientError]) -> Void
    ) {
        let middle = types.keys.sorted()[types.count / 2]
        acknowledge(types.filter { $0.key < middle }, in: key) { lowerErrors in
            acknowledge(types.filter { $0.key >= middle }, in: key) { upperErrors in
                completion(lowerErrors.merging(upperErrors) { first, _ in first })
            }
        }
    }

    /// Makes one attempt. `completion` gets the error of any partition that has one.
    func send(
        _ acknowledgements: Acknowledgements, to destination: Destination, completion: @escaping (ClientError?) -> Void
    ) {
        var request = ShareAcknowledgeRequest(group: group, member: id, acknowledgements)
        request.isSessionless = true
        client.attempt(request, to: destination, timeout: client.configuration.requestTimeout) { result in
            switch result {
            case .failure(let error): completion(error)
            case .success(let response) where response.errorCode != .none:
                completion(ClientError(acknowledging: (response.errorCode, nil)))
            case .success(let response):
                let outcomes = response.errors
                completion(acknowledgements.partitions.compactMap { ClientError(acknowledging: outcomes[$0]) }.first)
            }
        }
    }
}

extension ClientError {
    /// The state of a deleted group never loads. A leader without the state has no locks, so a worker has lost its own.
    /// Which records block their keys is not known then.
    fileprivate static func stateNotLoaded(for acknowledgement: ShareAcknowledgement, in partition: TopicPartition)
        -> ClientError
    {
        guard case .resolution = acknowledgement else { return .lockLost(partition.description) }
        return ClientError(
            .broker(.coordinatorLoadInProgress), "the leader of \(partition) cannot load the group's state; try again")
    }

    /// Whether an acknowledgement has failed because of its record: the member does not hold it, or it is not due. A new
    /// leader that does not know of the delivery says INVALID_REQUEST too.
    package var isAboutSingleRecord: Bool { code == .broker(.invalidRecordState) || code == .broker(.invalidRequest) }
}
