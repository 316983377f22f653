import BrokerCore
import Bytes
import Coordination
import KafkaMessages
import KafkaProtocol
import LogStorage
import MartletLogging
import Partitions
import Replication
import Runtime
import ShareDelivery

/// The share partitions of one shard. They are loaded by their first fetch, and dropped when nobody uses them.
final class ShareHost {
    /// Bounds the memory that fetches for invented groups can take.
    private static let maximumPartitions = 200_000

    let environment: ShareEnvironment
    private var partitions: [Name: [PartitionKey: SharePartition]] = [:]
    private var count = 0
    private var isSweeping = false
    private var isStopped = false

    init(_ environment: ShareEnvironment) { self.environment = environment }

    func settingsChanged() {
        environment.settings = ShareSettings(environment.view)
        for partition in all { partition.rules = environment.settings.rules(of: partition.group) }
    }

    func stop() {
        isStopped = true
        for partition in all { partition.close() }
    }

    /// `then` runs when the outcome is durable.
    func acknowledge(
        _ runs: [AcknowledgementRun], in key: PartitionKey, by member: ShareMember,
        then: @escaping (ShareError?) -> Void
    ) {
        switch environment.topics.served(key.topicID, key.partition) {
        case .failure(let refused): then(ShareError(refused.error))
        case .success(let hosted) where member.session == nil:
            guard let partition = open(member.group, hosted) else { return then(SharePartition.noLocks) }
            guard let records = partition.records else {
                // The locks have ended, but only the stored state says whether the records are finished.
                partition.state.load(createsGroup: false)
                return then(ShareError(.coordinatorLoadInProgress))
            }
            partition.acknowledge(records.removingRepetitions(from: runs), by: member.id, then: then)
        case .success:
            guard let partition = existing(member.group, key) else { return then(SharePartition.noLocks) }
            partition.acknowledge(runs, by: member.id, then: then)
        }
    }

    /// Acquires from the partitions in turn until the demand is met. If they have nothing, the fetch waits in all of them.
    func fetch(_ order: ShareFetchOrder, then: @escaping ([SharedRecords]) -> Void) {
        var (opened, failed) = ([SharePartition](), [SharedRecords]())
        for key in order.partitions {
            switch environment.topics.served(key.topicID, key.partition) {
            case .failure(let refused): failed.append(SharedRecords(key: key, error: refused.error))
            case .success(let hosted):
                guard let partition = open(order.member.group, hosted) else { continue }
                partition.note(order.member, isNew: order.hasNewPartitions)
                opened.append(partition)
                // A member with a session learns that from its heartbeats.
                if partition.storage.isOfOtherKind, order.member.session == nil {
                    failed.append(SharedRecords(key: key, error: .inconsistentGroupProtocol))
                }
            }
        }
        ShareRead(order, opened, failed: failed, then: then).goOn()
    }

    func endWait(_ fetch: ShareFetchID, of group: Name, in keys: [PartitionKey]) {
        for key in keys { existing(group, key)?.endWait(fetch) }
    }

    /// Takes back an acquisition that was not sent to its member.
    func withdraw(_ acquisition: Acquisition, of group: Name, in key: PartitionKey) {
        guard let partition = existing(group, key) else { return }
        partition.records?.withdraw(acquisition, now: partition.now)
        partition.settle()
    }

    func release(_ member: ShareMember, in keys: [PartitionKey]) {
        for key in keys { existing(member.group, key)?.release(member) }
    }

    func serve(
        _ kind: ShareStateOperationKind, _ operation: ShareStateRequest.Operation,
        then: @escaping (ShareStateResult) -> Void
    ) {
        environment.writer.beforeWrites { [self] in
            switch environment.topics.served(operation.topicId, operation.partition) {
            case .failure(let refused): then(ShareStateResult(refused.error))
            case .success(let hosted) where kind == .appendDeadLetters:
                environment.append(deadLetters: operation.payload, to: hosted) { then(ShareStateResult($0)) }
            case .success(let hosted) where kind == .addLogHistory:
                guard var state = SharePartitionValue(stored: operation.payload) else {
                    return then(ShareStateResult(.invalidRequest))
                }
                state.logHistory = ShareLogHistory(of: ReplicaLeaderLog(hosted), below: state.nextOffset)
                then(ShareStateResult(.none, state))
            case .success(let hosted) where kind == .checkClaim:
                existing(Name(operation.groupId), hosted.key)?.state.checkClaim()
                then(ShareStateResult(.none))
            case .success(let hosted):
                if kind == .resume { open(Name(operation.groupId), hosted)?.state.load(createsGroup: false) }
                var result = existing(Name(operation.groupId), hosted.key)?.description ?? ShareStateResult()
                (result.logStartOffset, result.highWatermark) = (
                    hosted.log.logStartOffset, hosted.replica.highWatermark
                )
                let history = SharePartitionValue(stored: operation.payload)?.logHistory
                result.divergingOffset = history?.divergingOffset(in: ReplicaLeaderLog(hosted)) ?? -1
                then(result)
            }
        }
    }

    private var all: [SharePartition] { partitions.values.flatMap(\.values) }

    private func existing(_ group: Name, _ key: PartitionKey) -> SharePartition? {
        partitions[group]?[key].flatMap { $0.isClosed ? nil : $0 }
    }

    private func open(_ group: Name, _ hosted: HostedPartition) -> SharePartition? {
        if let partition = existing(group, hosted.key) { return partition }
        guard !isStopped else { return nil }
        guard count < Self.maximumPartitions else {
            environment.log.warning(
                "too many partitions of share groups are in use", at: environment.loop.nowMs,
                metadata: ["count": .init(count)])
            return nil
        }
        let partition = SharePartition(group, hosted, environment)
        if partitions[group, default: [:]].updateValue(partition, forKey: hosted.key) == nil { count += 1 }
        scheduleSweep()
        return partition
    }

    private func scheduleSweep() {
        guard count > 0, !exchange(&isSweeping, with: true) else { return }
        environment.loop.schedule(after: .seconds(1)) { [self] in
            for partition in all { partition.closeIfIdle() }
            for partition in all where partition.isClosed {
                partitions[partition.group]?[partition.hosted.key] = nil
                if partitions[partition.group]?.isEmpty == true { partitions[partition.group] = nil }
                count -= 1
            }
            isSweeping = false
            scheduleSweep()
        }
    }
}
