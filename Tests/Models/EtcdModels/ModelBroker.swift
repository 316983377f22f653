import MartletBytes
import MartletClocks
import MartletEtcdStore
import MartletMetadata
import MartletModelSupport

/// A broker as far as the metadata log sees it: it follows, and makes one proposal at a time.
final class ModelBroker {
    let name: String
    let client: EtcdModelClient
    let log: EtcdMetadataLog
    let follower = MetadataFollower()
    private let cluster: EtcdModelCluster
    private let truth: EtcdLogTruth
    private let notes: ModelTrace
    private var isCaughtUp = false
    private(set) var isProposing = false
    private(set) var stored = 0

    init(
        _ name: String, _ cluster: EtcdModelCluster, _ truth: EtcdLogTruth, _ settings: EtcdMetadataLog.Settings,
        _ notes: ModelTrace
    ) {
        self.name = name
        self.cluster = cluster
        self.truth = truth
        self.notes = notes
        client = EtcdModelClient(cluster)
        log = EtcdMetadataLog(
            client, timers: client, random: SeededGenerator(seed: cluster.generator.next()), settings: settings)
        log.follow({ [unowned self] in take($0) }, caughtUp: { [unowned self] in isCaughtUp = true })
    }

    func kill() { client.isDead = true }

    private func take(_ delivery: MetadataDelivery) {
        follower.receive(delivery)
        truth.check(follower, name)
    }

    func propose(_ change: ProposedChange) {
        guard isCaughtUp, !isProposing else { return }
        isProposing = true
        let value = ProposedChange.value(of: change.records)
        log.propose(change.records, behind: follower.newestEntry, now: WallTime(timestamp: cluster.clock.now)) {
            [self] outcome in
            isProposing = false
            if case .stored = outcome {
                stored += 1
                notes.stored += 1
            }
            let text = value.map { String($0.prefix(12)) } ?? "nothing"
            notes.add("\(cluster.clock.now): \(name) proposed \(text): \(outcome)")
            truth.check(outcome, of: value, follower, name)
        }
    }

    func writeSnapshot() {
        guard follower.newestEntry != .none else { return }
        log.writeSnapshot(of: follower.image, now: WallTime(timestamp: cluster.clock.now)) { [self] problem in
            notes.add("\(cluster.clock.now): \(name) wrote a snapshot: \(problem ?? "done")")
        }
    }

    func eraseHistory() {
        guard follower.newestEntry != .none else { return }
        let end = follower.image.position.offset + 1
        log.eraseHistory(before: end, keeping: follower.image, now: WallTime(timestamp: cluster.clock.now)) {
            [self] problem in
            notes.add("\(cluster.clock.now): \(name) erased all before \(end): \(problem ?? "done")")
            guard problem == nil else { return }
            let prefix = EtcdModelCluster.logSettings.prefix + "log/"
            let reading = EtcdTransaction([.read(.under(prefix), limit: 1, namesOnly: true)])
            let oldest = try? cluster.etcd.run(reading, now: cluster.clock.now).get().reads.first?.first?.key
            if let left = oldest.flatMap({ Int64($0.dropFirst(prefix.count)) }), left < end {
                truth.fail("\(name) has erased all before \(end), but not \(left)")
            }
        }
    }

    /// Checks that everything is delivered and has a response.
    func checkIsCurrent(_ image: ClusterImage) throws {
        if let problem = log.problem { throw ModelFailure("\(name) has stopped: \(problem)") }
        if isProposing { throw ModelFailure("\(name) waits for the outcome of a proposal") }
        guard isCaughtUp, follower.image == image else {
            throw ModelFailure("\(name) is at \(follower.image.position), the log at \(image.position)")
        }
    }
}
