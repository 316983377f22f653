import MartletBytes
import MartletKafkaProtocol
import MartletPartitions
import MartletRuntime

/// A follower that was away for long may have nothing in common with its leader's log. It requests that log's start and
/// end offsets.
extension ReplicaFetcher {
    func compareOffsets(_ replica: FollowedReplica) {
        let epoch = replica.partition.followPosition.leaderEpoch
        requestOffset(.start, of: replica, in: epoch) { [weak self] start in
            self?.requestOffset(.end, of: replica, in: epoch) { [weak self] end in
                guard let self else { return }
                let instruction = plan.handleOffsets(
                    replica.key, start: start, end: end, position: replica.partition.followPosition, at: now)
                carryOut(instruction, on: replica, because: "its log has no records where this one ends")
                scheduleStep()
            }
        }
    }

    /// Requests one offset of the leader's log. After an error the partition backs off.
    ///
    /// - Parameter completion: is not called after an error, or if the partition has another leader epoch by then.
    private func requestOffset(
        _ spec: OffsetSpec, of replica: FollowedReplica, in epoch: LeaderEpoch, completion: @escaping (Int64) -> Void
    ) {
        let request = spec.request(for: replica.partition.id, in: epoch, asReplica: environment.node)
        send(request) { [weak self] response in
            guard let self, replica.fetcher === self else { return }
            guard replica.partition.followPosition.leaderEpoch == epoch else { return }
            let row = response?.topics.first?.partitions.first
            if let row, row.errorCode == .none, row.offset >= 0 {
                completion(row.offset)
                return
            }
            let reason = row.map { "\($0.errorCode)" } ?? "no response"
            let instruction = plan.failed(replica.key, at: now)
            carryOut(instruction, on: replica, because: reason)
            scheduleStep()
        }
    }
}
