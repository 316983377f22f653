import MartletBytes
import MartletKafkaClientCore
import MartletKafkaMessages

/// What the report about a group needs to know of its topics' logs.
struct LogSurvey {
    /// Only of the partitions in which the group has no position.
    var starts: [TopicPartition: Int64] = [:]
    /// The high watermarks.
    var ends: [TopicPartition: Result<Int64, ClientError>] = [:]
    /// Only markers and aborted records lie behind these offsets. Kafka's brokers do not tell them.
    var recordsEnds: [TopicPartition: Int64] = [:]
    /// What follows the group's positions.
    var times = RecordTimes()
}

extension GroupAdmin {
    /// Surveys some partitions, and all other partitions of their topics.
    ///
    /// Martlet's leaders tell nearly everything in one response, and send no records. Whatever they leave open is requested with
    /// Kafka's APIs, which also follow a change of the leader.
    ///
    /// - Parameter positions: the offsets of the oldest unread records.
    func surveyLogs(
        inTopicsOf partitions: Set<TopicPartition>, from positions: [TopicPartition: Int64],
        completion: @escaping (LogSurvey) -> Void
    ) {
        client.describeCluster(topics: Set(partitions.map(\.topic)).sorted()) { result in
            switch result {
            case .failure(let error):
                completion(LogSurvey(ends: Dictionary(uniqueKeysWithValues: partitions.map { ($0, .failure(error)) })))
            case .success(let cluster):
                let records = partitions.union(cluster.allPartitions).map {
                    UnreadRecord(partition: $0, offset: positions[$0] ?? -1)
                }
                lookUp(records, in: cluster) { lookups in
                    var survey = LogSurvey()
                    let unanswered = lookups.compactMap { survey.add($1, of: $0) ? nil : $0.partition }
                    complete(survey, in: unanswered, from: positions, completion: completion)
                }
            }
        }
    }

    private func complete(
        _ partial: LogSurvey, in partitions: [TopicPartition], from positions: [TopicPartition: Int64],
        completion: @escaping (LogSurvey) -> Void
    ) {
        guard !partitions.isEmpty else { return completion(partial) }
        var survey = partial
        listOffsets(.latest, of: partitions) { ends in
            survey.ends.merge(ends) { $1 }
            let reachable = ends.compactMapValues { try? $0.get() }
            listOffsets(.earliest, of: reachable.keys.filter { positions[$0] == nil }) { starts in
                survey.starts.merge(starts.compactMapValues { try? $0.get() }) { $1 }
                let unread = positions.filter { $0.value < reachable[$0.key] ?? .min }
                recordTimes(at: unread) { times in
                    survey.times.timestamps.merge(times.timestamps) { $1 }
                    survey.times.withoutRecords = times.withoutRecords
                    completion(survey)
                }
            }
        }
    }

    private func listOffsets(
        _ position: StartPosition, of partitions: [TopicPartition],
        completion: @escaping ([TopicPartition: Result<Int64, ClientError>]) -> Void
    ) {
        let wanted = Dictionary(uniqueKeysWithValues: partitions.map { ($0, position) })
        client.listOffsets(wanted, waitsForPartitions: false) { results in
            completion(results.mapValues { $0.map(\.offset) })
        }
    }
}

extension LogSurvey {
    /// Takes a leader's response, unless that leaves something open.
    fileprivate mutating func add(
        _ lookup: Result<DescribeLagResponse.LogPosition, ClientError>, of record: UnreadRecord
    ) -> Bool {
        guard case .success(let log) = lookup, log.logStartOffset >= 0 else { return false }
        if log.recordsEnd >= 0 { recordsEnds[record.partition] = log.recordsEnd }
        if record.offset < 0 {
            starts[record.partition] = log.logStartOffset
        } else if record.offset < recordsEnds[record.partition, default: log.highWatermark] {
            guard log.hasRecord, log.isOnDisk else { return false }
            if log.timestamp >= 0 { times.timestamps[record.partition] = log.timestamp }
        }
        ends[record.partition] = .success(log.highWatermark)
        return true
    }
}
