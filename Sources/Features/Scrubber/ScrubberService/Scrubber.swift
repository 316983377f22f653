import MartletBrokerCore
import MartletBytes
import MartletConfiguration
import MartletController
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletPartitions
import MartletRuntime
import MartletScrubbing

/// The scrubber of one broker. It runs the verifications that clients request, and reports what all its parts have found.
final class Scrubber {
    private struct Verification {
        let pass: ScrubPass
        var lastRequestTime: MonotonicTime
    }

    /// A verification is dropped if its client has not asked for this long.
    private static let verificationTimeout = Interval.seconds(30)
    private static let maximumRunningVerifications = 4
    private static let maximumVerifications = 1_000

    let background: BackgroundPasses
    let comparer: ReplicaComparer
    private let replicas: LocalReplicas
    private let remote: RemoteReplicas
    private let reassignments: ReassignmentVerifier
    private let cutFiles: CutFileSearch
    private var verifications: [UUID: Verification] = [:]
    private var isStopped = false

    init(shard: ShardContext, pool: BlockingPool) {
        replicas = LocalReplicas(shard: shard, pool: pool)
        remote = RemoteReplicas(shard: shard)
        comparer = ReplicaComparer(replicas: replicas, remote: remote)
        background = BackgroundPasses(replicas: replicas, comparer: comparer)
        reassignments = ReassignmentVerifier(
            replicas: replicas, remote: remote, comparer: comparer, controllerChannel: shard.controllerChannel)
        cutFiles = CutFileSearch(replicas: replicas)
    }

    func metadataChanged(_ delta: ClusterDelta) {
        guard !isStopped else { return }
        background.settings = replicas.view.configuration.current.scrubber
        comparer.metadataChanged(delta)
        reassignments.metadataChanged(delta)
        remote.connections.update(delta.image)
    }

    func stop() {
        isStopped = true
        background.stop()
        reassignments.stop()
        for verification in verifications.values { verification.pass.cancel() }
        remote.connections.end()
    }

    // MARK: Reports

    func describe(completion: @escaping (ManageScrubberResponse) -> Void) {
        cutFiles.refresh { [self] in
            report { [self] in completion($0.response(progressOf: background.pass)) }
        }
    }

    func measure(completion: @escaping (ScrubberReport) -> Void) {
        cutFiles.refreshIfOld()
        report(completion: completion)
    }

    /// - Parameter topics: the findings of others are left out, unless it is empty.
    private func report(topics: Set<String> = [], completion: @escaping (ScrubberReport) -> Void) {
        let isWanted = { @Sendable (topic: String) in topics.isEmpty || topics.contains(topic) }
        replicas.host.peers.callAll {
            ScrubberReport.Shard($0, isWanted: isWanted)
        } completion: { [self] shards in
            completion(
                ScrubberReport(
                    isEnabled: background.settings.isEnabled, checkpoint: background.checkpoint,
                    readBytes: replicas.readBytes, badFiles: replicas.badFiles,
                    failedComparisons: comparer.failedComparisons,
                    findings: (comparer.findings + cutFiles.findings).filter { isWanted($0.topic) }, shards: shards,
                    now: replicas.loop.wallTime))
        }
    }

    // MARK: Verifications

    private var runningVerifications: Int { verifications.values.count(where: \.pass.isRunning) }

    /// Reports on the verification with the request's id, which begins now if this run of the broker does not know it.
    func verify(_ request: ManageScrubberRequest, completion: @escaping (ManageScrubberResponse) -> Void) {
        guard !isStopped else {
            return completion(ManageScrubberResponse(ControllerError(.brokerNotAvailable, "The broker is stopping.")))
        }
        let id = request.verificationId
        if verifications[id] == nil { beginVerification(request) }
        guard let pass = verifications[id]?.pass else {
            let refusal = ControllerError(.throttlingQuotaExceeded, "Too many verifications are running.")
            return completion(ManageScrubberResponse(refusal))
        }
        verifications[id]?.lastRequestTime = replicas.loop.now
        // This is read before the shards are asked. A pass that ends in between may find damage that their replies lack.
        let isReading = pass.isRunning || comparer.isComparing
        report(topics: Set(request.topics)) { report in
            var response = report.response(progressOf: pass)
            response.isRunning = isReading || report.shards.contains(where: \.isRepairing)
            completion(response)
        }
    }

    private func beginVerification(_ request: ManageScrubberRequest) {
        guard runningVerifications < Self.maximumRunningVerifications, verifications.count < Self.maximumVerifications
        else { return }
        let names = Set(request.topics)
        let topics = replicas.view.image.topics.all.filter { names.isEmpty || names.contains($0.name) }
        let rate = ScrubRate(bytesPerSecond: request.bytesPerSecond)
        let pass = ScrubPass(over: topics, rate: rate, replicas: replicas, comparer: comparer)
        verifications[request.verificationId] = Verification(pass: pass, lastRequestTime: replicas.loop.now)
        dropWhenAbandoned(request.verificationId)
        background.isSuspended = true
        comparer.rate = rate
        pass.start { [self] isWhole in
            if names.isEmpty { background.endPass(isWhole: isWhole) }
            background.isSuspended = runningVerifications > 0
        }
    }

    private func dropWhenAbandoned(_ id: UUID) {
        guard let verification = verifications[id] else { return }
        let remaining = Self.verificationTimeout - (replicas.loop.now - verification.lastRequestTime)
        guard remaining <= .zero else {
            replicas.loop.schedule(after: remaining) { [weak self] in self?.dropWhenAbandoned(id) }
            return
        }
        verification.pass.cancel()
        verifications[id] = nil
        background.isSuspended = runningVerifications > 0
    }
}
