import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletModelSupport
import MartletRuntime

/// A share group that is reset, and whose topic gets more partitions and loses committed records by unclean elections.
///
/// Offsets are given out again here, so a job is known by its number. Each job that is still in the log at the end of a life must have
/// been delivered, unless a reset has skipped it. The worker has no session, so the group can be reset whenever it holds no lock.
final class SharePositionWorkload {
    /// The only topic of the run that may lose committed records. No mirror copies it.
    static let topic = "unclean.jobs"
    private static let group = "unclean.queue"
    private static let machine = 230

    private enum Step: CaseIterable {
        case reset, addPartition, shortenLog
    }

    private let site: Site
    private let driver: SimulationDriver
    private let jobs: JobClient
    private var generator: SeededGenerator
    private var partitions = [TopicPartition(topic: topic, partition: 0)]
    private var nextJob = 0
    /// The jobs that the worker has got, and that no reset has brought back since.
    private var delivered: Set<Int> = []
    /// The jobs below the offset of a reset.
    private var skipped: Set<Int> = []

    /// Returns when the group has its start position. `site` has at least three brokers.
    init(in site: Site, _ driver: SimulationDriver, seed: UInt64) throws {
        self.site = site
        self.driver = driver
        generator = SeededGenerator(seed: seed)
        let settings = [("unclean.leader.election.enable", "true"), ("min.insync.replicas", "1")]
        try site.client.createTopic(
            NewTopic(name: Self.topic, partitionCount: 1, replicationFactor: 2, configuration: settings))
        // A response that a fault has lost counts as a delivery.
        try site.client.set("share.delivery.count.limit", "10", of: .group(Self.group))
        let client = try SiteClient(on: Self.machine, bootstrap: site.members.map(\.id), driver, seed: generator.next())
        jobs = try driver.eventually("positions") { try JobClient(client, topic: Self.topic, group: Self.group) }
        try drain(partitions[0])
    }

    deinit { jobs.client.kill() }

    /// Performs some of the steps. They need a site without faults, because the model has to know to which log a reset refers.
    func changePositions() throws {
        for step in Step.allCases.shuffled(using: &generator) where generator.chance(0.6) {
            try site.awaitHealth()
            let partition = anyPartition()
            switch step {
            case .reset:
                try write(to: partition)
                try take(from: partition, atMost: 2)
                try reset(partition)
            case .addPartition: try addPartition()
            case .shortenLog: try shortenLog(of: partition)
            }
        }
        try site.awaitHealth()
    }

    /// Writes or takes some jobs, as far as the present faults allow. These may cause further unclean elections.
    func work() throws {
        guard generator.chance(0.5) else { return }
        let partition = anyPartition()
        do {
            if generator.chance(0.5) {
                try jobs.write(makeJobs(), to: partition)
            } else {
                try attemptTake(from: partition, atMost: 10)
            }
        } catch let obstacle as NotYet {
            driver.note("the work on \(partition) fails: \(obstacle.reason)")
        }
    }

    /// Checks that the lag counts all jobs that are due, before any worker has asked for them, and that they are then delivered.
    func compare() throws {
        for partition in partitions {
            let log = try read(partition)
            let dueCount = log.count { isDue($0.number) }
            try driver.eventually("positions") {
                let lag = try jobs.lag(of: partition)
                guard lag >= dueCount else {
                    throw NotYet("\(partition) has the lag \(lag), but \(dueCount) jobs are due")
                }
            }
            try drain(partition)
            if let job = log.first(where: { isDue($0.number) }) {
                throw ModelFailure("positions: job \(job.number) at \(partition)@\(job.offset) is never delivered")
            }
        }
    }

    // MARK: Steps

    private func reset(_ partition: TopicPartition) throws {
        let log = try read(partition)
        let end = log.last.map { $0.offset + 1 } ?? 0
        let offset = generator.chance(0.5) ? end : Int64.random(in: 0...end, using: &generator)
        driver.note("\(Self.group) is reset to \(partition)@\(offset)")
        try driver.eventually("positions") { try jobs.reset(partition, to: offset) }
        for job in log {
            if job.offset < offset {
                skipped.insert(job.number)
            } else {
                skipped.remove(job.number)
                delivered.remove(job.number)
            }
        }
        guard generator.chance(0.5) else { return }
        if let job = try take(from: partition, atMost: 2).first(where: { $0.offset < offset }) {
            throw ModelFailure("positions: \(partition)@\(job.offset) is delivered after a reset to \(offset)")
        }
    }

    /// The group starts at the latest offset by default, which must not apply to the new partition.
    private func addPartition() throws {
        let added = TopicPartition(topic: Self.topic, partition: Int32(partitions.count))
        driver.note("\(added) is added")
        try driver.eventually("positions") {
            guard try site.client.partitions()[added] == nil else { return }
            try site.client.call {
                $0.client.admin.topics.createPartitions(of: added.topic, count: added.partition + 1, completion: $1)
            }
        }
        partitions.append(added)
        try write(to: added)
        if generator.chance(0.7) { try reset(partitions[0]) }
    }

    /// Two replicas take turns at being the only one that runs, so each loses what the other has written.
    private func shortenLog(of partition: TopicPartition) throws {
        let members = site.members.shuffled(using: &generator)
        var running = members[0]
        var stopped = members[1]
        try move(partition, to: [running.node.rawValue, stopped.node.rawValue])
        stopped.kill()
        for _ in 0..<Int.random(in: 1...2, using: &generator) {
            try write(to: partition)
            if generator.chance(0.3) { try reset(partition) } else { try drain(partition) }
            if generator.chance(0.5) { try write(to: partition) }
            driver.note("\(partition) loses what only broker \(running.id) has")
            running.kill()
            try stopped.start()
            swap(&running, &stopped)
        }
        // The log may end before the group's position now, or have grown past it.
        try write(to: partition)
        try stopped.start()
    }

    private func move(_ partition: TopicPartition, to replicas: [Int32]) throws {
        try driver.eventually("positions") { try site.client.move(partition, to: replicas) }
        try driver.eventually("positions") {
            let state = try site.client.partitions()[partition]
            guard state?.replicaNodes == replicas, state?.isrNodes.count == replicas.count else {
                throw NotYet("\(partition) has not moved to \(replicas)")
            }
        }
    }

    // MARK: Jobs

    private func anyPartition() -> TopicPartition { partitions[Int.random(in: partitions.indices, using: &generator)] }

    private func isDue(_ job: Int) -> Bool { !delivered.contains(job) && !skipped.contains(job) }

    private func makeJobs() -> Range<Int> {
        let first = nextJob
        nextJob += Int.random(in: 1...12, using: &generator)
        return first..<nextJob
    }

    private func write(to partition: TopicPartition) throws {
        try driver.eventually("positions") { try jobs.write(makeJobs(), to: partition) }
    }

    private func read(_ partition: TopicPartition) throws -> [CommittedRead.Row] {
        try driver.eventually("positions") { try CommittedRead(of: partition, as: .oldestMatches, jobs.client).records }
    }

    @discardableResult
    private func take(from partition: TopicPartition, atMost count: Int32) throws -> [CommittedRead.Row] {
        try driver.eventually("positions") { try attemptTake(from: partition, atMost: count) }
    }

    /// Releases some of the jobs, so that a log may lose unfinished ones. An acknowledgement that fails leaves them to their locks.
    @discardableResult
    private func attemptTake(from partition: TopicPartition, atMost count: Int32) throws -> [CommittedRead.Row] {
        let taken = try jobs.take(from: partition, atMost: count)
        delivered.formUnion(taken.map(\.number))
        do {
            try jobs.acknowledge(taken.map(\.offset), in: partition, as: generator.chance(0.2) ? .release : .accept)
        } catch let obstacle as NotYet {
            driver.note("an acknowledgement in \(partition) fails: \(obstacle.reason)")
        }
        return taken
    }

    private func drain(_ partition: TopicPartition) throws {
        try driver.eventually("positions") {
            try attemptTake(from: partition, atMost: 500)
            let lag = try jobs.lag(of: partition)
            guard lag == 0 else { throw NotYet("\(partition) has the lag \(lag)") }
        }
    }
}
