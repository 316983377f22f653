import MartletBrokerCore
import MartletBytes
import MartletKafkaMessages
import MartletLogStorage
import MartletMetadata
import MartletRuntime
import MartletScrubbing

/// Compares one replica with the other in-sync replicas, within one leader epoch.
///
/// The digests of passes only say where to look, because a log may have been truncated or repaired since. Where they
/// differ, all replicas read their committed records again, slice by slice, and only these reads are judged.
final class ReplicaComparison {
    private let key: TopicIDPartition
    private let state: PartitionState
    private let rate: () -> ScrubRate
    private let replicas: LocalReplicas
    private let remote: RemoteReplicas
    private let completion: (ReplicaVerdict?) -> Void
    private var verdict = ReplicaVerdict()

    /// - Parameter completion: gets nil if a replica could not be asked or read, or if the leader has changed.
    init(
        of key: TopicIDPartition, in state: PartitionState, rate: @escaping () -> ScrubRate, replicas: LocalReplicas,
        remote: RemoteReplicas, completion: @escaping (ReplicaVerdict?) -> Void
    ) {
        self.key = key
        self.state = state
        self.rate = rate
        self.replicas = replicas
        self.remote = remote
        self.completion = completion
    }

    private var others: [NodeID] { state.inSyncReplicas.filter { $0 != replicas.view.nodeID } }

    /// Exchanges digests with the other replicas, and examines the differences together with `suspects`.
    ///
    /// - Parameter digest: nil to examine only `suspects`.
    func start(exchanging digest: LogDigest?, suspects: [Range<Int64>]) {
        guard let digest else { return examine(suspects) }
        remote.send(CompareReplicasRequest(exchanging: digest, of: key), to: others) { [self] responses in
            guard let responses else { return completion(nil) }
            examine(suspects + responses.compactMap(\.logDigest).flatMap(digest.differences(from:)))
        }
    }

    private func examine(_ ranges: [Range<Int64>]) {
        guard !ranges.isEmpty else { return completion(verdict) }
        replicas.describe(key) { [self] result in
            guard case .success(let facts) = result else { return completion(nil) }
            // A quarter leaves room for replicas whose batches are larger there.
            let sliceBytes = rate().sliceBytes / 4
            compareNextSlice(of: SlicePlan(segments: facts.segments, within: ranges.coalesced, sliceBytes: sliceBytes))
        }
    }

    private func compareNextSlice(of plan: SlicePlan) {
        guard replicas.isInSync(key, in: state.leaderEpoch) else { return completion(nil) }
        var plan = plan
        guard let slice = plan.begin() else { return completion(verdict) }
        replicas.read(slice.offsets, of: key, committedIn: state.leaderEpoch) { [self] own in
            guard let own else { return completion(nil) }
            let request = CompareReplicasRequest(reading: slice.offsets, of: key, committedIn: state.leaderEpoch)
            remote.send(request, to: others) { [self] responses in
                guard let responses else { return completion(nil) }
                verdict.add(
                    own: own.digest, others: responses.compactMap(\.logDigest), replicaCount: state.replicas.count)
                plan.finish(slice, at: own.endOffset)
                replicas.loop.schedule(after: rate().pause(afterReading: own.bytes, in: .zero)) { [self] in
                    compareNextSlice(of: plan)
                }
            }
        }
    }
}
