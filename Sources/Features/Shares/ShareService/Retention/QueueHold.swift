import MartletBrokerCore
import MartletBytes
import MartletConfiguration
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletLogStorage
import MartletMetadata
import MartletPartitions
import MartletReplication
import MartletRuntime
import MartletShareDelivery

/// Lets one partition of a queue wait for its group, during one leader epoch. It stores nothing.
///
/// It asks the coordinator for the first unfinished job, or in a dead-letter topic for the first letter that no redrive
/// has sent. Retention may delete the records before it. The others are the *backlog*, which `BacklogLimit` bounds.
/// The partition keeps all records until the first response, and after each failure.
///
/// A `BuiltInLetterTopic` waits for nobody. Its hold only bounds its size, and removes it when it is no longer used.
final class QueueHold {
    /// How often the coordinator is asked while the partition gets no records.
    private static let idleInterval = Interval.seconds(5)

    let hosted: HostedPartition
    private let topic: TopicEntry
    private let environment: ShareEnvironment
    /// Empty if the topic waits for none.
    private let group: String
    private let leaderEpoch: LeaderEpoch
    private let backlogGuard: BacklogGuard
    private let waitLimit: WaitLimit
    /// The log's end when the hold began. While the backlog is not known, the records from here on count as the backlog. The
    /// earlier ones may all be finished, and no worker can finish a later one while the coordinator is away.
    private let firstOwnOffset: Int64
    /// By the last response that has succeeded.
    private var backlogStart: Int64?
    private var lastQuestion: (time: MonotonicTime, logEndOffset: Int64)?
    private var isAsking = false
    private var hasEnded = false

    init(of hosted: HostedPartition, in topic: TopicEntry, environment: ShareEnvironment) {
        self.hosted = hosted
        self.topic = topic
        self.environment = environment
        group = topic.configuration.queueGroup
        leaderEpoch = hosted.replica.leaderEpoch
        backlogGuard = BacklogGuard(of: hosted, in: topic, environment: environment)
        waitLimit = WaitLimit(of: hosted, loop: environment.loop)
        firstOwnOffset = hosted.log.logEndOffset
    }

    var isCurrent: Bool {
        let replica = hosted.replica
        guard !hasEnded, !replica.isClosed, replica.isLeader, replica.leaderEpoch == leaderEpoch else { return false }
        return topic.configuration.queueGroup == group
    }

    var isDue: Bool {
        guard isCurrent, !isAsking else { return false }
        guard let lastQuestion, backlogStart != nil, !hosted.queue.isFull else { return true }
        return lastQuestion.logEndOffset != hosted.log.logEndOffset
            || environment.loop.now - lastQuestion.time >= Self.idleInterval
    }

    func end() {
        hasEnded = true
        hosted.queue.reset()
    }

    /// - Parameter space: of the partition's log directory; nil if it is not known.
    func renew(space: DiskSpace?) {
        lastQuestion = (environment.loop.now, hosted.log.logEndOffset)
        guard !group.isEmpty else {
            backlogStart = 0
            backlogGuard.limitBacklog(from: 0, space: space)
            return removeBuiltInTopicIfUnused()
        }
        isAsking = true
        let longestWaitMs = environment.settings.longestWaitMs(in: topic.name)
        if let longestWaitMs { waitLimit.searchIfDue(ageMs: longestWaitMs) }
        let hasLetters = topic.configuration.takesDeadLetters
        let asked = hasLetters ? redriveProgressGroup(of: group) : group
        let kind: ShareStateOperationKind = hasLetters ? .findUnsentLetter : .findUnfinishedJob
        environment.router.send(kind, group: Name(asked), partition: hosted.key) { [self] result in
            isAsking = false
            guard isCurrent else { return }
            let finishedEnd = result.errorCode == .none ? findBacklogStart(by: result.state) : nil
            backlogStart = finishedEnd ?? backlogStart
            hosted.queue.allowExpiry(below: max(finishedEnd ?? 0, waitLimit.overdueEnd(ageMs: longestWaitMs)))
            backlogGuard.limitBacklog(from: backlogStart ?? firstOwnOffset, space: space)
        }
    }

    private func findBacklogStart(by position: SharePartitionValue?) -> Int64 {
        let end = hosted.replica.highWatermark
        guard let position else {
            // A mirror deletes what its source has deleted, and the source waits for the group.
            guard !hosted.isReadOnly else { return 0 }
            // A group whose offsets were deleted begins again at the first job. Without its settings too, it is gone.
            return environment.settings.ownSettings(of: Name(group)).isEmpty ? end : 0
        }
        // If the log has lost records, new ones get offsets that the group has passed.
        guard let history = position.logHistory else { return position.startOffset <= end ? position.startOffset : 0 }
        return min(position.startOffset, history.divergingOffset(in: ReplicaLeaderLog(hosted)) ?? .max, end)
    }

    /// Without a position the group gets no further letters, and without letters nothing is lost with the topic.
    /// A mirror's copy begins without both.
    private func removeBuiltInTopicIfUnused() {
        guard isEmpty, !hosted.isReadOnly, let owner = BuiltInLetterTopic.group(of: topic.name) else { return }
        isAsking = true
        environment.router.listTopics(of: Name(owner)) { [self] result in
            isAsking = false
            guard isCurrent, isEmpty, result.errorCode == .none, result.topicIds.isEmpty else { return }
            environment.controller.decide { [id = topic.id] controller, _ in
                ControllerResult(records: controller.removeLetterTopic(id), reply: true)
            } completion: { (_: Bool?) in
            }
        }
    }

    private var isEmpty: Bool { hosted.log.logStartOffset == hosted.log.logEndOffset }
}
