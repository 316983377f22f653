import MartletBrokerCore
import MartletBytes
import MartletCollections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletLogStorage
import MartletLogging
import MartletMetadata
import MartletRuntime
import MartletScrubbing

/// Keeps the result of each replica's last check, and runs the comparisons that follow from them, one at a time.
///
/// A broker judges only its own replica. Both sides of an exchange therefore look at the differences: the replica that is
/// wrong may have been read first, when the others had no digests yet.
final class ReplicaComparer {
    private struct Job {
        /// Whether this replica has a digest that the others have not seen.
        var isExchangeDue = false
        /// Where another replica's digest has differed.
        var suspects: [Range<Int64>] = []
    }

    private static let maximumAttempts = 5
    private static let retryPause = Interval.seconds(1)

    private let replicas: LocalReplicas
    private let remote: RemoteReplicas
    private var results: [TopicIDPartition: Result<LogDigest, ScrubFailure>] = [:]
    private var undecided: [TopicIDPartition: [Range<Int64>]] = [:]
    private var jobs: [TopicIDPartition: Job] = [:]
    /// The keys of `jobs`, the oldest first.
    private var queue: Deque<TopicIDPartition> = []
    private(set) var isComparing = false
    private(set) var failedComparisons: Int64 = 0
    /// That of the pass that began last.
    var rate = ScrubRate(bytesPerSecond: 0)

    init(replicas: LocalReplicas, remote: RemoteReplicas) {
        self.replicas = replicas
        self.remote = remote
    }

    /// The replicas that could not be checked, and those that differ from others.
    var findings: [ReplicaFinding] {
        var findings: [ReplicaFinding] = []
        for case (let key, .failure(let failure)) in results {
            findings.append(ReplicaFinding(.unchecked, in: replicas.name(of: key), detail: failure.reason))
        }
        for (key, ranges) in undecided {
            findings += ranges.map { ReplicaFinding(.different, in: replicas.name(of: key), offsets: $0) }
        }
        return findings
    }

    /// Forgets the replicas that this broker no longer has.
    func metadataChanged(_ delta: ClusterDelta) {
        guard !results.isEmpty else { return }
        let topics = delta.changedTopics.union(delta.removedTopics.keys).compactMap { delta.base.topics[$0] }
        for key in replicas.keys(in: topics) where replicas.state(of: key) == nil {
            results[key] = nil
            undecided[key] = nil
        }
    }

    func record(_ result: Result<LogDigest, ScrubFailure>, of key: TopicIDPartition) {
        results[key] = result
        switch result {
        case .success(let digest) where digest.offsets.isEmpty: undecided[key] = nil
        case .success: schedule(key) { $0.isExchangeDue = true }
        case .failure(let failure):
            replicas.log.warning(
                "a replica could not be checked",
                metadata: ["partition": "\(replicas.name(of: key))", "reason": "\(failure.reason)"])
        }
    }

    func respond(to request: CompareReplicasRequest, completion: @escaping (CompareReplicasResponse) -> Void) {
        let key = TopicIDPartition(topicID: request.topicId, partition: request.partition)
        guard request.readsDisk else { return completion(exchange(request.logDigest, of: key)) }
        guard request.startOffset >= 0, request.startOffset < request.endOffset else {
            return completion(CompareReplicasResponse(errorCode: .invalidRequest))
        }
        let epoch = request.leaderEpoch < 0 ? nil : LeaderEpoch(request.leaderEpoch)
        replicas.read(request.startOffset..<request.endOffset, of: key, committedIn: epoch) { reading in
            guard let reading else { return completion(CompareReplicasResponse(errorCode: .replicaNotAvailable)) }
            var response = CompareReplicasResponse(logDigest: reading.digest)
            response.readEndOffset = reading.endOffset
            response.hasRecords = reading.hasRecords
            completion(response)
        }
    }

    private func exchange(_ other: LogDigest?, of key: TopicIDPartition) -> CompareReplicasResponse {
        guard let other, case .success(let own)? = results[key] else { return CompareReplicasResponse() }
        let differences = own.differences(from: other)
        if !differences.isEmpty { schedule(key) { $0.suspects = ($0.suspects + differences).coalesced } }
        return CompareReplicasResponse(logDigest: own)
    }

    // MARK: Comparisons

    private func schedule(_ key: TopicIDPartition, change: (inout Job) -> Void) {
        guard replicas.view.image.formatLevel.hasScrubbers else { return }
        if jobs[key] == nil { queue.append(key) }
        change(&jobs[key, default: Job()])
        if !isComparing { compareNext() }
    }

    private func compareNext() {
        isComparing = !queue.isEmpty
        guard let key = queue.popFirst(), let job = jobs.removeValue(forKey: key) else { return }
        replicas.loop.scheduleInLaterTick { [self] in compare(key, job: job, attempt: 1) }
    }

    private func compare(_ key: TopicIDPartition, job: Job, attempt: Int) {
        guard let state = replicas.state(of: key) else { return compareNext() }
        // A replica that is catching up is compared in the next pass.
        if job.suspects.isEmpty, !replicas.isInSync(key, in: state.leaderEpoch) { return compareNext() }
        guard attempt <= Self.maximumAttempts else {
            failedComparisons += 1
            return compareNext()
        }
        let comparison = ReplicaComparison(
            of: key, in: state, rate: { [self] in rate }, replicas: replicas, remote: remote
        ) { [self] verdict in
            guard let verdict else { return compareAgain(key, job: job, attempt: attempt + 1) }
            record(verdict, of: key)
            guard !verdict.outvoted.isEmpty else { return compareNext() }
            // Only another comparison shows that the repair has brought the majority's records.
            replicas.replace(verdict.outvoted, of: key) { [self] in
                compareAgain(key, job: Job(suspects: verdict.outvoted), attempt: attempt + 1)
            }
        }
        let digest = job.isExchangeDue ? try? results[key]?.get() : nil
        comparison.start(exchanging: digest, suspects: job.suspects + undecided[key, default: []])
    }

    private func compareAgain(_ key: TopicIDPartition, job: Job, attempt: Int) {
        replicas.loop.schedule(after: Self.retryPause) { [self] in compare(key, job: job, attempt: attempt) }
    }

    private func record(_ verdict: ReplicaVerdict, of key: TopicIDPartition) {
        undecided[key] = verdict.undecided.isEmpty ? nil : Array(verdict.undecided.prefix(ReplicaFinding.maximumCount))
        guard let first = (verdict.outvoted + verdict.undecided).first else { return }
        replicas.log.error(
            "this replica has other records than another one",
            metadata: ["partition": "\(replicas.name(of: key))", "first": .init(first.lowerBound)])
    }
}
