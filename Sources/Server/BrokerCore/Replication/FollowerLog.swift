import MartletBytes
import MartletKafkaConnections
import MartletLogging
import MartletPartitions
import MartletRuntime

/// Logs what keeps this broker from replicating from one leader.
struct FollowerLog {
    /// How often a partition may fail in a row before that is logged. For some milliseconds after an election leader
    /// and follower may know different metadata.
    enum Tolerance: Int {
        case none = 1
        case elections = 8
    }

    private let leader: NodeID
    private var log = LimitedLogger(Logger(label: "replication"), limit: 5)
    private var isDisconnected = false

    init(leader: NodeID) { self.leader = leader }

    /// Logs a partition's failure, once in a series of failures: when their number reaches the tolerance.
    mutating func failed(
        _ replica: FollowedReplica, instruction: FetchPlan.Instruction, reason: String, tolerance: Tolerance,
        at now: MonotonicTime
    ) {
        guard case .wait(let failures) = instruction, failures == tolerance.rawValue else { return }
        log.warning(
            "cannot replicate a partition from its leader, trying again", at: now,
            metadata: replica.metadata(leader: leader, adding: ["reason": "\(reason)"]))
    }

    /// Logs that records which the leader does not have are removed.
    mutating func truncating(_ replica: FollowedReplica, to offset: Int64, at now: MonotonicTime) {
        let position = replica.partition.followPosition
        log.info(
            "cutting a partition back to what its leader has", at: now,
            metadata: replica.metadata(leader: leader, adding: ["from": .init(position.offset), "to": .init(offset)]))
    }

    /// Logs that the leader has refused a whole request.
    mutating func refused(_ reason: String, at now: MonotonicTime) {
        log.warning(
            "fetches from a leader fail, trying again", at: now,
            metadata: ["leader": "\(leader)", "reason": "\(reason)"])
    }

    mutating func connected(at now: MonotonicTime) {
        guard isDisconnected else { return }
        isDisconnected = false
        log.info("reached a leader again", at: now, metadata: ["leader": "\(leader)"])
    }

    mutating func disconnected(from address: BrokerAddress, reason: String, at now: MonotonicTime) {
        guard !isDisconnected else { return }
        isDisconnected = true
        log.warning(
            "lost the connection to a leader, trying again", at: now,
            metadata: ["leader": "\(leader)", "address": "\(address)", "reason": "\(reason)"])
    }
}

extension FollowedReplica {
    fileprivate func metadata(leader: NodeID, adding rest: LogMetadata) -> LogMetadata {
        let partition: LogMetadata = [
            "topic": "\(partition.id.topic)", "partition": .init(key.partition), "leader": "\(leader)",
        ]
        return LogMetadata(partition.elements + rest.elements)
    }
}
