import MartletBytes
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletNetworking

/// A partition in a fetch request.
package struct WantedRecords: Equatable {
    package let partition: TopicPartition
    /// Zero if the cluster has no ids of topics.
    let topicId: UUID
    package let offset: Int64
    /// The epoch in which the sender knows the leader; -1 if it knows none.
    let leaderEpoch: Int32
    /// The epoch of the record before the offset, or -1. From version 12 on, a leader whose log differs says where.
    var lastFetchedEpoch: Int32 = -1

    package init(_ partition: TopicPartition, topicId: UUID, offset: Int64, leaderEpoch: Int32) {
        self.partition = partition
        self.topicId = topicId
        self.offset = offset
        self.leaderEpoch = leaderEpoch
    }
}

extension Client {
    package typealias Fetched = [TopicPartition: FetchResponseView.Partition]

    struct FetchResult {
        let sessionID: Int32
        let partitions: Fetched
    }

    /// Sends one fetch without a session, on the connection for fetches. A broker serves the partitions in this order, as far as
    /// those of a topic stand together.
    ///
    /// - Parameter completion: is given records that are valid until the end of the tick.
    package func fetch(
        _ wanted: [WantedRecords], from node: Int32, _ parameters: FetchParameters, partitionMaximumBytes: Int32,
        completion: @escaping (Result<Fetched, ClientError>) -> Void
    ) {
        fetch(
            FetchSession.Request(changed: wanted), for: wanted, from: node, parameters,
            partitionMaximumBytes: partitionMaximumBytes
        ) { completion($0.map(\.partitions)) }
    }

    /// - Parameter all: the partitions of the session, which the response may name.
    func fetch(
        _ session: FetchSession.Request, for all: [WantedRecords], from node: Int32, _ parameters: FetchParameters,
        partitionMaximumBytes: Int32, completion: @escaping (Result<FetchResult, ClientError>) -> Void
    ) {
        var parameters = parameters
        parameters.sessionId = session.id
        parameters.sessionEpoch = session.epoch
        let byName = Dictionary(grouping: session.changed, by: \.partition.topic)
        let forgotten = Dictionary(grouping: session.forgotten, by: \.partition.topic)
        var seen: Set<String> = []
        let topics = session.changed.filter { seen.insert($0.partition.topic).inserted }
        // Version 13 names topics by id only.
        let versions = FetchRequestView.versions
        let maximumWait = Interval.milliseconds(Int64(parameters.maxWaitMs))
        var request = OutgoingRequest(
            apiKey: .fetch, versions: all.contains(where: \.topicId.isZero) ? versions.lowerBound...12 : versions,
            deadline: loop.now + maximumWait + configuration.requestTimeout,
            encode: { (writer, version) throws(EncodeError) in
                var request = try FetchRequestWriter(
                    version: version, parameters: parameters, topicCount: topics.count, into: &writer)
                for topic in topics {
                    let entries = byName[topic.partition.topic] ?? []
                    try request.beginTopic(
                        name: topic.partition.topic, topicId: topic.topicId, partitionCount: entries.count,
                        into: &writer)
                    for entry in entries {
                        var partition = FetchPartition(
                            index: entry.partition.partition, fetchOffset: entry.offset,
                            partitionMaxBytes: partitionMaximumBytes)
                        partition.currentLeaderEpoch = entry.leaderEpoch
                        partition.lastFetchedEpoch = entry.lastFetchedEpoch
                        request.partition(partition, into: &writer)
                    }
                    request.endTopic(into: &writer)
                }
                try request.beginForgottenTopics(count: forgotten.count, into: &writer)
                for (name, entries) in forgotten {
                    try request.forgottenTopic(
                        name: name, topicId: entries[0].topicId, partitions: entries.map(\.partition.partition),
                        into: &writer)
                }
                try request.end(into: &writer)
            },
            complete: { completion($0.mapError(ClientError.init).flatMap { Client.read($0, of: all) }) })
        request.maximumWait = maximumWait
        let route = Route.leader(of: all.map(\.partition), isRepeatable: true)
        do throws(ClientError) {
            try transmit(request, to: .node(node), route: route, purpose: .fetch)
        } catch {
            completion(.failure(error))
        }
    }

    /// Fetches once from a partition's leader, which must be known, and does not wait for records. The last batch may
    /// be cut off.
    package func batches(
        of partition: TopicPartition, from offset: Int64, atMost bytes: Int32,
        completion: @escaping (Result<(bytes: [UInt8], end: Int64), ClientError>) -> Void
    ) {
        let what = "reading \(partition.topic)"
        guard let leader = metadata.leader(of: partition), let topic = metadata.topics[partition.topic] else {
            return completion(.failure(ClientError(.leaderNotAvailable, doing: what)))
        }
        let wanted = WantedRecords(partition, topicId: topic.id, offset: offset, leaderEpoch: -1)
        fetch([wanted], from: leader.nodeId, FetchParameters(), partitionMaximumBytes: bytes) { result in
            completion(
                result.flatMap { fetched in
                    // A broker that throttles responds without partitions.
                    let code = fetched[partition]?.header.errorCode ?? .throttlingQuotaExceeded
                    guard code == .none, let partitionResponse = fetched[partition] else {
                        return .failure(ClientError(code, doing: what))
                    }
                    return .success(
                        (partitionResponse.records.map(Array.init) ?? [], partitionResponse.header.highWatermark))
                })
        }
    }

    private static func read(_ received: ReceivedResponse, of topics: [WantedRecords]) -> Result<
        FetchResult, ClientError
    > {
        guard let response = try? FetchResponseView(received.body, version: received.version) else {
            return .failure(ClientError(.malformedResponse, "a response to Fetch that cannot be read"))
        }
        guard response.errorCode == .none else {
            return .failure(ClientError(response.errorCode, doing: "fetching"))
        }
        let names = Dictionary(topics.map { ($0.topicId, $0.partition.topic) }) { first, _ in first }
        var fetched: Fetched = [:]
        for topic in response.topics {
            guard let name = response.version >= 13 ? names[topic.topicId] : String(decoding: topic.name, as: UTF8.self)
            else { continue }
            for partitionResponse in topic.partitions {
                fetched[TopicPartition(topic: name, partition: partitionResponse.header.index)] = partitionResponse
            }
        }
        return .success(FetchResult(sessionID: response.sessionId, partitions: fetched))
    }

    /// Learns where a partition is led, after an error in the response to a fetch.
    package func findLeader(of partition: TopicPartition, after partitionResponse: FetchResponsePartition) {
        if let leader = partitionResponse.currentLeader {
            learn(partition, leader: leader.leaderId, leaderEpoch: leader.leaderEpoch)
        } else if partitionResponse.errorCode.invalidatesMetadata {
            refreshMetadata()
        }
    }
}
