import MartletBytes
import MartletClocks
import MartletEtcdStore
import MartletMetadata
import MartletModelSupport

/// In each life etcd loses entries, and brokers recover the log: several at a time, not always the newest one, and some are killed
/// in the middle. No broker goes back, exactly those refuse the new log that are ahead of it, and no offset, leader epoch or
/// producer id is given out twice.
package struct EtcdRecoveryRun: ModelRun {
    private let cluster: EtcdModelCluster
    private let ledger = Ledger()
    private var brokers: [RecoveringBroker] = []
    package private(set) var trace: [String] = []
    /// How often a broker has refused a recovered log.
    package private(set) var refusals = 0

    package init(seed: UInt64) throws { cluster = EtcdModelCluster(seed: seed) }

    package mutating func live() throws {
        while brokers.count < 4 { brokers.append(RecoveringBroker(cluster, ledger)) }
        try work()
        let backup = cluster.generator.chance(0.3) ? EtcdModel() : cluster.etcd
        try settle()
        try expectRefusal()
        // A broker that is paused falls behind.
        if cluster.generator.chance(0.5) { brokers[0].client.pausedUntil = cluster.clock.now + 5_000 }
        try work()
        let newest = cluster.etcd
        try lose(to: backup)
        if cluster.generator.chance(0.2) {
            trace.append("etcd gets its newest data back")
            cluster.etcd = newest
            try expectRefusal()
            restartStragglers()
        } else {
            try recover()
        }
        try settle()
    }

    private func advance(by wait: Int64) throws {
        cluster.clock.advance(by: wait)
        if let failure = ledger.failure { throw failure }
    }

    private func work() throws {
        for _ in 0..<Int.random(in: 1...40, using: &cluster.generator) {
            let broker = brokers.randomElement(using: &cluster.generator)
            if cluster.generator.chance(0.1) { broker?.writeSnapshot() } else { broker?.giveOut() }
            try advance(by: Int64.random(in: 0...30, using: &cluster.generator))
        }
    }

    /// Ends all faults for a while. Then each broker can append, and all have the same image.
    private func settle() throws {
        for broker in brokers { broker.client.isReliable = true }
        try advance(by: 20_000)
        for broker in brokers {
            let before = ledger.count
            broker.giveOut()
            try advance(by: 2_000)
            guard ledger.count > before, brokers.allSatisfy({ $0.image == broker.image }) else {
                throw ModelFailure("the brokers do not go on: \(brokers.map { ($0.image.position, $0.log.problem) })")
            }
        }
        for broker in brokers { broker.client.isReliable = false }
    }

    private func expectRefusal() throws {
        var isRefused = false
        brokers[0].recover { isRefused = $0 != nil }
        try advance(by: 15_000)
        if !isRefused { throw ModelFailure("a log was recovered that was not lost") }
    }

    /// A broker that has stopped cannot recognize its log if a snapshot has replaced the entries that it lacks.
    private mutating func restartStragglers() {
        let newest = brokers.map(\.changes).max()
        for (index, broker) in brokers.enumerated() where broker.log.problem != nil && broker.changes != newest {
            broker.client.isDead = true
            brokers[index] = RecoveringBroker(cluster, ledger, after: broker)
        }
    }

    /// Puts an older state in the place of etcd's, to which a new broker may append.
    private mutating func lose(to backup: EtcdModel) throws {
        trace.append("etcd is restored; the brokers are at \(brokers.map(\.image.position.offset))")
        cluster.etcd = backup
        let stranger = RecoveringBroker(cluster, ledger)
        for number in 0..<(cluster.generator.chance(0.5) ? 0 : Int.random(in: 1...60, using: &cluster.generator)) {
            stranger.propose(ProposedChange(number: number, count: 3, size: 1).records)
            try advance(by: 20)
        }
        stranger.client.isDead = true
        try advance(by: Int64.random(in: 0...10_000, using: &cluster.generator))
    }

    private mutating func recover() throws {
        var source: AppliedEntry?
        let epoch = brokers[0].image.position.controllerEpoch
        let victim = brokers.remove(at: Int.random(in: brokers.indices, using: &cluster.generator))
        victim.recover { _ in }
        try advance(by: Int64.random(in: 0...30, using: &cluster.generator))
        victim.client.isDead = true
        for _ in 0..<100 where brokers.allSatisfy({ $0.image.position.controllerEpoch == epoch }) {
            for broker in brokers where cluster.generator.chance(0.4) {
                let entry = broker.log.newestEntry
                broker.recover { if $0 == nil { source = entry } }
            }
            try advance(by: 500)
        }
        brokers.append(RecoveringBroker(cluster, ledger, after: victim))
        try advance(by: 30_000)
        trace.append("the log is recovered from \(source?.position.offset ?? victim.image.position.offset)")
        guard let recovered = brokers.first(where: { $0.log.problem == nil })?.changes else {
            throw ModelFailure("no broker follows the recovered log: \(brokers.map(\.log.problem))")
        }
        for broker in brokers where broker.log.problem != nil {
            guard case .aheadOfRecovery? = broker.log.problem, broker.changes > recovered else {
                throw ModelFailure("a broker that is not ahead has stopped: \(broker.log.problem as Any)")
            }
            broker.client.isDead = true
            refusals += 1
        }
        brokers.removeAll { $0.client.isDead }
    }
}

/// The numbers that were given out, in all logs.
private final class Ledger {
    private var given: Set<String> = []
    var failure: ModelFailure?
    var count: Int { given.count }

    func note(_ number: String) {
        if !given.insert(number).inserted { failure = ModelFailure("\(number) is given out twice") }
    }
}

/// A broker that gives out numbers, and counts in a setting how often that was done.
private final class RecoveringBroker {
    let client: EtcdModelClient
    let log: EtcdMetadataLog
    /// The count in the newest metadata that this broker, or its last run, has applied.
    private(set) var changes: Int
    private let follower = MetadataFollower()
    private let ledger: Ledger
    private var mayPropose = false

    var image: ClusterImage { follower.image }

    init(_ cluster: EtcdModelCluster, _ ledger: Ledger, after lastRun: RecoveringBroker? = nil) {
        var settings = EtcdModelCluster.logSettings
        settings.largestValue = 100
        settings.remembered = lastRun?.log.newestEntry
        changes = lastRun?.changes ?? 0
        self.ledger = ledger
        client = EtcdModelClient(cluster)
        log = EtcdMetadataLog(
            client, timers: client, random: SeededGenerator(seed: cluster.generator.next()), settings: settings)
        log.follow({ [unowned self] in take($0) }, caughtUp: { [unowned self] in mayPropose = true })
    }

    private func take(_ delivery: MetadataDelivery) {
        follower.receive(delivery)
        if let failure = follower.failure { ledger.failure = ModelFailure("a broker cannot follow: \(failure)") }
        let count = image.configuration(of: .allBrokers)["changes"].flatMap { Int($0) } ?? 0
        if count < changes { ledger.failure = ModelFailure("a broker goes back from change \(changes) to \(count)") }
        changes = count
    }

    func giveOut() {
        let (topic, producerID) = (UUID(high: 1, low: 1), image.nextProducerId)
        let epoch = image.topics[topic]?.partitions.first?.leaderEpoch.next
        let state = PartitionState(
            replicas: [1], directories: [.zero], inSyncReplicas: [1], leader: 1, leaderEpoch: epoch ?? 0)
        var records: [MetadataRecord] = [
            .partition(PartitionRecord(topicId: topic, partition: 0, state: state)),
            .producerIds(ProducerIdsRecord(brokerId: 1, brokerEpoch: 0, nextId: producerID + 1)),
            .configuration(ConfigurationRecord(resource: .allBrokers, key: "changes", value: "\(changes + 1)")),
        ]
        if epoch == nil { records.insert(.topic(TopicRecord(name: "t", id: topic)), at: 0) }
        propose(records) { [ledger] position in
            ledger.note("the offset \(position.offset)")
            ledger.note("the leader epoch \(state.leaderEpoch)")
            ledger.note("the producer id \(producerID)")
        }
    }

    func propose(_ records: [MetadataRecord], stored: @escaping (MetadataPosition) -> Void = { _ in }) {
        guard mayPropose else { return }
        mayPropose = false
        log.propose(records, behind: follower.newestEntry, now: WallTime(timestamp: 0)) { [self] outcome in
            mayPropose = true
            if case .stored(let position) = outcome { stored(position) }
        }
    }

    func writeSnapshot() { log.writeSnapshot(of: image, now: WallTime(timestamp: 0)) { _ in } }

    func recover(completion: @escaping (RecoveryProblem?) -> Void) {
        log.recover(from: image, clusterID: "model", isDryRun: false, completion: completion)
    }
}
