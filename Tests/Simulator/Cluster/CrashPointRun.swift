import MartletBytes
import MartletEtcdModels
import MartletMetadata
import MartletModelSupport
import MartletRuntime
import MartletTransactionCoordinator

/// One transaction in each life, with a crash at another point of it: when each of its appends is written, and when it
/// is committed. Any 40 seeds in a row have each victim with each version, outcome and kind of crash.
package struct CrashPointRun: TimedModelRun {
    private enum Victim: CaseIterable {
        case onlyBroker, coordinator, partitionLeader, groupCoordinator, allBrokers
    }

    private static let state = TopicPartition(topic: "__transaction_state", partition: 0)
    private static let offsets = TopicPartition(topic: "__consumer_offsets", partition: 0)
    private static let data = [0, 1].map { TopicPartition(topic: "topic0", partition: $0) }
    /// The coordinator stores the epoch, three partitions, the outcome and the completion; each partition a record and a
    /// marker.
    private static let appends: [(log: TopicPartition, count: Int64)] =
        [(state, 6)] + (data + [offsets]).map { ($0, 2) }
    private static let points = appends.flatMap { log, count in
        (1...count).flatMap { append in [false, true].map { (log: log, append: append, isCommitted: $0) } }
    }

    package static let lives = points.count

    private let victim: Victim
    private let identity: TransactionalIdentity
    private let isCommit: Bool
    private let losesPower: Bool
    private let workload: TransactionWorkload
    private var cluster: ClusterModelRun
    private var life = 0

    package var trace: [String] { cluster.trace }
    package var duration: Interval { cluster.duration }

    package init(seed: UInt64) throws {
        victim = Victim.allCases[Int(seed % UInt64(Victim.allCases.count))]
        identity = TransactionalIdentity(id: "single", version: seed & 1 == 0 ? .one : .two, timeoutMs: 120_000)
        (isCommit, losesPower) = (seed & 2 == 0, seed & 4 == 0)
        cluster = try ClusterModelRun(
            seed: seed, size: victim == .onlyBroker ? 1 : 3, [("transaction.state.log.num.partitions", "1")])
        workload = try cluster.makeWorkload()
    }

    package mutating func live() throws {
        if life == 0 { try start() }
        let point = CrashPointRun.points[life]
        life += 1
        let name = "append \(point.append) to \(point.log) is \(point.isCommitted ? "committed" : "written")"
        let target = cluster.audit.ends(of: point.log).written + point.append
        let isReached = { [audit = cluster.audit] in
            let ends = audit.ends(of: point.log)
            return (point.isCommitted ? ends.committed : ends.written) >= target
        }
        try beginTransaction()
        try cluster.step(until: cluster.simulation.now + ClusterModelRun.patience, or: isReached)
        guard isReached() else { throw ModelFailure("coverage: it does not happen that \(name)") }
        cluster.note("\(victim) ends when \(name)")
        for member in victims { if losesPower { member.losePower(using: &cluster.generator) } else { member.kill() } }
        // Either the victim is back soon, or others have the time to take over.
        if cluster.generator.chance(0.5) { try cluster.passSome() } else { try cluster.pass(.seconds(15)) }
        try settle()
    }

    /// Checks with an undisturbed transaction that no append is missing from the points.
    private mutating func start() throws {
        for member in cluster.members { try member.start() }
        let (replicas, seed) = (Int16(cluster.members.count), cluster.generator.next())
        try cluster.start(TopicCreator(count: 1, replicas: replicas, partitions: CrashPointRun.data.count, seed: seed))
        try cluster.start(ConsumerMachine(readsFollowers: true, readsCommitted: true, seed: cluster.generator.next()))
        try cluster.heal()
        try beginTransaction()
        try settle()
        for (log, count) in CrashPointRun.appends where cluster.audit.ends(of: log).written != count {
            throw ModelFailure("coverage: \(log) has \(cluster.audit.ends(of: log).written) appends, not \(count)")
        }
    }

    private func beginTransaction() throws {
        try workload.startProducer(identity, .single(isCommit: isCommit))
        try workload.startInspectors()
    }

    private func settle() throws {
        try cluster.heal()
        try cluster.settle(workload)
        workload.killClients()
    }

    private var victims: [ClusterMember] {
        switch victim {
        case .onlyBroker, .allBrokers: cluster.members
        case .coordinator: leader(of: CrashPointRun.state)
        case .partitionLeader: leader(of: CrashPointRun.data[0])
        case .groupCoordinator: leader(of: CrashPointRun.offsets)
        }
    }

    private func leader(of log: TopicPartition) -> [ClusterMember] {
        let topic = cluster.metadata.image.topics.all.first { $0.name == log.topic }
        return cluster.members.filter { $0.node == topic?.partitions[Int(log.partition)].leader }
    }
}
