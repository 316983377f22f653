import MartletBrokerCore
import MartletBugInjection
import MartletBytes
import MartletLogStorage
import MartletMetadata
import MartletScrubbing

/// Checks the replicas that this broker had when the pass began, and has each compared with the other replicas.
final class ScrubPass {
    private let replicas: LocalReplicas
    private let comparer: ReplicaComparer
    private let rate: ScrubRate
    private let origin: PassPosition
    private var waiting: ArraySlice<TopicIDPartition>
    private var running: [ReplicaScrub] = []
    private var isWhole: Bool
    /// The bytes of the checks that have ended.
    private var finishedBytes: Int64 = 0
    private var completion: ((_ isWhole: Bool) -> Void)?
    let totalReplicas: Int

    init(
        over topics: some Sequence<TopicImage>, from origin: PassPosition = .start, rate: ScrubRate,
        replicas: LocalReplicas, comparer: ReplicaComparer
    ) {
        self.replicas = replicas
        self.comparer = comparer
        self.rate = rate
        self.origin = origin
        var keys = replicas.keys(in: topics)
        if PlantedBug.followersNotScrubbed.isOn {
            keys.removeAll { replicas.state(of: $0)?.leader != replicas.view.nodeID }
        }
        totalReplicas = keys.count
        waiting = keys.drop { $0.precedes(origin.partition) }
        isWhole = origin.isWhole
    }

    var isRunning: Bool { completion != nil }
    var checkedReplicas: Int { totalReplicas - waiting.count - running.count }
    var readBytes: Int64 { running.reduce(finishedBytes) { $0 + $1.readBytes } }

    /// Where another pass could take over.
    var position: PassPosition? {
        running.first.map { PassPosition(partition: $0.key, offset: $0.offset, isWhole: isWhole) }
    }

    /// - Parameter completion: gets whether every replica could be checked.
    func start(completion: @escaping (_ isWhole: Bool) -> Void) {
        self.completion = completion
        startChecks()
    }

    func cancel() {
        completion = nil
        for scrub in running { scrub.cancel() }
    }

    private func startChecks() {
        while running.count < rate.concurrentReads, !waiting.isEmpty {
            let key = waiting.removeFirst()
            let offset = key == origin.partition ? origin.offset : 0
            let scrub = ReplicaScrub(of: key, from: offset, rate: rate, replicas: replicas)
            running.append(scrub)
            scrub.start { [self] in finish(scrub, result: $0) }
        }
        if running.isEmpty { completion.take()?(isWhole) }
    }

    private func finish(_ scrub: ReplicaScrub, result: Result<LogDigest, ScrubFailure>) {
        running.removeAll { $0 === scrub }
        finishedBytes += scrub.readBytes
        if replicas.state(of: scrub.key) != nil {
            if case .failure = result { isWhole = false }
            comparer.record(result, of: scrub.key)
        }
        startChecks()
    }
}
