import MartletBytes
import MartletKafkaMessages
import MartletMetadata

@testable import MartletController

/// What a broker says of a replica.
struct TestLog: Sendable {
    var start: Int64 = 0
    var end: Int64 = 0
    var highWatermark: Int64 = 0
    /// The first offset of each leader epoch.
    var epochs: [Int32: Int64] = [0: 0]
    var damageEnd: Int64 = 0
    var hasBeenInSync = false
}

extension TestCluster {
    /// Asks the active brokers.
    func collectLogs(_ logOf: (TopicIDPartition, NodeID) -> TestLog) -> CollectedLogs {
        var collected = CollectedLogs()
        for broker in image.brokers.values where broker.isActive {
            let described = image.partitionsAwaitingComparison.map { key in
                let log = logOf(key, broker.id)
                return DescribeElectionsResponse.DescribedLog(
                    topicId: key.topicID, partitionIndex: key.partition, brokerEpoch: broker.epoch.rawValue,
                    leaderEpoch: image.topics[key]?.leaderEpoch.rawValue ?? -1, startOffset: log.start,
                    endOffset: log.end,
                    highWatermark: log.highWatermark, damageEndOffset: log.damageEnd, hasBeenInSync: log.hasBeenInSync,
                    epochs: log.epochs.sorted { $0.key < $1.key }.map {
                        .init(leaderEpoch: $0.key, startOffset: $0.value)
                    })
            }
            collected.add(described, of: broker.id)
        }
        return collected
    }

    /// Holds the elections that need no wait.
    @discardableResult
    mutating func elect(with logs: CollectedLogs, overdue: [PendingElection] = []) throws -> [PendingElection] {
        let result = controller.electByComparison(image.partitionsAwaitingComparison, logs: logs, overdue: Set(overdue))
        try take(result.records)
        return result.reply
    }

    /// Holds all elections, and lets their waits run out. By default the logs are equal.
    mutating func finishElections(_ logOf: (TopicIDPartition, NodeID) -> TestLog = { _, _ in TestLog() }) throws {
        let logs = collectLogs(logOf)
        let waiting = try elect(with: logs)
        try elect(with: logs, overdue: waiting)
    }
}
