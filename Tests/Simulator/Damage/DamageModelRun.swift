import MartletAdminCore
import MartletBucketModels
import MartletBugInjection
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaProtocol
import MartletLogStorage
import MartletModelSupport
import MartletObjectStorage
import MartletRuntime
import MartletSimulatedDisk

/// Three brokers with busy writers. Each life damages one copy: a broker's disk, or the bucket.
///
/// Nothing committed may be lost, and nothing deleted or aborted may be served. The copy has to become whole by itself
/// before the life ends. A third of the seeds have a backup, and another third also have a tiered topic.
final class DamageModelRun: TimedModelRun {
    static let lives = 3
    private static let scrubberInterval = "martlet.scrubber.interval.ms"
    private static let compactionLag = "log.cleaner.min.compaction.lag.ms"

    private let driver: SimulationDriver
    private let site: Site
    private let history = Shared(RecordHistory())
    private let backup: BackupWorkload?
    private var tiering: TieringWorkload?
    private let disks: [DiskDamage]
    private let scenarios: [DamageScenario]
    private let smallThresholds: Set<Threshold>
    private let hasQuietPeriods: Bool
    private var writers: [SiteClient] = []
    private var generator: SeededGenerator
    private var life = 0
    /// What each life has damaged.
    private var damages: [String] = []

    var trace: [String] { driver.trace }
    var duration: Interval { driver.simulation.duration }

    convenience init(seed: UInt64) throws { try self.init(seed: seed, focus: Focus(), hasQuietPeriods: true) }

    init(seed: UInt64, focus: Focus<DamageScenario>, hasQuietPeriods: Bool = false) throws {
        var generator = SeededGenerator(seed: seed)
        let mixtures: [Set<Workload>] = [[], [.backup], [.backup, .tiering]]
        let workloads = focus.workloads == [.writers] ? generator.any(of: mixtures) : focus.workloads
        let driver = SimulationDriver(seed: generator.next())
        var settings = ["martlet.shards": generator.chance(0.7) ? "1" : "2", "log.cleaner.backoff.ms": "1000"]
        var general = DamageScenario.general
        var backup: BackupWorkload?
        if workloads.contains(.backup) {
            let workload = BackupWorkload(isLeisurely: true, fixedSettings: focus.settings, driver, seed: ~seed)
            settings.merge(workload.settings) { $1 }
            general += repeatElement(DamageScenario(target: .objects), count: 2)
            backup = workload
        }
        settings.merge(focus.settings) { $1 }
        let site = try Site(
            "east", firstID: 1, size: 3, settings, driver, seed: generator.next(), bucket: backup?.bucket)
        disks = site.members.map { DiskDamage(of: $0, seed: generator.next()) }
        scenarios = focus.operations ?? general
        smallThresholds = Threshold.small(withSeed: seed).union(focus.smallThresholds)
        self.driver = driver
        self.site = site
        self.backup = backup
        self.hasQuietPeriods = hasQuietPeriods
        self.generator = generator
        if workloads.contains(.tiering) { tiering = TieringWorkload(in: site, history: history, driver, seed: ~seed) }
        driver.check = { try site.checkDurability() }
        driver.checkLasting = { [history] in
            for member in site.members { try member.check() }
            if let failure = history.change({ $0.failure }) { throw failure }
        }
    }

    deinit {
        driver.check = {}
        driver.checkLasting = {}
        for writer in writers { writer.kill() }
        site.end()
    }

    func live() throws {
        life += 1
        driver.note(
            "life \(life) begins; \(site.settings.sorted(by: <)); small: \(smallThresholds.map { "\($0)" }.sorted())")
        do {
            try Threshold.withSmall(smallThresholds) { try runLife() }
        } catch {
            throw ModelFailure("\(error); damaged: \(damages.reversed().joined(separator: "; before that: "))")
        }
    }

    private func runLife() throws {
        if life == 1 {
            try site.createTopics()
            try tiering?.enable()
            writers = try site.startWriters(noting: history, using: &generator)
        }
        try scrub(every: .seconds(generator.chance(0.5) ? 2 : 10))
        history.change { $0.isPaused = false }
        let scenario = generator.any(of: scenarios)
        if case .objects? = scenario.target, let backup {
            try damageBucket(of: backup, generator.any(of: scenario.kinds))
        } else {
            try damage(generator.any(of: disks), as: scenario)
        }
        if hasQuietPeriods { try passQuietly() }
    }

    private func scrub(every interval: Interval) throws {
        for broker in site.brokers {
            try set(Self.scrubberInterval, to: "\(interval.milliseconds)", of: .broker(broker))
        }
    }

    private func set(_ name: String, to value: String?, of owner: SettingsOwner) throws {
        try driver.eventually("setting \(name)") { try site.client.set(name, value, of: owner) }
    }

    private func passSome() throws { try driver.pass(.milliseconds(1 << Int64.random(in: 7...10, using: &generator))) }

    private func passWithFewWrites(_ time: Interval) throws {
        history.change { $0.isQuiet = true }
        try driver.pass(time)
        history.change { $0.isQuiet = false }
    }

    /// The scrubber, compaction and the backup go on with the repaired copy, and must do it no harm.
    private func passQuietly() throws {
        let seconds = Int64.random(in: 60...1_800, using: &generator)
        driver.note("\(seconds) quiet seconds")
        try scrub(every: .seconds(300))
        history.change { $0.isPaused = false }
        try passWithFewWrites(.seconds(seconds))
        try site.settle(history)
        try site.compareReplicas(with: history)
    }

    private func noteDamage(_ descriptions: [String: String], in place: String) {
        let all = descriptions.sorted(by: <).map { "\($0.key) \($0.value)" }
        damages.append("\(place): \(all.joined(separator: ", "))")
        driver.note("damage in \(place): \(all)")
    }

    /// Does one of the things that remove records or copies, or nothing.
    private func administer() throws {
        do {
            switch Int.random(in: 0..<5, using: &generator) {
            case 0: try site.deleteSomeRecords(noting: history, using: &generator)
            case 1:
                let partition = generator.any(of: site.partitions)
                let count = Int.random(in: 2...3, using: &generator)
                let replicas = Array(site.brokers.shuffled(using: &generator).prefix(count))
                driver.note("\(partition) moves to \(replicas)")
                try site.client.move(partition, to: replicas)
            case 2, 3: try backup?.checkpoint(site)
            default: break
            }
        } catch let obstacle as NotYet {
            driver.note("the request fails: \(obstacle.reason)")
        }
    }
}

// MARK: - Damaging a disk

extension DamageModelRun {
    private func damage(_ disk: DiskDamage, as scenario: DamageScenario) throws {
        let victim = disk.member
        let ending = generator.any(of: scenario.endings)
        if scenario.delaysCompaction {
            try set(Self.compactionLag, to: "3600000", of: .broker(victim.node.rawValue))
            try driver.pass(.seconds(2))
            try passWithFewWrites(.seconds(4))
        }
        try makeHistory(of: disk)
        let startOrder = try end(victim, ending)
        if let target = scenario.target {
            let descriptions = try disk.apply(generator.any(of: scenario.kinds), to: target)
            site.excuse(DurabilityAudit.Excuse(node: victim.node, damagedPaths: Array(descriptions.keys)))
            noteDamage(descriptions, in: "broker \(victim.id) (\(ending))")
        }
        history.change { $0.isPaused = false }
        // Otherwise no client helps to find the damage. A broker that keeps running sends what it has verified within
        // the last minute, and leaves the checksums to the client.
        let isRead = ending != .keepsRunning && generator.chance(0.5)
        for member in startOrder {
            driver.note("broker \(member.id) starts")
            try member.start()
            // Together, the starts take less time than an election waits.
            let isLate = member !== startOrder.last && generator.chance(0.3)
            try passSome()
            if isLate { try passWithFewWrites(.seconds(11)) }
        }
        if isRead { try readDuringRepair(from: victim) }
        try administer()
        try passSome()
        try site.settle(history)
        try awaitWholeDisks()
        if !scenario.allowsCutFiles, let path = try disk.cutFiles().first {
            throw ModelFailure("repair: broker \(victim.id) has truncated intact records: \(path)")
        }
        site.excuse(nil)
        if ending == .keepsRunning { try outlastVerificationOfDeletedRecords(on: victim) }
        try site.compareReplicas(with: history)
        if ending == .keepsRunning {
            // Some files are read only at a start.
            try restart(victim)
            try awaitWholeDisks()
            try site.compareReplicas(with: history)
        }
        if scenario.delaysCompaction { try set(Self.compactionLag, to: nil, of: .broker(victim.node.rawValue)) }
    }

    /// No repair is awaited for a deleted batch. But damage can make it claim later offsets, and a running broker then
    /// sends it for as long as it counts as verified.
    private func outlastVerificationOfDeletedRecords(on victim: ClusterMember) throws {
        let trimmed = history.change { $0.deletions.filter { $0.value.allowedStart > 0 }.keys.sorted() }
        let hasDamageLeft = try trimmed.contains { try damageInSegments(of: $0, on: victim) != nil }
        if hasDamageLeft { try driver.pass(.seconds(60)) }
    }

    /// Leaves versions of the disk from this run of its broker or an earlier one, and ends with all replicas in sync.
    private func makeHistory(of disk: DiskDamage) throws {
        for _ in 0..<2 {
            try passSome()
            try disk.rememberVersion()
            try administer()
            if generator.chance(0.3) { try restart(generator.any(of: site.members)) }
            try passSome()
        }
        try site.awaitHealth()
    }

    private func restart(_ member: ClusterMember) throws {
        driver.note("broker \(member.id) restarts")
        try site.stop(member)
        try member.start()
        try site.awaitHealth()
    }

    /// - Returns: the brokers that have ended, in the order in which they are to start.
    private func end(_ victim: ClusterMember, _ ending: DamageScenario.Ending) throws -> [ClusterMember] {
        driver.note("\(ending): broker \(victim.id)")
        switch ending {
        case .stop:
            try site.stop(victim)
            return [victim]
        case .kill:
            victim.kill()
            return [victim]
        case .killAll:
            for member in site.members { member.kill() }
            return site.members.shuffled(using: &generator)
        case .lastLeader:
            let others = site.members.filter { $0 !== victim }.shuffled(using: &generator)
            for member in others {
                try site.stop(member)
                try passSome()
            }
            return try end(victim, generator.chance(0.5) ? .stop : .kill) + others.shuffled(using: &generator)
        case .keepsRunning:
            // A leader has the only copy of a record that is still on its way to the followers.
            try site.settle(history)
            try driver.pass(.seconds(2))
            return []
        }
    }
}

// MARK: - Damaging the bucket

extension DamageModelRun {
    private func damageBucket(of backup: BackupWorkload, _ kind: DamageKind) throws {
        try tiering?.keepAllRecordsOnDisks()
        try passSome()
        try backup.checkpoint(site)
        let older = backup.bucket.state.change { $0.objects }
        try passSome()
        try backup.checkpoint(site)
        let intact = backup.bucket.state.change { $0.objects }

        // No object ever changes, so only the whole bucket has an older version.
        var damaged = kind == .setBack ? older : intact
        var descriptions = kind == .setBack ? ["all objects": "set back"] : [:]
        // Many of the older objects are garbage.
        let candidates = generator.chance(0.5) ? intact : intact.filter { older[$0.key] == nil }
        let keys = candidates.keys.sorted { $0.description < $1.description }
        for key in generator.oneOrSeveral(of: keys) where kind != .setBack {
            let (content, description) = kind.apply(to: intact[key] ?? [], older: nil, using: &generator)
            damaged[key] = content
            descriptions["\(key)"] = description
        }
        backup.bucket.state.change { [damaged] in $0.objects = damaged }
        noteDamage(descriptions, in: "the bucket")

        if let tiering { try driver.eventually("tiering") { try tiering.enable() } }
        try driver.pass(.seconds(2))
        try site.settle(history)
        if kind == .flipped {
            // A listing does not show a flipped bit, so an object that no broker reads keeps it.
            try site.compareReplicas(with: history)
            backup.bucket.state.change { state in
                for key in keys where state.objects[key] != nil { state.objects[key] = intact[key] }
            }
        }
        try backup.awaitIntactPoint(of: site)
        try site.compareReplicas(with: history)
        if generator.chance(0.3) { try backup.checkNewestPoint(of: site, history: history) }
    }
}

// MARK: - Checks

extension DamageModelRun {
    /// Reads the victim's replicas that count as in sync. They may fail, but must not skip or serve anything wrongly.
    private func readDuringRepair(from victim: ClusterMember) throws {
        let broker = victim.node.rawValue
        for partition in site.partitions {
            do {
                guard try site.client.partitions()[partition]?.isrNodes.contains(broker) == true else { continue }
                let bounds = try site.client.bounds(of: partition)
                let read = try CommittedRead(of: partition, bounds, isStable: false, on: broker, site.client)
                let place = "the damaged \(partition) on broker \(broker)"
                try history.change { history in
                    try history.take(read, of: partition, from: place)
                    try history.checkPrefix(read, of: partition, isCompacted: site.isCompacted(partition), in: place)
                }
            } catch let obstacle as NotYet {
                driver.note("a read fails: \(obstacle.reason)")
            }
        }
    }

    /// Looks at the files, because a fetch would start the repair itself.
    private func awaitWholeDisks() throws {
        try driver.eventually("repair", every: .seconds(3)) {
            for (partition, state) in try site.client.partitions().sorted(by: { $0.key < $1.key }) {
                try checkFiles(of: partition, on: site.members.filter { state.replicaNodes.contains($0.node.rawValue) })
            }
        }
        try site.awaitHealth()
        driver.note("all disks are whole")
    }

    /// Describes the first damage in the `.log` files of a replica; nil if it has none, or the broker has no such replica.
    private func damageInSegments(of partition: TopicPartition, on member: ClusterMember) throws -> String? {
        let directory = "\(ClusterMember.directory)/\(partition)"
        guard try member.disk.status(directory) != nil else { return nil }
        let found = try LogVerifier(member.disk).verify(partition: directory).damage
        return found.first { $0.path.hasSuffix(".log") }.map { "\($0)" }
    }

    private func checkFiles(of partition: TopicPartition, on members: [ClusterMember]) throws {
        let directory = "\(ClusterMember.directory)/\(partition)"
        let logs = try members.map { member in
            guard let log = try? ReplicaLog(member.disk, directory, skipsDamage: true) else {
                throw NotYet("broker \(member.id) lacks \(directory)")
            }
            return log
        }
        let start = history.change { $0.deletions[partition]?.allowedStart ?? 0 }
        let lasting = history.change { $0.lastingOffsets(of: partition, isCompacted: site.isCompacted(partition)) }
        // Without compaction, a replica also needs the markers and the aborted records that any other has.
        let needed = site.isCompacted(partition) ? lasting : lasting + logs.flatMap { $0.offsets(fromBatchAt: start) }
        let isTiered = tiering != nil && partition.topic == site.topics.retained
        for (member, log) in zip(members, logs) {
            let place = "\(partition) on the disk of broker \(member.id)"
            let first = isTiered ? max(start, log.firstSegmentOffset ?? 0) : start
            let missing = Set(needed).subtracting(log.offsets(fromBatchAt: start))
            if let offset = missing.filter({ $0 >= first }).min() {
                throw NotYet("\(place) lacks offset \(offset)")
            }
            // Damage among deleted records may stay.
            guard start == 0 else { continue }
            if let damage = try damageInSegments(of: partition, on: member) { throw NotYet("\(place): \(damage)") }
            if !site.isCompacted(partition), let offset = log.difference(from: logs[0]) {
                throw NotYet("\(place) differs from broker \(members[0].id) at offset \(offset)")
            }
        }
    }
}
