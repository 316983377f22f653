import MartletBrokerCore
import MartletBytes
import MartletCollections
import MartletController
import MartletCoordination
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletLogStorage
import MartletLogging
import MartletMetadata
import MartletPartitions
import MartletQuotas
import MartletReplication
import MartletRuntime
import MartletShareDelivery

/// The share partitions of one shard. They are loaded by their first fetch, and dropped when nobody uses them.
final class ShareHost {
    /// Bounds the memory that fetches for invented groups can take.
    private static let maximumPartitions = 200_000

    let environment: ShareEnvironment
    private var partitions: [Name: [TopicIDPartition: SharePartition]] = [:]
    private let readQueue: ReadQueue
    /// Counts the entries of `partitions`.
    private let budget = StateBudget(limit: ShareHost.maximumPartitions)
    private var isSweepScheduled = false
    private var isStopped = false

    init(_ environment: ShareEnvironment) {
        self.environment = environment
        readQueue = ReadQueue(loop: environment.loop)
    }

    func settingsChanged() {
        environment.settings = ShareSettings(environment.view)
        for partition in all { partition.settingsChanged() }
    }

    func stop() {
        isStopped = true
        for partition in all { partition.close() }
    }

    // MARK: Requests of members

    /// Applies a member's acknowledgements, and completes when they are stored.
    func acknowledge(
        _ runs: [AcknowledgementRun], in key: TopicIDPartition, by member: ShareMember,
        completion: @escaping (ShareError?) -> Void
    ) {
        switch environment.topics.served(key.topicID, key.partition) {
        case .failure(let refused):
            completion(ShareError(refused.error))
        case .success(let hosted) where member.isSessionless:
            let partition = open(hosted, for: member.group)
            guard let partition, let newRuns = partition.records?.removingRepetitions(from: runs) else {
                // The locks have ended, but only the stored state says whether the records are finished.
                partition?.claim(creating: .nothing)
                return completion(ShareError(.coordinatorLoadInProgress))
            }
            RedeliveryCheck.run(on: newRuns, in: partition) { outcome in
                switch outcome {
                case .success(let checked):
                    partition.acknowledge(
                        checked.runs, by: member.id, recordKeys: checked.recordKeys, completion: completion)
                case .failure(let error): completion(error)
                }
            }
        case .success:
            guard let partition = existing(key, of: member.group) else { return completion(SharePartition.noLocks) }
            partition.acknowledge(runs, by: member.id, completion: completion)
        }
    }

    /// Acquires from the partitions in turn until the demand is met, and completes with their records and errors.
    ///
    /// If they have no records, the fetch is also left waiting in all of them, until `endWait`.
    func fetch(_ order: ShareFetchOrder, completion: @escaping ([SharedRecords]) -> Void) {
        var opened: [SharePartition] = []
        var failed: [SharedRecords] = []
        for key in order.partitions {
            switch environment.topics.served(key.topicID, key.partition) {
            case .failure(let refused):
                failed.append(SharedRecords(key: key, error: refused.error))
            case .success(let hosted):
                guard let partition = open(hosted, for: order.member.group, by: order.user) else { continue }
                partition.registerFetch(by: order.member, as: order.user, hasNewPartitions: order.hasNewPartitions)
                opened.append(partition)
                // A member with a session learns this from its heartbeats.
                if let refusal = partition.storage.refusal, order.member.isSessionless {
                    failed.append(SharedRecords(key: key, error: refusal))
                }
            }
        }
        let read = ShareRead(order, partitions: opened, failed: failed, completion: completion)
        if opened.contains(where: \.rules.deferral.needsScan) {
            readQueue.append(read)
        } else {
            read.readRemainingPartitions()
        }
    }

    func endWait(_ fetch: ShareFetchID, of group: Name, in keys: [TopicIDPartition]) {
        for key in keys { existing(key, of: group)?.endWait(fetch) }
    }

    func withdraw(_ acquisition: Acquisition, of group: Name, in key: TopicIDPartition) {
        existing(key, of: group)?.withdraw(acquisition)
    }

    func confirmAgain(
        _ acquisitions: [Acquisition], of group: Name, in key: TopicIDPartition, completion: @escaping (Bool) -> Void
    ) {
        guard let partition = existing(key, of: group) else { return completion(false) }
        partition.confirmAgain(acquisitions, completion: completion)
    }

    func release(heldBy member: ShareMember, in keys: [TopicIDPartition], mayStillWork: Bool) {
        for key in keys { existing(key, of: member.group)?.release(heldBy: member, mayStillWork: mayStillWork) }
    }

    // MARK: Requests of brokers

    /// Serves an operation that is meant for a partition's leader.
    func serve(
        _ operation: ShareStateRequest.Operation, kind: ShareStateOperationKind,
        completion: @escaping (ShareStateResult) -> Void
    ) {
        // Dead letters may be appended only before the writes of a tick.
        environment.writer.beforeWrites { [self] in
            switch environment.topics.served(operation.topicId, operation.partition) {
            case .failure(let refused): completion(ShareStateResult(errorCode: refused.error))
            case .success(let hosted): serve(operation, kind: kind, in: hosted, completion: completion)
            }
        }
    }

    private func serve(
        _ operation: ShareStateRequest.Operation, kind: ShareStateOperationKind, in hosted: HostedPartition,
        completion: @escaping (ShareStateResult) -> Void
    ) {
        let group = Name(operation.groupId)
        switch kind {
        case .describe:
            RecordsEndSearch.run(in: [hosted], loop: environment.loop) { [self] in
                completion(describe(hosted, for: group, comparingWith: operation.state))
            }
        case .resume:
            guard !awaitsPromotion(group, in: hosted) else { return completion(ShareStateResult()) }
            open(hosted, for: group)?.claim(creating: .nothing)
            completion(ShareStateResult())
        case .appendDeadLetters:
            environment.append(deadLetters: operation.payload, to: hosted) { error in
                completion(ShareStateResult(errorCode: error))
            }
        case .addLogHistory:
            guard var state = operation.state else { return completion(ShareStateResult(errorCode: .invalidRequest)) }
            state.logHistory = ShareLogHistory(of: ReplicaLeaderLog(hosted), below: state.nextOffset)
            completion(ShareStateResult(state: state))
        case .checkClaim:
            hosted.queue.keepAll()
            existing(hosted.key, of: group)?.checkClaim()
            completion(ShareStateResult())
        case .checkWorkers:
            guard let partition = existing(hosted.key, of: group) else { return completion(ShareStateResult()) }
            partition.detectSessionlessWorkers { areActive in
                completion(ShareStateResult(errorCode: areActive ? .nonEmptyGroup : .none))
            }
        case .claim, .createAndClaim, .write, .listTopics, .findUnfinishedJob, .findUnsentLetter, .describeSpace:
            preconditionFailure("the router takes these elsewhere")
        }
    }

    /// Whether a mirror sets the group's position. Without a worker, such a group must not read ahead:
    ///
    /// 1. The source's group gets an order, or a longer delay. New jobs are mirrored at once, and the settings in the next round.
    /// 2. The group here reads those jobs under the old settings, which fixes their times and leaves them without an order.
    /// 3. After the promotion they come early or out of order, or are dead.
    private func awaitsPromotion(_ group: Name, in hosted: HostedPartition) -> Bool {
        guard environment.view.image.mirrors.topics[hosted.topicID]?.isPromoted == false else { return false }
        return !environment.settings.mirror(of: group).isEmpty
    }

    private func describe(_ hosted: HostedPartition, for group: Name, comparingWith stored: SharePartitionValue?)
        -> ShareStateResult
    {
        var result = existing(hosted.key, of: group)?.describe() ?? ShareStateResult()
        result.logStartOffset = hosted.log.logStartOffset
        result.highWatermark = hosted.replica.highWatermark
        if environment.settings.rules(of: group).readsCommitted {
            result.recordsEnd = hosted.recordsEnd
            result.emptyOffsets = SkippedOffsets(hosted.log.emptyOffsets(highWatermark: result.highWatermark)).bounds
        }
        result.divergingOffset = stored?.logHistory?.divergingOffset(in: ReplicaLeaderLog(hosted)) ?? -1
        return result
    }

    // MARK: Opening and dropping partitions

    private var all: [SharePartition] { partitions.values.flatMap(\.values) }

    private func existing(_ key: TopicIDPartition, of group: Name) -> SharePartition? {
        guard let partition = partitions[group]?[key], !partition.isClosed else { return nil }
        return partition
    }

    /// Finds or makes a share partition. Returns nil if the shard has stopped, or if it or the user has too many.
    private func open(_ hosted: HostedPartition, for group: Name, by user: ActingUser? = nil) -> SharePartition? {
        if let partition = existing(hosted.key, of: group) { return partition }
        guard !isStopped else { return nil }
        let opener = user.map { StateOwner($0.principal) } ?? .anonymous
        guard budget.hasRoom(for: 1, of: opener) else {
            environment.log.warning(
                "too many partitions of share groups are in use", at: environment.loop.now,
                metadata: ["count": .init(budget.used), "group": "\(group)"])
            return nil
        }
        let partition = SharePartition(group: group, hosted: hosted, opener: opener, environment: environment)
        let closedPredecessor = partitions[group, default: [:]].updateValue(partition, forKey: hosted.key)
        if let closedPredecessor { budget.add(-1, for: closedPredecessor.opener) }
        budget.add(1, for: opener)
        scheduleSweep()
        return partition
    }

    private func scheduleSweep() {
        guard !partitions.isEmpty, !isSweepScheduled else { return }
        isSweepScheduled = true
        environment.loop.schedule(after: .seconds(1)) { [self] in sweep() }
    }

    private func sweep() {
        for partition in all { partition.sweep() }
        for partition in all where partition.isClosed {
            partitions[partition.group]?[partition.hosted.key] = nil
            if partitions[partition.group]?.isEmpty == true { partitions[partition.group] = nil }
            budget.add(-1, for: partition.opener)
        }
        isSweepScheduled = false
        scheduleSweep()
    }
}
