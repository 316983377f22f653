import MartletBytes
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletNetworking

/// An offset that was looked up.
public struct ListedOffset: Sendable, Equatable {
    /// It is unverified for `StartPosition.offset`, for which no request is sent.
    public let position: LogPosition
    /// Of the record found by time, in milliseconds since 1970; -1 otherwise.
    public let timestamp: Int64

    public var offset: Int64 { position.offset }
}

extension Client {
    /// Looks up offsets, each at the partition's leader, with retries.
    ///
    /// - Parameters:
    ///   - timeout: nil is the configuration's `callTimeout`.
    ///   - waitsForPartitions: whether partitions that are not there yet are waited for; otherwise it is enough that one
    ///     response, asked for their topic, does not have them.
    public func listOffsets(
        _ wanted: [TopicPartition: StartPosition],
        isolationLevel: IsolationLevel = .readUncommitted, timeout: Interval? = nil, waitsForPartitions: Bool = true,
        completion: @escaping ([TopicPartition: Result<ListedOffset, ClientError>]) -> Void
    ) {
        typealias Results = [TopicPartition: Result<ListedOffset, ClientError>]
        let deadline = loop.now + (timeout ?? configuration.callTimeout)
        func lookUp(_ positions: [TopicPartition: StartPosition], then next: @escaping (Results) -> Void) {
            let lookup = OffsetLookup(
                client: self, wanted: positions, isolationLevel: isolationLevel, waitsForPartitions: waitsForPartitions,
                deadline: deadline, completion: next)
            lookup.start()
        }
        // If no record is as late as a time, the result is the log's end. That end has to be from before the search:
        //
        // 1. The search finds no record of the last week.
        // 2. A producer writes a record.
        // 3. The end is looked up, and a trim up to there deletes the new record.
        lookUp(wanted.mapValues { $0.isTime ? .latest : $0 }) { ends in
            let times = wanted.filter { partition, position in position.isTime && (try? ends[partition]?.get()) != nil }
            guard !times.isEmpty else { return completion(ends) }
            lookUp(times) { searches in
                let results = ends.merging(searches) { end, search in
                    if case .success(let found) = search, found.offset < 0 { end } else { search }
                }
                completion(results)
            }
        }
    }

    /// Looks up the same position in each partition. It fails if it does for any of them.
    package func positions(
        of partitions: some Sequence<TopicPartition>, at position: StartPosition, isolationLevel: IsolationLevel,
        completion: @escaping (Result<LogPositions, ClientError>) -> Void
    ) {
        let wanted = Dictionary(uniqueKeysWithValues: partitions.map { ($0, position) })
        listOffsets(wanted, isolationLevel: isolationLevel) { results in
            var positions = LogPositions()
            for (partition, result) in results {
                switch result {
                case .success(let found): positions[partition] = found.position
                case .failure(let error): return completion(.failure(error))
                }
            }
            completion(.success(positions))
        }
    }

    /// As `positions(of:at:isolationLevel:completion:)`, for offsets that are counted or compared, and not stored.
    package func offsets(
        of partitions: some Sequence<TopicPartition>, at position: StartPosition, isolationLevel: IsolationLevel,
        completion: @escaping (Result<[TopicPartition: Int64], ClientError>) -> Void
    ) {
        positions(of: partitions, at: position, isolationLevel: isolationLevel) { result in
            completion(result.map { $0.mapValues(\.offset) })
        }
    }
}

/// Finds offsets of several partitions, across their leaders.
private final class OffsetLookup {
    private let client: Client
    private let isolationLevel: IsolationLevel
    /// Responses to Metadata that came before; what they said may be old.
    private let earlierResponses: Int
    private let waitsForPartitions: Bool
    private let deadline: MonotonicTime
    private let completion: ([TopicPartition: Result<ListedOffset, ClientError>]) -> Void
    private var open: [TopicPartition: StartPosition]
    private var found: [TopicPartition: Result<ListedOffset, ClientError>] = [:]
    private var lastErrors: [TopicPartition: ClientError] = [:]
    private var pendingRequests = 0
    private var backoff: Backoff

    init(
        client: Client, wanted: [TopicPartition: StartPosition], isolationLevel: IsolationLevel,
        waitsForPartitions: Bool, deadline: MonotonicTime,
        completion: @escaping ([TopicPartition: Result<ListedOffset, ClientError>]) -> Void
    ) {
        self.client = client
        self.isolationLevel = isolationLevel
        self.waitsForPartitions = waitsForPartitions
        self.deadline = deadline
        self.completion = completion
        earlierResponses = client.metadata.responseCount
        open = wanted
        backoff = client.configuration.backoff
    }

    func start() {
        client.track(topics: open.keys.lazy.map(\.topic))
        for (partition, position) in open {
            if case .offset(let offset) = position {
                settle(partition, .success(ListedOffset(position: .unverified(offset: offset), timestamp: -1)))
            }
        }
        attempt()
    }

    private func attempt() {
        var byLeader: [Int32: [TopicPartition]] = [:]
        for partition in open.keys {
            if let leader = client.metadata.leader(of: partition) {
                byLeader[leader.nodeId, default: []].append(partition)
            } else {
                noteMissingLeader(partition)
            }
        }
        guard !byLeader.isEmpty else { return finishOrRetry() }
        pendingRequests = byLeader.count
        for (node, partitions) in byLeader { requestOffsets(partitions, at: node) }
    }

    private func noteMissingLeader(_ partition: TopicPartition) {
        let error =
            client.reason(forMissing: partition.topic)
            ?? ClientError(.leaderUnavailable, "the leader of \(partition) is not known")
        let wasLookedFor = client.metadata.hasSpoken(of: partition.topic, since: earlierResponses)
        let isLookedForAgain = waitsForPartitions || !wasLookedFor || isThere(partition)
        guard error.isRetriable, isLookedForAgain else { return settle(partition, .failure(error)) }
        lastErrors[partition] = error
        client.refreshMetadata()
    }

    /// Whether the metadata, as far as it is known, has the partition.
    private func isThere(_ partition: TopicPartition) -> Bool { client.metadata.partition(partition) != nil }

    private func requestOffsets(_ partitions: [TopicPartition], at node: Int32) {
        var request = ListOffsetsRequest()
        request.replicaId = -1
        request.isolationLevel = isolationLevel.rawValue
        request.timeoutMs = Int32(clamping: client.configuration.requestTimeout.milliseconds)
        for (topic, members) in Dictionary(grouping: partitions, by: \.topic) {
            var entry = ListOffsetsRequest.ListOffsetsTopic()
            entry.name = topic
            entry.partitions = members.map { partition in
                var wanted = ListOffsetsRequest.ListOffsetsPartition()
                wanted.partitionIndex = partition.partition
                wanted.currentLeaderEpoch = client.metadata.partition(partition)?.leaderEpoch ?? -1
                wanted.timestamp = open[partition]?.listTimestamp ?? StartPosition.latest.listTimestamp
                if case .notOlderThan = open[partition] { wanted.usesWriteTimes = true }
                return wanted
            }
            request.topics.append(entry)
        }
        let left = min(deadline - client.loop.now, client.configuration.requestTimeout)
        let route = Route.leader(of: partitions, isRepeatable: true)
        client.attempt(request, to: .node(node), route: route, timeout: left) { self.handleResponse(partitions, $0) }
    }

    private func handleResponse(_ partitions: [TopicPartition], _ result: Result<ListOffsetsResponse, ClientError>) {
        switch result {
        case .failure(let error):
            for partition in partitions { failed(partition, error) }
        case .success(let response):
            for topic in response.topics {
                for partitionResponse in topic.partitions {
                    let partition = TopicPartition(topic: topic.name, partition: partitionResponse.partitionIndex)
                    guard open[partition] != nil else { continue }
                    settle(partition, partitionResponse)
                }
            }
        }
        pendingRequests -= 1
        if pendingRequests == 0 { finishOrRetry() }
    }

    private func settle(
        _ partition: TopicPartition, _ partitionResponse: ListOffsetsResponse.ListOffsetsPartitionResponse
    ) {
        guard partitionResponse.errorCode == .none else {
            return failed(
                partition, ClientError(partitionResponse.errorCode, doing: "looking up an offset of \(partition)"))
        }
        let position = LogPosition(
            topicID: client.metadata.topics[partition.topic]?.id ?? .zero, offset: partitionResponse.offset,
            leaderEpoch: partitionResponse.leaderEpoch)
        let listed = ListedOffset(position: position, timestamp: partitionResponse.timestamp)
        settle(partition, .success(listed))
    }

    private func failed(_ partition: TopicPartition, _ error: ClientError) {
        guard error.isRetriable else { return settle(partition, .failure(error)) }
        lastErrors[partition] = error
        if error.code == .broker(.unknownLeaderEpoch), let epoch = client.metadata.partition(partition)?.leaderEpoch {
            client.leaderDoesNotKnow(epoch: epoch, of: partition)
        }
        client.refreshMetadata()
    }

    private func settle(_ partition: TopicPartition, _ result: Result<ListedOffset, ClientError>) {
        found[partition] = result
        open[partition] = nil
    }

    private func finishOrRetry() {
        let now = client.loop.now
        if open.isEmpty || client.isClosed || now + client.configuration.retryBackoff >= deadline {
            for partition in open.keys {
                found[partition] = .failure(
                    lastErrors[partition] ?? ClientError(.timedOut, "no offset of \(partition) in time"))
            }
            return completion(found)
        }
        _ = client.loop.schedule(after: backoff.next(using: &client.generator)) { self.attempt() }
    }
}

extension StartPosition {
    /// The special or real timestamp that ListOffsets knows. A time before 1970 must not become a special one.
    fileprivate var listTimestamp: Int64 {
        switch self {
        case .latest, .offset: -1
        case .earliest: -2
        case .timestamp(let milliseconds), .notOlderThan(let milliseconds): max(milliseconds, 0)
        }
    }

    fileprivate var isTime: Bool { listTimestamp >= 0 }
}
