import Bytes
import KafkaConnections
import MartletLogging
import Partitions
import Runtime

/// Logs what keeps this broker from replicating from one leader.
struct FollowerLog {
    /// How often a partition may fail in a row before that is logged. For some milliseconds after an election leader and follower
    /// may know different metadata.
    enum Tolerance: Int {
        case none = 1
        case elections = 8
    }

    private let leader: NodeID
    private var log = LimitedLogger(Logger(label: "replication"), limit: 5)
    private var isDisconnected = false

    init(leader: NodeID) { self.leader = leader }

    mutating func failed(
        _ replica: FollowedReplica, _ instruction: FetchPlan.Instruction, _ reason: String, _ tolerance: Tolerance,
        at now: MonotonicTime
    ) {
        guard case .wait(tolerance.rawValue) = instruction else { return }
        log.warning(
            "cannot replicate a partition from its leader, trying again", at: now.nanoseconds / 1_000_000,
            metadata: replica.metadata(leader, ["reason": "\(reason)"]))
    }

    /// Records that the leader does not have are dropped.
    mutating func cut(_ replica: FollowedReplica, to offset: Int64, at now: MonotonicTime) {
        let position = replica.partition.followPosition
        log.info(
            "cutting a partition back to what its leader has", at: now.nanoseconds / 1_000_000,
            metadata: replica.metadata(leader, ["from": .init(position.offset), "to": .init(offset)]))
    }

    /// The leader refuses whole requests.
    mutating func refused(_ reason: String, at now: MonotonicTime) {
        log.warning(
            "a leader does not respond to fetches, trying again", at: now.nanoseconds / 1_000_000,
            metadata: ["leader": "\(leader)", "reason": "\(reason)"])
    }

    mutating func connected(at now: MonotonicTime) {
        guard isDisconnected else { return }
        isDisconnected = false
        log.info("reached a leader again", at: now.nanoseconds / 1_000_000, metadata: ["leader": "\(leader)"])
    }

    mutating func disconnected(_ address: BrokerAddress, _ reason: String, at now: MonotonicTime) {
        guard !isDisconnected else { return }
        isDisconnected = true
        log.warning(
            "lost the connection to a leader, trying again", at: now.nanoseconds / 1_000_000,
            metadata: ["leader": "\(leader)", "address": "\(address)", "reason": "\(reason)"])
    }
}

extension FollowedReplica {
    fileprivate func metadata(_ leader: NodeID, _ rest: LogMetadata) -> LogMetadata {
        let partition: LogMetadata = [
            "topic": "\(partition.id.topic)", "partition": .init(key.partition), "leader": "\(leader)",
        ]
        return LogMetadata(partition.elements + rest.elements)
    }
}
