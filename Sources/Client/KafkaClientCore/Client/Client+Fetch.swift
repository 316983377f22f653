import MartletBytes
import MartletKafkaConnections
import MartletKafkaProtocol
import MartletNetworking

extension Client {
    package typealias Fetched = [TopicPartition: FetchResponseView.Partition]

    package struct FetchResult {
        let sessionID: Int32
        package let partitions: Fetched
        /// How long the broker's quota demands that the next fetch waits.
        let pause: Interval

        /// Whether the quota has withheld the partitions. Such a response says nothing about them, not even in a session.
        package var isThrottled: Bool { pause > .zero && partitions.isEmpty }
    }

    /// Sends one fetch without a session, on the connection for fetches. A broker serves the partitions in this order, as far as
    /// those of a topic stand together.
    ///
    /// - Parameter completion: is given records that are valid until the end of the tick.
    package func fetch(
        _ wanted: [WantedRecords], from node: Int32, _ parameters: FetchParameters, partitionMaximumBytes: Int32,
        completion: @escaping (Result<FetchResult, ClientError>) -> Void
    ) {
        fetch(
            FetchSession.Request(changed: wanted), for: wanted, from: node, parameters,
            partitionMaximumBytes: partitionMaximumBytes, completion: completion)
    }

    /// Sends one fetch, as soon as the broker's quota allows it.
    ///
    /// - Parameter all: the partitions of the session, which the response may name.
    func fetch(
        _ session: FetchSession.Request, for all: [WantedRecords], from node: Int32, _ parameters: FetchParameters,
        partitionMaximumBytes: Int32, completion: @escaping (Result<FetchResult, ClientError>) -> Void
    ) {
        let throttle = fetchThrottles[node, default: FetchThrottle()]
        var limited = parameters
        limited.maxBytes = min(parameters.maxBytes, max(Int32(throttle.responseLimit), parameters.minBytes))
        let send = { [self] in
            transmit(session, for: all, to: node, limited, partitionMaximumBytes: partitionMaximumBytes) {
                [weak self] in
                completion(self?.applyQuota(to: $0, from: node) ?? $0)
            }
        }
        guard throttle.pausedUntil > loop.now else { return send() }
        _ = loop.schedule(after: throttle.pausedUntil - loop.now, send)
    }

    /// Updates the broker's `FetchThrottle`. A response becomes an error if the quota has withheld all of them for long.
    private func applyQuota(to result: Result<FetchResult, ClientError>, from node: Int32) -> Result<
        FetchResult, ClientError
    > {
        guard case .success(let response) = result, response.pause > .zero || fetchThrottles[node] != nil else {
            return result
        }
        // A longer pause is not kept, since the quota may be raised meanwhile.
        let pause = min(response.pause, configuration.requestTimeout)
        var throttle = fetchThrottles[node, default: FetchThrottle()]
        if response.isThrottled {
            throttle.withheld(pause: pause, now: loop.now)
        } else {
            let bytes = response.partitions.values.reduce(0) { $0 + ($1.records?.count ?? 0) }
            throttle.received(bytes: bytes, pause: pause, now: loop.now)
        }
        fetchThrottles[node] = throttle
        guard throttle.isStarved else { return result }
        let reason = "the quota at broker \(node) has let nothing pass for a minute: raise consumer_byte_rate there"
        return .failure(ClientError(.broker(.throttlingQuotaExceeded), reason))
    }

    /// Sends one fetch at once.
    func transmit(
        _ session: FetchSession.Request, for all: [WantedRecords], to node: Int32, _ parameters: FetchParameters,
        partitionMaximumBytes: Int32, purpose: ConnectionPurpose = .fetch,
        completion: @escaping (Result<FetchResult, ClientError>) -> Void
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
            try transmit(request, to: .node(node), route: route, purpose: purpose)
        } catch {
            completion(.failure(error))
        }
    }

    /// Fetches from a partition's leader, which must be known, and waits for the quota there. The last batch may be cut off.
    package func batches(
        of partition: TopicPartition, from offset: Int64, atMost bytes: Int32,
        completion: @escaping (Result<(bytes: [UInt8], end: Int64), ClientError>) -> Void
    ) {
        let what = "reading \(partition.topic)"
        guard let leader = metadata.leader(of: partition), let topic = metadata.topics[partition.topic] else {
            return completion(.failure(ClientError(.leaderNotAvailable, doing: what)))
        }
        let wanted = WantedRecords(partition, topicId: topic.id, offset: offset, leaderEpoch: -1)
        // A broker that may not wait sends nothing while it has to get the records from a bucket.
        var parameters = FetchParameters()
        parameters.minBytes = 1
        parameters.maxWaitMs = 500
        fetch([wanted], from: leader.nodeId, parameters, partitionMaximumBytes: bytes) { [weak self] result in
            if let self, case .success(let response) = result, response.isThrottled {
                return batches(of: partition, from: offset, atMost: bytes, completion: completion)
            }
            completion(
                result.flatMap { response in
                    guard let fetched = response.partitions[partition] else {
                        return .failure(ClientError(.malformedResponse, "\(what): the response leaves it out"))
                    }
                    guard fetched.header.errorCode == .none else {
                        return .failure(ClientError(fetched.header.errorCode, doing: what))
                    }
                    return .success((fetched.records.map(Array.init) ?? [], fetched.header.highWatermark))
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
        lazy var names = Dictionary(topics.map { ($0.topicId, $0.partition.topic) }) { first, _ in first }
        var fetched: Fetched = [:]
        for topic in response.topics {
            guard let name = response.version >= 13 ? names[topic.topicId] : String(decoding: topic.name, as: UTF8.self)
            else { continue }
            for partitionResponse in topic.partitions {
                fetched[TopicPartition(topic: name, partition: partitionResponse.header.index)] = partitionResponse
            }
        }
        let pause = Interval.milliseconds(Int64(max(response.throttleTimeMs, 0)))
        return .success(FetchResult(sessionID: response.sessionId, partitions: fetched, pause: pause))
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
