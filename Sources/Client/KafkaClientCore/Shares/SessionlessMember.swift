import Bytes
import KafkaConnections
import KafkaMessages
import KafkaProtocol
import Records
import Runtime

/// Takes records of a share group without joining it. Their locks outlast the connection, so another client that knows `id` can
/// acknowledge them. Only Martlet serves this; it is for the HTTP API.
package struct SessionlessMember {
    /// With several leaders, each in turn is given so long to come up with records.
    private static let turn = Interval.milliseconds(100)

    package let id: String
    private let client: Client
    private let group: String

    /// - Parameter id: nil for a new member.
    package init(client: Client, group: String, id: String? = nil) {
        (self.client, self.group, self.id) = (client, group, id ?? "http-\(UUID.random(using: &client.generator))")
    }

    /// Asks the leaders of a topic, which the client has to know, until one has records or `end` has passed.
    ///
    /// - Parameters:
    ///   - visit: gets each record, its partition and its delivery count.
    ///   - completion: gets the milliseconds for which the records are locked.
    package func take(
        _ count: Int32, of topic: String, until end: MonotonicTime,
        visit: @escaping (ConsumedRecord, PartitionKey, Int16) -> Void,
        completion: @escaping (Result<Int32, ClientError>) -> Void
    ) {
        guard let known = client.metadata.topics[topic] else { return completion(.failure(.topicDeleted(topic))) }
        let byLeader = Dictionary(grouping: known.partitions, by: \.leader).compactMap { leader, partitions in
            leader.map { ($0, Set(partitions.map { PartitionKey(topicID: known.id, partition: $0.index) })) }
        }
        func ask(_ rest: ArraySlice<(Int32, Set<PartitionKey>)>, _ outcome: Result<Int32, ClientError>, waits: Bool) {
            guard let (node, keys) = rest.first else {
                guard case .success = outcome, !waits || client.loop.now < end else { return completion(outcome) }
                return ask(byLeader[...], Self.noLeader, waits: true)
            }
            let wait = !waits ? .zero : byLeader.count == 1 ? max(end - client.loop.now, Self.turn) : Self.turn
            var isFound = false
            fetch(count, keys, from: node, wait: wait) {
                isFound = true
                visit($0, $1, $2)
            } completion: { result in
                if isFound {
                    completion(result)
                } else {
                    ask(rest.dropFirst(), outcome.flatMapError { _ in result }, waits: waits)
                }
            }
        }
        ask(byLeader.shuffled(using: &client.generator)[...], Self.noLeader, waits: false)
    }

    /// One attempt, at the leader that the client knows.
    package func acknowledge(
        _ acknowledgements: Acknowledgements, in key: PartitionKey, completion: @escaping (ClientError?) -> Void
    ) {
        guard let partition = client.partition(key) else {
            return completion(ClientError(ErrorCode.unknownTopicId.rawValue, doing: "acknowledging records"))
        }
        var request = ShareAcknowledgeRequest(group: group, member: id, acknowledgements)
        request.isSessionless = true
        client.attempt(request, to: .leader(partition), timeout: client.configuration.requestTimeout) {
            switch $0 {
            case .success(let response):
                completion(
                    ClientError(
                        acknowledging: response.errorCode == 0 ? response.errors[key] : (response.errorCode, nil)))
            case .failure(let error): completion(error)
            }
        }
    }

    private static var noLeader: Result<Int32, ClientError> {
        .failure(ClientError(.leaderUnavailable, "no partition of the topic has a leader"))
    }

    /// It succeeds if it has visited a record.
    private func fetch(
        _ count: Int32, _ keys: Set<PartitionKey>, from node: Int32, wait: Interval,
        visit: @escaping (ConsumedRecord, PartitionKey, Int16) -> Void,
        completion: @escaping (Result<Int32, ClientError>) -> Void
    ) {
        var request = ShareFetchRequest(group: group, member: id, adding: keys)
        (request.isSessionless, request.maxRecords, request.maxWaitMs, request.maxBytes) = (
            true, count, Int32(clamping: wait.milliseconds), 1 << 20
        )
        request.topics[0].partitions.shuffle(using: &client.generator)
        client.attempt(request, to: .node(node), timeout: wait + .seconds(7), purpose: .fetch) { result in
            completion(
                result.flatMap { response in
                    var failure =
                        response.errorCode == 0
                        ? nil : ClientError(response.errorCode, doing: "reading in share group \(group)")
                    for (key, row) in response.rows { failure = deliver(row, of: key, visit) ?? failure }
                    guard let failure, response.rows.allSatisfy({ $1.acquiredRecords.isEmpty }) else {
                        return .success(response.acquisitionLockTimeoutMs)
                    }
                    return .failure(failure)
                })
        }
    }

    private func deliver(
        _ row: ShareFetchResponse.PartitionData, of key: PartitionKey,
        _ visit: (ConsumedRecord, PartitionKey, Int16) -> Void
    ) -> ClientError? {
        guard let partition = client.partition(key) else { return nil }
        do {
            var gaps = Acknowledgements()
            for gap in try row.forEachRecord(of: partition, CodecScratch(), { visit($0, key, $1) }) {
                gaps.add(.gap, gap, in: key)
            }
            if !gaps.isEmpty { acknowledge(gaps, in: key) { _ in } }
            return nil
        } catch {
            return error
        }
    }
}
