import Bytes
import KafkaProtocol
import Partitions
import Runtime

/// A follower that was away for long may have nothing in common with its leader's log. It requests that log's start and
/// end offsets.
extension ReplicaFetcher {
    func compareOffsets(_ replica: FollowedReplica) {
        let epoch = replica.partition.followPosition.leaderEpoch
        find(.start, replica, epoch) { [weak self] start in
            self?.find(.end, replica, epoch) { [weak self] end in
                guard let self else { return }
                let instruction = plan.compared(
                    replica.key, start: start, end: end, replica.partition.followPosition, at: now)
                carryOut(instruction, replica, because: "its log has no records where this one ends")
                scheduleStep()
            }
        }
    }

    /// `then` is not called if there is no response, or if the partition has another leader epoch by then.
    private func find(
        _ place: OffsetSpec, _ replica: FollowedReplica, _ epoch: LeaderEpoch, then: @escaping (Int64) -> Void
    ) {
        send(place.request(for: replica.partition.id, in: epoch, asReplica: environment.node)) { [weak self] response in
            guard let self, replica.fetcher === self, replica.partition.followPosition.leaderEpoch == epoch else {
                return
            }
            let row = response?.topics.first?.partitions.first
            if let row, row.errorCode == .none, row.offset >= 0 { return then(row.offset) }
            let error = row.map { "\($0.errorCode)" } ?? "no response"
            carryOut(plan.failed(replica.key, at: now), replica, because: error)
            scheduleStep()
        }
    }
}
