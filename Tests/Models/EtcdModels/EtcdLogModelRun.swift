import MartletBytes
import MartletEtcdStore
import MartletMetadata
import MartletModelSupport

/// Several brokers with the same metadata log in an etcd that loses requests and responses, falls silent, fills up and is
/// restored. All brokers see the same entries in the same order, what was said to be stored is there, and nothing is
/// stored twice.
package struct EtcdLogModelRun: ModelRun {
    private let cluster: EtcdModelCluster
    private var truth: EtcdLogTruth
    private var brokers: [ModelBroker] = []
    private var nextValue = 0
    private let notes = ModelTrace()
    package var trace: [String] { notes.lines }
    /// How many proposals were stored, and how often a broker has noticed that etcd was restored.
    package var stored: Int { notes.stored }
    package private(set) var restorations = 0

    package init(seed: UInt64) throws {
        cluster = EtcdModelCluster(seed: seed)
        truth = EtcdLogTruth(cluster)
    }

    package mutating func live() throws {
        brokers = (1...3).map { start("broker \($0)") }
        var backup: (etcd: EtcdModel, end: Int64)?
        while !cluster.generator.chance(0.003) {
            if backup == nil, cluster.generator.chance(0.01) {
                backup = (cluster.etcd, truth.image.position.offset + 1)
            }
            try step()
        }
        try heal()
        if let backup, backup.end <= truth.image.position.offset, cluster.generator.chance(0.3) {
            try restore(backup.etcd, end: backup.end)
        }
        for broker in brokers { broker.kill() }
    }

    // MARK: Steps

    private func start(_ name: String, remembering entry: AppliedEntry? = nil) -> ModelBroker {
        var settings = EtcdModelCluster.logSettings
        settings.remembered = entry
        return ModelBroker(name, cluster, truth, settings, notes)
    }

    private mutating func step() throws {
        let index = Int.random(in: brokers.indices, using: &cluster.generator)
        let broker = brokers[index]
        let now = cluster.clock.now
        switch Int.random(in: 0..<1_000, using: &cluster.generator) {
        case 0..<300: propose(broker)
        case 300..<303:
            notes.add("\(now): \(broker.name) is paused")
            broker.client.pausedUntil = now + Int64.random(in: 100...15_000, using: &cluster.generator)
        case 303..<305:
            notes.add("\(now): etcd is away")
            cluster.awayUntil = now + Int64.random(in: 100...15_000, using: &cluster.generator)
        case 305..<308:
            cluster.etcd.isFull.toggle()
            notes.add("\(now): etcd is full: \(cluster.etcd.isFull)")
        case 308..<312:
            notes.add("\(now): \(broker.name) starts again")
            broker.kill()
            brokers[index] = start(broker.name, remembering: broker.log.newestEntry)
        case 312..<395: broker.writeSnapshot()
        case 395..<400: broker.eraseHistory()
        default: break
        }
        try advance(by: Int64.random(in: 0...(cluster.generator.chance(0.02) ? 2_000 : 8), using: &cluster.generator))
    }

    private mutating func propose(_ broker: ModelBroker, isSmall: Bool = false, mayBeEmpty: Bool = true) {
        guard !broker.isProposing else { return }
        nextValue += 1
        let isEmpty = !isSmall && cluster.generator.chance(0.1) && mayBeEmpty
        let size = !isSmall && cluster.generator.chance(0.05) ? 900 : 3
        let count = Int.random(in: 1...3, using: &cluster.generator)
        broker.propose(ProposedChange(number: nextValue, count: isEmpty ? 0 : count, size: size))
    }

    private func advance(by wait: Int64) throws {
        cluster.clock.advance(by: wait)
        if let failure = truth.failure { throw failure }
    }

    /// Ends all disturbances. Then each proposal gets a response, and each broker the whole log. The watches work again as
    /// soon as an entry has shown which of them are silent.
    private mutating func heal() throws {
        (cluster.awayUntil, cluster.etcd.isFull) = (0, false)
        for broker in brokers { (broker.client.pausedUntil, broker.client.isReliable) = (0, true) }
        try advance(by: 60_000)
        for broker in brokers { try broker.checkIsCurrent(truth.image) }
        propose(brokers[0], mayBeEmpty: false)
        try advance(by: 2_000)
        propose(brokers[0], isSmall: true)
        try advance(by: 200)
        for broker in brokers { try broker.checkIsCurrent(truth.image) }
        for broker in brokers { broker.client.isReliable = false }
    }

    /// Puts an older state in the place of etcd's. All brokers know later entries, and have to stop. New ones go on.
    private mutating func restore(_ backup: EtcdModel, end: Int64) throws {
        // Snapshots of the lost log are on their way.
        for broker in brokers { broker.writeSnapshot() }
        try advance(by: Int64.random(in: 0...50, using: &cluster.generator))
        notes.add("\(cluster.clock.now): etcd is restored to \(end)")
        cluster.etcd = backup
        cluster.etcd.isFull = false
        truth = EtcdLogTruth(cluster, restored: truth, to: end)
        var stopping = brokers
        stopping.append(start("a returning broker", remembering: brokers[0].log.newestEntry))
        let fresh = start("a new broker")
        for _ in 0..<1_000 {
            propose(cluster.generator.chance(0.5) ? fresh : brokers[0])
            try advance(by: 20)
        }
        try advance(by: 60_000)
        for broker in stopping {
            guard case .otherHistory? = broker.log.problem else {
                throw ModelFailure("\(broker.name) has not noticed that etcd was restored")
            }
            restorations += 1
        }
        try fresh.checkIsCurrent(truth.image)
        brokers = stopping + [fresh]
    }
}
