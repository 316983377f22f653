import MartletBytes
import MartletEtcdModels
import MartletLogStorage
import MartletMetadata
import MartletModelSupport
import MartletReplication
import Synchronization

/// Checks after every step what replication rests on. Clients would notice most mistakes only after several more failures.
///
/// Two logs that have a record of the same leader epoch at the same offset are equal up to there, as long as each epoch has one
/// leader, which takes nothing back. So the last committed record stands for all before it.
final class ReplicaAudit: Sendable {
    private struct State {
        var partitions: [TopicPartition: AuditedPartition] = [:]
        /// Machines that have lost their disks, with the registration that the metadata had then.
        var emptied: [NodeID: BrokerEpoch] = [:]
        var failure: ModelFailure?

        mutating func change(_ id: TopicPartition, _ body: (inout AuditedPartition) throws -> Bool) {
            do {
                guard try body(&partitions[id, default: AuditedPartition()]) else { return }
                try partitions[id]?.checkCandidates(except: emptied.keys)
            } catch {
                failure = failure ?? ModelFailure("audit: \(id): \(error)")
            }
        }
    }

    private let state = Mutex(State())
    private let metadata: Mutex<CurrentMetadata>

    init(of cluster: String, in etcd: SimulatedEtcd) {
        metadata = Mutex(CurrentMetadata(of: cluster, in: etcd))
    }

    var failure: ModelFailure? { state.withLock { $0.failure } }

    /// Reads the metadata first, because the run does not see every step. Otherwise:
    ///
    /// 1. An eligible replica closes its logs. The other brokers go on within that one call of the run.
    /// 2. A follower joins the in-sync replicas, which ends that eligibility. The high watermark advances.
    /// 3. By the metadata from before the call, a replica may lead that lacks committed records.
    func observe(_ replica: Partition) {
        updateMetadata()
        state.withLock { $0.change(replica.id) { try $0.observe(replica) } }
    }

    /// How far the newest leader has written the partition, and how far it is committed.
    func ends(of id: TopicPartition) -> (written: Int64, committed: Int64) {
        state.withLock { $0.partitions[id]?.ends ?? (0, 0) }
    }

    /// Takes up what etcd has now.
    func updateMetadata() {
        guard metadata.withLock({ $0.update() }) else { return }
        let image = metadata.withLock { $0.image }
        state.withLock { state in
            state.emptied = state.emptied.filter { image.brokers[$0.key]?.epoch == $0.value }
            for topic in image.topics.all {
                for (index, partition) in topic.partitions.enumerated() {
                    state.change(TopicPartition(topic: topic.name, partition: Int32(index))) {
                        $0.take(partition)
                        return true
                    }
                }
            }
        }
    }

    /// The metadata cannot know of a lost disk before its broker registers again.
    func diskWasLost(of node: NodeID, _ image: ClusterImage) {
        state.withLock { state in
            state.emptied[node] = image.brokers[node]?.epoch
            for id in state.partitions.keys { state.partitions[id]?.logs[node] = nil }
        }
    }
}

private struct AuditedPartition {
    /// What each replica had when it was seen last.
    var logs: [NodeID: AuditedLog] = [:]
    /// The replicas that the metadata would let lead.
    private var candidates: [NodeID] = []
    private var leaders: [LeaderEpoch: NodeID] = [:]
    /// How far followers could read in each epoch.
    private var written: [LeaderEpoch: Int64] = [:]
    /// The highest high watermark that any replica had, and the epoch of the record before it.
    private var committed: (end: Int64, epoch: LeaderEpoch?) = (0, nil)

    var ends: (written: Int64, committed: Int64) { (written.max { $0.key < $1.key }?.value ?? 0, committed.end) }

    mutating func take(_ state: PartitionState) {
        candidates = state.inSyncReplicas + state.eligibleLeaderReplicas
        leaders[state.leaderEpoch] = leaders[state.leaderEpoch] ?? state.leader
    }

    /// - Returns: whether `checkCandidates` may find something new.
    mutating func observe(_ replica: Partition) throws -> Bool {
        let (log, epoch) = (replica.log, replica.leaderEpoch)
        if replica.isLeader {
            guard leaders[epoch] == replica.node else {
                throw ModelFailure("broker \(replica.node) leads in epoch \(epoch), for which it was not elected")
            }
            if let before = written.updateValue(log.writtenOffset, forKey: epoch), before > log.writtenOffset {
                throw ModelFailure("the leader of epoch \(epoch) has taken back records from \(log.writtenOffset) on")
            }
        }
        let wasCut = logs[replica.node, default: AuditedLog()].take(log)
        guard replica.highWatermark > committed.end else { return wasCut }
        guard logs[replica.node]?.epoch(before: committed.end) == committed.epoch else {
            throw ModelFailure("broker \(replica.node) has committed other records before \(committed.end)")
        }
        committed = (replica.highWatermark, log.leaderEpoch(at: replica.highWatermark - 1))
        return true
    }

    /// Each replica that may be elected has every committed record on its disk.
    func checkCandidates(except emptied: some Collection<NodeID>) throws {
        for node in candidates where !emptied.contains(node) {
            let log = logs[node] ?? AuditedLog()
            guard log.synced < committed.end || log.epoch(before: committed.end) != committed.epoch else { continue }
            let has = log.synced < committed.end ? "\(log.synced)" : "others"
            throw ModelFailure("\(committed.end) records are committed; broker \(node) may lead, and has synced \(has)")
        }
    }
}

private struct AuditedLog {
    private(set) var synced: Int64 = 0
    /// The leader epoch of each record that is written.
    private var epochs: [LeaderEpoch?] = []

    func epoch(before end: Int64) -> LeaderEpoch? { epochs.indices.contains(Int(end) - 1) ? epochs[Int(end) - 1] : nil }

    /// - Returns: whether the log has lost records.
    mutating func take(_ log: Log) -> Bool {
        var wasCut = log.durableOffset < synced
        synced = log.durableOffset
        while let last = epochs.last,
            epochs.count > log.writtenOffset || last != log.leaderEpoch(at: Int64(epochs.count) - 1)
        {
            epochs.removeLast()
            wasCut = true
        }
        while epochs.count < log.writtenOffset { epochs.append(log.leaderEpoch(at: Int64(epochs.count))) }
        return wasCut
    }
}
