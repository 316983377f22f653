import MartletBrokerCore
import MartletBytes
import MartletController
import MartletLogStorage
import MartletMetadata
import MartletPartitions
import MartletRemoteStorage
import MartletReplication
import MartletRuntime

/// The shards of a broker, as the worker's thread reaches them.
final class ShardChannel {
    typealias Sender = Peers<RemoteStorageService>.Sender

    private unowned let loop: EventLoop
    private let shards: [Sender]
    private let partitions: PartitionEnvironment

    init(loop: EventLoop, shards: [Sender], partitions: PartitionEnvironment) {
        self.loop = loop
        self.shards = shards
        self.partitions = partitions
    }

    /// Runs `work` on a shard, and `completion` here with its reply.
    func call<Reply: Sendable>(
        _ shard: ShardIndex,
        _ work: @escaping @Sendable (RemoteStorageService, _ reply: @escaping (Reply) -> Void) -> Void,
        completion: @escaping (Reply) -> Void
    ) {
        let reply = loop.expect(completion)
        let send = shards[shard.rawValue]
        send { work($0, reply) }
    }

    func shard(of partition: TopicIDPartition) -> ShardIndex {
        partitions.owner(of: partition.topicID, partition.partition)
    }
}

extension ShardChannel: MetadataChannel {
    func decide<Reply>(
        _ decision: @escaping @Sendable (Controller) -> ControllerResult<Reply>, completion: @escaping (Reply?) -> Void
    ) {
        call(
            0,
            { service, reply in
                guard !service.hasEnded else { return reply(nil) }
                service.controllerChannel.decide(
                    { controller, _ in decision(controller) }, completion: { value in reply(value) })
            }, completion: completion)
    }
}

extension ShardChannel: LeaderLogs {
    func read(
        _ partition: LedPartition, offsets: Range<Int64>, maximumBytes: Int,
        completion: @escaping RemoteCompletion<BackupBatches>
    ) {
        withLeader(of: partition, completion: completion) { hosted, reply in
            hosted.backup.read(offsets, maximumBytes: maximumBytes) { reply($0.mapError { .other($0.reason) }) }
        }
    }

    func summarize(_ partition: LedPartition, before offset: Int64, completion: @escaping RemoteCompletion<LogSummary>)
    {
        withLeader(of: partition, completion: completion) { hosted, reply in
            reply(.success(LogSummary(of: hosted.log, before: offset)))
        }
    }

    func pauseCompaction(of partition: LedPartition, completion: @escaping RemoteCompletion<PartitionCut>) {
        let expiryTime = loop.expiryTime
        withLeader(of: partition, completion: completion) { hosted, reply in
            hosted.backup.pauseCompaction {
                guard let cut = hosted.cut(expiryTime: expiryTime), cut.partition == partition else {
                    return reply(.failure(.notLeader))
                }
                reply(.success(cut))
            }
        }
    }

    func resumeCompaction(of partition: LedPartition, isCopied: Bool, completion: @escaping RemoteCompletion<Void>) {
        let key = partition.key
        call(
            shard(of: key),
            { service, reply in
                let hosted = service.topics.hosted(key.topicID, key.partition)
                let wasPaused = hosted?.backup.resumeCompaction(isCopied: isCopied) ?? false
                reply(wasPaused ? .success(()) : .failure(.other("its log was moved during the copy")))
            }, completion: completion)
    }

    private func withLeader<Value: Sendable>(
        of partition: LedPartition, completion: @escaping RemoteCompletion<Value>,
        _ work: @escaping @Sendable (HostedPartition, _ reply: @escaping RemoteCompletion<Value>) -> Void
    ) {
        let key = partition.key
        call(
            shard(of: key),
            { service, reply in
                guard !service.hasEnded, let hosted = service.topics.hosted(key.topicID, key.partition),
                    hosted.replica.isLeader, hosted.led == partition
                else { return reply(.failure(.notLeader)) }
                work(hosted, reply)
            }, completion: completion)
    }
}

extension RemoteError {
    fileprivate static let notLeader = RemoteError.other("its leader has changed")
    fileprivate static let logNotChanged = RemoteError.other("its log takes no writes now")
}

/// The log of one attempt of a recovery, on its shard.
final class ShardRecoveringLog: RecoveringLog {
    private let key: TopicIDPartition
    private let attempt: UInt64
    private let channel: ShardChannel

    init(of key: TopicIDPartition, attempt: UInt64, channel: ShardChannel) {
        self.key = key
        self.attempt = attempt
        self.channel = channel
    }

    func compare(with ends: [RecordEnd], completion: @escaping RemoteCompletion<RecoveringLogState>) {
        withPartition(completion: completion) { _, hosted, reply in
            let common = ends.filter { hosted.recovery.hasRecords(before: $0.offset, lastEpoch: $0.lastEpoch) }
            var comparison = RecoveringLogState(
                commonEnd: common.map(\.offset).max(), offsets: hosted.log.localStartOffset..<hosted.log.logEndOffset,
                isCompacted: hosted.log.isCompacted, isTiered: hosted.log.tier != nil && hosted.tiering.isEnabled)
            comparison.lastEpoch = hosted.log.leaderEpoch(at: hosted.log.logEndOffset - 1) ?? .unknown
            comparison.openTransactions = hosted.log.openTransactions
            reply(.success(comparison))
        }
    }

    func truncate(to offset: Int64, completion: @escaping RemoteCompletion<Void>) {
        change(completion: completion) { $0.truncate(to: offset, completion: $1) }
    }

    func restart(at offset: Int64, keepsRecords: Bool, completion: @escaping RemoteCompletion<Void>) {
        change(completion: completion) { $0.restart(at: offset, keepsRecords: keepsRecords, completion: $1) }
    }

    func restartAtEndOfTier(completion: @escaping RemoteCompletion<Void>) {
        change(completion: completion) { $0.restartAtEndOfTier(completion: $1) }
    }

    func append(_ batches: [UInt8], at offset: Int64, completion: @escaping RemoteCompletion<Void>) {
        change(completion: completion) { $0.append(batches, at: offset, completion: $1) }
    }

    func finish(_ pending: PendingRecovery, offsets: Range<Int64>, completion: @escaping RemoteCompletion<Void>) {
        let resolved: RemoteCompletion<Set<Int64>> = { [self] result in
            switch result {
            case .success(let committed):
                change(completion: completion) {
                    $0.finish(pending, committing: committed, offsets: offsets, completion: $1)
                }
            case .failure(let error):
                completion(.failure(error))
            }
        }
        guard pending.abortsTransactions else { return resolved(.success([])) }
        withPartition(completion: resolved) { service, hosted, reply in
            service.transactions.findCommitted(in: hosted, skipsDamage: pending.skipsDamage, completion: reply)
        }
    }

    private func change(
        completion: @escaping RemoteCompletion<Void>,
        _ step: @escaping @Sendable (PartitionRecovery, _ done: @escaping (Bool) -> Void) -> Void
    ) {
        withPartition(completion: completion) { _, hosted, reply in
            step(hosted.recovery) { reply($0 ? .success(()) : .failure(.logNotChanged)) }
        }
    }

    private func withPartition<Value: Sendable>(
        completion: @escaping RemoteCompletion<Value>,
        _ work:
            @escaping @Sendable (RemoteStorageService, HostedPartition, _ reply: @escaping RemoteCompletion<Value>) ->
            Void
    ) {
        channel.call(
            channel.shard(of: key),
            { [key, attempt] service, reply in
                guard let hosted = service.recoveries.partition(key, ofAttempt: attempt) else {
                    return reply(.failure(.notLeader))
                }
                work(service, hosted, reply)
            }, completion: completion)
    }
}
