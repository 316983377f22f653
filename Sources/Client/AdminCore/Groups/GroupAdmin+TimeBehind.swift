import MartletBytes
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletNetworking

/// The place of the oldest record that a group has not read in a partition.
package struct UnreadRecord: Hashable {
    let partition: TopicPartition
    let offset: Int64
}

typealias RecordLookups = [UnreadRecord: Result<DescribeLagResponse.LogPosition, ClientError>]

/// The age of the oldest record that a group has not read.
package struct TimeBehind {
    /// nil if nothing is known, as from Kafka's brokers.
    package let milliseconds: Int64?
    /// Whether all partitions with unread records were looked at. If not, the group may be further behind.
    package let isComplete: Bool
    /// Whether a partition has no leader, or its leader has not responded in time.
    package let hasFailedLookup: Bool
}

extension GroupAdmin {
    /// How many timestamps `timesBehind` looks up, for all its groups together. A broker takes no more in one request.
    private static let maximumLookups = 2_000

    /// Finds how far groups are behind in time. Leaders look up the timestamps, so no records are transferred.
    ///
    /// - Parameters:
    ///   - summaries: made with `includesDetails`. Each gets an equal share of the lookups, for its largest lags.
    ///   - completion: gets an element for each group.
    package func timesBehind(of summaries: [GroupSummary], completion: @escaping ([TimeBehind]) -> Void) {
        let laggingCount = summaries.count { !$0.details.unread.isEmpty }
        let share = Self.maximumLookups / max(laggingCount, 1)
        let records = Set(summaries.flatMap { $0.details.unread.prefix(share) })
        lookUp(records) { lookups in
            let timestamps = lookups.compactMapValues { try? $0.get().timestamp }
            let now = client.loop.wallTime
            completion(summaries.map { $0.timeBehind(lookups: share, timestamps: timestamps, now: now) })
        }
    }

    /// Asks the leaders whether the records exist, and for their timestamps.
    func lookUp(_ records: Set<UnreadRecord>, completion: @escaping (RecordLookups) -> Void) {
        guard !records.isEmpty else { return completion([:]) }
        client.describeCluster(topics: Array(Set(records.map(\.partition.topic)))) { result in
            switch result {
            case .success(let cluster): lookUp(Array(records), in: cluster, completion: completion)
            case .failure(let error):
                completion(Dictionary(uniqueKeysWithValues: records.map { ($0, .failure(error)) }))
            }
        }
    }

    func lookUp(
        _ records: [UnreadRecord], in cluster: ClusterMetadata, completion: @escaping (RecordLookups) -> Void
    ) {
        var lookups = RecordLookups(minimumCapacity: records.count)
        var recordsByLeader: [Int32: [UnreadRecord]] = [:]
        for record in records {
            if let leader = cluster.leader(of: record.partition) {
                recordsByLeader[leader.nodeId, default: []].append(record)
            } else {
                lookups[record] = .failure(ClientError(.leaderUnavailable, "\(record.partition) has no leader"))
            }
        }
        let requests = recordsByLeader.flatMap { leader, led in
            led.chunks(ofCount: Self.maximumLookups).map { (leader, $0) }
        }
        let responses = ResultCollector<Void>(count: requests.count) { _ in completion(lookups) }
        for (index, (leader, led)) in requests.enumerated() {
            let queries = led.map {
                DescribeLagRequest.LogQuery(
                    topic: $0.partition.topic, partition: $0.partition.partition, offset: $0.offset)
            }
            client.ask(DescribeLagRequest(logs: queries), of: leader, timeout: .seconds(5)) { result in
                for (position, record) in led.enumerated() {
                    lookups[record] = result.flatMap { $0.log(at: position, of: record.partition) }
                }
                responses.put((), at: index)
            }
        }
    }
}

extension DescribeLagResponse {
    fileprivate func log(at index: Int, of partition: TopicPartition) -> Result<LogPosition, ClientError> {
        guard logs.indices.contains(index) else { return .failure(.leftOut("\(partition)")) }
        let row = logs[index]
        return row.errorCode == .none
            ? .success(row) : .failure(ClientError(row.errorCode, doing: "reading \(partition)"))
    }
}

extension GroupSummary {
    /// - Parameter lookups: for how many of its unread records a timestamp was requested.
    fileprivate func timeBehind(lookups: Int, timestamps: [UnreadRecord: Int64], now: WallTime) -> TimeBehind {
        if lag == 0 { return TimeBehind(milliseconds: 0, isComplete: true, hasFailedLookup: false) }
        let found = details.unread.compactMap { timestamps[$0] }.filter { $0 >= 0 }
        let isUnanswered = details.unread.prefix(lookups).contains { timestamps[$0] == nil }
        return TimeBehind(
            milliseconds: found.min().map { now.ageMs(of: $0) },
            isComplete: lag != nil && found.count == details.unread.count,
            hasFailedLookup: isUnanswered || hasUnknownLag)
    }
}
