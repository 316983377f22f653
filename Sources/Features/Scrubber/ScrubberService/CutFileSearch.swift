import MartletBrokerCore
import MartletBytes
import MartletKafkaMessages
import MartletLogStorage
import MartletPartitions
import MartletRuntime
import MartletScrubbing

/// Lists the `.cut` files of this broker when somebody asks. An operator may delete one at any time, so no log knows them.
final class CutFileSearch {
    /// How long a request waits for a slow disk, before it gets the result of the search before.
    private static let timeout = Interval.seconds(2)
    private static let metricsInterval = Interval.seconds(60)

    private let replicas: LocalReplicas
    private var isSearching = false
    private var startTime = MonotonicTime.distantPast
    private var waiting: [() -> Void] = []
    private(set) var findings: [ReplicaFinding] = []

    init(replicas: LocalReplicas) { self.replicas = replicas }

    func refresh(completion: @escaping () -> Void) {
        waiting.append(completion)
        replicas.loop.schedule(after: Self.timeout) { [weak self] in
            guard let self, replicas.loop.now >= startTime + Self.timeout else { return }
            notify()
        }
        search()
    }

    func refreshIfOld() { if replicas.loop.now >= startTime + Self.metricsInterval { search() } }

    private func search() {
        guard !isSearching else { return }
        isSearching = true
        startTime = replicas.loop.now
        let list = { @Sendable [directories = replicas.view.context.directories] in
            directories.flatMap { $0.directory.cutFiles() }
        }
        replicas.loop.run(on: replicas.pool, job: list) { [self] files in
            isSearching = false
            findings = files.map { ReplicaFinding(.cutFile, in: $0.partition, detail: $0.path) }
            notify()
        }
    }

    private func notify() {
        let completions = exchange(&waiting, with: [])
        for completion in completions { completion() }
    }
}
