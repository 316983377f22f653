import MartletAdminCore
import MartletBucketModels
import MartletBugInjection
import MartletBytes
import MartletEtcdModels
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletModelSupport
import MartletObjectStorage
import MartletRuntime

/// One cluster with a backup and busy writers, while its brokers, its etcd and its bucket fail.
///
/// Each life restores an earlier point while the writers go on, and the newest one when they have stopped. The last life
/// of a cluster loses all replicas of a partition that are in sync, whose next leader then recovers from the bucket.
///
/// In the model `tiering`, the topic with retention is tiered, and in half of the seeds a share group reads it.
package final class BackupModelRun: TimedModelRun {
    package static let lives = 3

    enum Operation: CaseIterable {
        case kill, losePower, pause, etcdAway, slowDisk, disturbBucket, move, deleteRecords, limitRetention
        /// The bucket is away for so long that compaction stops waiting for it.
        case longOutage
        /// For some rounds, the other brokers reach one broker late.
        case delayCuts
        case stallUpload
        /// The topics are restored into the running site, under faults.
        case restoreTopics
        /// The site is restored right after a long outage, before a full copy can replace what was uploaded first.
        case restoreAfterOutage

        /// Those from which a seed chooses its mixture. Only a focus uses the others.
        static let general = allCases.filter {
            ![.delayCuts, .stallUpload, .restoreTopics, .restoreAfterOutage].contains($0)
        }
    }

    private enum TieringOperation: CaseIterable {
        case read, disableBriefly
        /// The tiered partition gets a replica that it did not have.
        case replaceReplica
    }

    private let driver: SimulationDriver
    private let backup: BackupWorkload
    private let site: Site
    private let history = Shared(RecordHistory())
    private var tiering: TieringWorkload?
    private let hasQueue: Bool
    private var queue: QueueWorkload?
    private let smallThresholds: Set<Threshold>
    private let operations: [Operation]
    private var writers: [SiteClient] = []
    private var generator: SeededGenerator
    private var life = 0

    package var trace: [String] { driver.trace }
    package var duration: Interval { driver.simulation.duration }
    package var restoreCount: Int { backup.restoreCount }

    package convenience init(seed: UInt64) throws { try self.init(seed: seed, isTiered: false) }

    package convenience init(seed: UInt64, isTiered: Bool) throws {
        let tiered: Set<Workload> = seed.isMultiple(of: 2) ? [.tiering] : [.tiering, .queue]
        try self.init(seed: seed, focus: Focus(workloads: isTiered ? tiered : []))
    }

    init(seed: UInt64, focus: Focus<Operation>) throws {
        var generator = SeededGenerator(seed: seed)
        smallThresholds = Threshold.small(withSeed: seed).union(focus.smallThresholds)
        driver = SimulationDriver(seed: generator.next())
        backup = BackupWorkload(fixedSettings: focus.settings, driver, seed: generator.next())
        hasQueue = focus.workloads.contains(.queue)
        let settings = backup.settings.merging(hasQueue ? QueueWorkload.shortLocks : [:]) { $1 }
        let size = focus.clusterSizes?.first ?? (generator.chance(0.25) ? 1 : 3)
        site = try Site("east", firstID: 1, size: size, settings, driver, seed: generator.next(), bucket: backup.bucket)
        let mixture = Operation.general.filter { _ in generator.chance(0.6) } + [.slowDisk]
        operations = focus.operations ?? mixture
        self.generator = generator
        if focus.workloads.contains(.tiering) {
            tiering = TieringWorkload(in: site, history: history, driver, seed: ~seed)
        }
        driver.checkLasting = { [site, history] in
            for member in site.members { try member.check() }
            if let failure = history.change({ $0.failure }) { throw failure }
        }
    }

    deinit {
        driver.checkLasting = {}
        for writer in writers { writer.kill() }
        site.end()
    }

    package func live() throws {
        life += 1
        driver.note(
            "life \(life) begins; \(backup.settings.sorted(by: <)); small: \(smallThresholds.map { "\($0)" }.sorted())")
        try Threshold.withSmall(smallThresholds) {
            do {
                if life == 1 { try begin() }
                if life == Self.lives, site.isCluster { try loseReplicas() } else { try work() }
            } catch let obstacle as NotYet {
                throw ModelFailure("a request fails without any fault: \(obstacle.reason)")
            }
        }
    }

    private func begin() throws {
        try site.createTopics()
        // Otherwise the topic has records in the backup when it becomes tiered.
        if let tiering, generator.chance(0.7) { try tiering.enable() }
        if hasQueue { queue = try QueueWorkload(in: site, firstMachine: 220, driver, using: &generator) }
        writers = try site.startWriters(noting: history, using: &generator)
    }

    private func work() throws {
        history.change { $0.isPaused = false }
        for _ in 0..<Int.random(in: 1...6, using: &generator) {
            try perform(operations[Int.random(in: operations.indices, using: &generator)])
            try passSome()
            try disturbTiering()
            if generator.chance(0.3) { try repair() }
        }
        try repair()
        if let tiering { try driver.eventually("tiering") { try tiering.enable() } }
        try passSome()
        try backup.checkCuts(of: site)
        if generator.chance(0.5) { try backup.stallAnUpload(of: site) }
        try backup.checkEarlierPoint(of: site, history: history)
        try site.settle(history)
        try tiering?.compare()
        if let queue { try driver.eventually("queue") { try queue.compare(with: history) } }
        try backup.checkNewestPoint(of: site, history: history)
    }

    private func disturbTiering() throws {
        guard let tiering, let operation = TieringOperation.allCases.randomElement(using: &generator) else { return }
        do {
            switch operation {
            case .read: try tiering.readDuringFaults()
            case .disableBriefly: if generator.chance(0.2) { try tiering.disableBriefly() }
            case .replaceReplica:
                let replicas = Array(site.brokers.shuffled(using: &generator).prefix(2))
                driver.note("the tiered partition moves to \(replicas)")
                try site.client.move(TopicPartition(topic: site.topics.retained, partition: 0), to: replicas)
            }
        } catch let obstacle as NotYet {
            driver.note("\(operation) fails: \(obstacle.reason)")
        }
    }

    private func passSome() throws { try driver.pass(.milliseconds(1 << Int64.random(in: 6...12, using: &generator))) }

    private func repair() throws {
        driver.note("all faults end")
        backup.repair()
        try site.repair()
    }

    private func perform(_ operation: Operation) throws {
        let member = site.members[Int.random(in: site.members.indices, using: &generator)]
        driver.note("\(operation): broker \(member.id)")
        do {
            switch operation {
            case .kill: member.kill()
            case .losePower: member.losePower(using: &generator)
            case .pause: member.isPaused = true
            case .etcdAway: site.etcd.setAway(true)
            case .slowDisk where member.hasStarted:
                member.diskTrouble = .slow(.milliseconds(Int64.random(in: 6...60, using: &generator)))
            case .slowDisk: break
            case .disturbBucket: backup.disturbBucket()
            case .longOutage:
                backup.disturbBucket()
                try driver.pass(.seconds(10))
            case .delayCuts: try delayCuts(at: member)
            case .stallUpload: try backup.stallAnUpload(of: site)
            case .restoreTopics: try restoreTopics()
            case .restoreAfterOutage:
                try perform(.longOutage)
                try repair()
                try backup.checkRestoreDuringWrites(of: site, history: history)
            case .move:
                let partition = site.partitions[Int.random(in: site.partitions.indices, using: &generator)]
                let count = Int.random(in: 1...3, using: &generator)
                try site.client.move(partition, to: Array(site.brokers.shuffled(using: &generator).prefix(count)))
            case .deleteRecords: try site.deleteSomeRecords(noting: history, using: &generator)
            case .limitRetention: try site.limitRetention(noting: history, using: &generator)
            }
        } catch let obstacle as NotYet {
            driver.note("\(operation) fails: \(obstacle.reason)")
        }
    }

    private func restoreTopics() throws {
        let restores = TopicRestoreWorkload(site: site, driver: driver)
        let (store, copies) = try backup.retryRestore("beginning to restore topics") {
            try restores.deleteCopies()
            try passSome()
            let (store, point) = try backup.checkpoint(site)
            try passSome()
            do {
                let copies = try slowingWritersOfLongLogs { try restores.begin(from: point) }
                return (store, copies)
            } catch let obstacle as NotYet where obstacle.reason.contains("is damaged") {
                throw ModelFailure("bucket: \(obstacle.reason)")
            }
        }
        let faults: [Operation] = [.kill, .losePower, .pause, .etcdAway, .longOutage]
        for fault in faults.shuffled(using: &generator).prefix(2) {
            try perform(fault)
            try passSome()
            try repair()
        }
        try slowingWritersOfLongLogs {
            try restores.awaitEnd(of: copies)
            try restores.check(against: history, using: &generator)
            try backup.verify(store, from: site)
        }
        try restores.deleteCopies()
        // The cuts of the newest points are checked, and no high watermark explains the ends of the copies.
        for _ in 0..<BackupWorkload.checkedCutCount { try backup.checkpoint(site) }
    }

    /// A restore and its checks last in proportion to the logs. If the writers kept their rate meanwhile, the logs would
    /// grow by the same factor with each restore.
    private func slowingWritersOfLongLogs<Value>(during body: () throws -> Value) rethrows -> Value {
        history.change { $0.isQuiet = $0.records.count > 10_000 }
        defer { history.change { $0.isQuiet = false } }
        return try body()
    }

    private func delayCuts(at member: ClusterMember) throws {
        // With the longer delay, the brokers freeze jointly.
        let delay = Interval.milliseconds(life.isMultiple(of: 2) ? 80 : 30)
        driver.simulation.withNetworkFaults { faults in
            for other in site.members where other !== member {
                faults.slowDown(from: other.address, to: member.address, by: delay)
            }
        }
        try driver.pass(.seconds(2))
        driver.simulation.withNetworkFaults { $0.restoreLinks() }
        try backup.checkCuts(of: site)
    }
}

// MARK: - Losing all replicas

extension BackupModelRun {
    /// The leader loses its disk, and is replaced by a replica that is far behind, or by itself. What the bucket had stays
    /// where it was, and no aborted record becomes visible.
    private func loseReplicas() throws {
        // Its workers would be given other records at the offsets of lost ones.
        queue = nil
        let candidates = site.partitions.filter { tiering == nil || $0.topic == site.topics.retained }
        let partition = candidates[Int.random(in: candidates.indices, using: &generator)]
        let members = site.members.shuffled(using: &generator)
        let replicas = Array(members.prefix(generator.chance(0.5) ? 1 : 2))
        try confine(partition, to: replicas)
        history.change { $0.isPaused = false }
        // The follower falls behind in this partition alone, so that the others survive the loss of a disk.
        try site.client.set(
            "follower.replication.throttled.replicas", "\(partition.partition):\(members[1].id)",
            of: .topic(partition.topic))
        try site.client.set("follower.replication.throttled.rate", "1", of: .broker(members[1].node.rawValue))
        try driver.pass(.seconds(1))
        members[1].kill()
        try driver.pass(.seconds(8))
        try members[1].repair()
        try site.awaitHealth(except: partition)
        let committed = history.change { $0 }
        // The markers of these transactions follow their acknowledgements.
        try driver.pass(.seconds(2))
        try backup.checkpoint(site)
        // The markers of the transactions that are open in the bucket are to be lost.
        backup.bucket.state.change { $0.refusals[.put] = .accessDenied("for the test") }
        try passSome()

        driver.note("broker \(replicas[0].id) loses its disk, and with it \(partition)")
        // A writer may send a lost record again, which then has another offset.
        history.change { $0.allowsMovedRecords = true }
        replicas[0].loseDisk(using: &generator)
        replicas[0].acceptLostDirectories()
        backup.bucket.state.change { $0.refusals = [:] }
        try driver.pass(.seconds(Int64.random(in: 0...12, using: &generator)))
        try repair()
        try driver.eventually("unthrottling") {
            try site.client.set("follower.replication.throttled.replicas", nil, of: .topic(partition.topic))
        }
        try driver.pass(.seconds(5))
        try site.settle(history)
        try checkRecovered(partition, committedBefore: committed)
    }

    /// Moves a partition to few brokers, and lets it take records with one of them.
    private func confine(_ partition: TopicPartition, to replicas: [ClusterMember]) throws {
        let ids = replicas.map(\.node.rawValue)
        try driver.eventually("confining") {
            for other in site.partitions where other != partition { try site.client.move(other, to: site.brokers) }
            try site.client.set("min.insync.replicas", "1", of: .topic(partition.topic))
            try site.client.set("unclean.leader.election.enable", "true", of: .topic(partition.topic))
            try site.client.move(partition, to: ids)
            guard try site.client.partitions()[partition]?.replicaNodes == ids else { throw NotYet("it is moving") }
        }
        try site.awaitHealth()
    }

    private func checkRecovered(_ partition: TopicPartition, committedBefore: RecordHistory) throws {
        try driver.eventually("reading") {
            let bounds = try site.client.bounds(of: partition)
            for broker in try site.client.partitions()[partition]?.isrNodes ?? [] {
                let place = "the recovered \(partition) on broker \(broker)"
                let read = try CommittedRead(of: partition, bounds, isStable: true, on: broker, site.client)
                try history.change { history in
                    try history.take(read, of: partition, from: place)
                    guard read.logStartOffset <= history.deletions[partition]?.allowedStart ?? 0 else {
                        throw ModelFailure("recovery: \(place) starts at \(read.logStartOffset)")
                    }
                    try history.checkRecordsRemain(
                        of: committedBefore, in: read, of: partition,
                        isCompacted: partition.topic == site.topics.compacted, place: place)
                }
            }
        }
        let store = try backup.checkpoint(site).store
        try backup.verify(store, from: site)
    }
}

extension RecordHistory {
    /// Every record that was committed in an earlier history is read at its offset, unless it was deleted or compacted.
    fileprivate func checkRecordsRemain(
        of earlier: RecordHistory, in read: CommittedRead, of partition: TopicPartition, isCompacted: Bool,
        place: String
    ) throws {
        let offsets = Dictionary(read.records.map { ($0.number, $0.offset) }) { first, _ in first }
        for (number, record) in earlier.records.enumerated() where record.partition == partition {
            guard earlier.outcomes[record.transaction] == .committed, let offset = record.offset,
                offset >= read.logStartOffset, offsets[number] != offset
            else { continue }
            let mayBeReplaced = records.indices.contains { other in
                records[other].partition == partition && records[other].key == record.key && other != number
                    && records[other].offset ?? .max > offset
            }
            if isCompacted, record.isTombstone || mayBeReplaced { continue }
            throw ModelFailure("recovery: \(place) has lost \(earlier.describe(number))")
        }
    }
}
