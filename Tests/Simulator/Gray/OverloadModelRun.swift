import MartletAdminCore
import MartletBytes
import MartletKafkaProtocol
import MartletMetadata
import MartletModelSupport
import MartletRuntime

/// Three healthy brokers, whose producers offer twice what the disks can store. The cluster has to slow them down, and nothing may move.
package final class OverloadModelRun: TimedModelRun {
    package static let lives = 1
    private static let topic = "load"
    private static let diskBytesPerSecond = 2_000_000
    /// What the producers keep under way together. One sync of it would take 6 s.
    private static let bufferBytes = 12_000_000
    private static let longestSync = Interval.seconds(4)
    private static let smallestShareOfRate = 0.85
    /// The time until the next look counts against the rate.
    private static let lookInterval = Interval.milliseconds(20)

    private let driver: SimulationDriver
    private let site: Site
    private let loadTime: Interval
    private let acks: Int16
    private var generator: SeededGenerator
    private var clients: [SiteClient] = []

    package var trace: [String] { driver.trace }
    package var duration: Interval { driver.simulation.duration }

    /// The load lasts longer than `replica.lag.time.max.ms`.
    package convenience init(seed: UInt64) throws { try self.init(seed: seed, loadTime: .seconds(45)) }

    package init(seed: UInt64, loadTime: Interval) throws {
        var generator = SeededGenerator(seed: seed)
        let driver = SimulationDriver(seed: generator.next())
        let settings = [
            "martlet.shards": "\(Int.random(in: 1...2, using: &generator))", "replica.lag.time.max.ms": "30000",
            "log.cleaner.backoff.ms": "15000",
        ]
        let site = try Site("east", firstID: 1, size: 3, settings, driver, seed: generator.next())
        self.driver = driver
        self.site = site
        self.loadTime = loadTime
        // Any three seeds in a row have both.
        acks = [1, 2].contains(seed % 4) ? 1 : -1
        self.generator = generator
        driver.check = { try site.checkDurability() }
        driver.checkLasting = { for member in site.members { try member.check() } }
    }

    deinit {
        driver.check = {}
        driver.checkLasting = {}
        for client in clients { client.kill() }
        site.end()
    }

    package func live() throws {
        let partitionCount = generator.any(of: [1, 3, 6])
        driver.note("\(partitionCount) partitions, acks=\(acks), \(site.settings["martlet.shards"] ?? "") shards")
        let producers = try prepareProducers(partitionCount: partitionCount)
        let disks = site.members.map {
            LimitedDisk(of: $0, bytesPerSecond: Self.diskBytesPerSecond, in: driver.simulation)
        }
        site.checkMetadata = Self.checkNothingHasMoved
        let start = driver.simulation.now
        try run(producers)
        try awaitCommits(of: producers)

        let seconds = Double((driver.simulation.now - start).milliseconds) / 1_000
        let batches = producers.reduce(0) { sum, producer in sum + producer.counts.change { $0.acknowledged } }
        let share = Double(batches * BulkProducer.batchBytes) / seconds / Double(Self.diskBytesPerSecond)
        let longest = disks.map(\.longestSync).max() ?? .zero
        driver.note(
            "\(batches) batches in \(seconds) s: \(share) of the rate; syncs of up to \(longest.milliseconds) ms")
        guard longest <= Self.longestSync else { throw ModelFailure("backlog: a sync took \(longest.milliseconds) ms") }
        guard share >= Self.smallestShareOfRate else {
            throw ModelFailure("rate: only \(share) of the disks' rate")
        }
    }

    /// Creates the topic, and returns a producer for each partition.
    private func prepareProducers(partitionCount: Int) throws -> [BulkProducer] {
        try site.awaitHealth()
        // Retention keeps the memory of the simulated disks small.
        let settings = [("segment.bytes", "4000000"), ("retention.bytes", "4000000")]
        try site.client.createTopic(
            NewTopic(
                name: Self.topic, partitionCount: Int32(partitionCount), replicationFactor: 3, configuration: settings))
        try driver.pass(.seconds(1))
        try site.awaitHealth()
        let bytesPerSecond = 2 * Self.diskBytesPerSecond / partitionCount
        let states = try site.client.partitions().filter { $0.key.topic == Self.topic }
        return states.sorted { $0.key < $1.key }.map { partition, state in
            BulkProducer(
                partition: partition, leader: state.leaderId, acks: acks,
                pause: .milliseconds(Int64(BulkProducer.batchBytes * 1_000 / bytesPerSecond)),
                mostOutstanding: Self.bufferBytes / partitionCount / BulkProducer.batchBytes)
        }
    }

    /// Returns when each batch has its response.
    private func run(_ producers: [BulkProducer]) throws {
        let end = driver.simulation.now + loadTime
        for (index, producer) in producers.enumerated() {
            let client = try SiteClient(on: 200 + index, bootstrap: [1], driver, seed: generator.next())
            client.post { producer.run(on: $0, until: end) }
            clients.append(client)
        }
        try driver.pass(loadTime)
        try driver.eventually("responses", every: Self.lookInterval) {
            for producer in producers {
                let counts = producer.counts.change { $0 }
                if let error = counts.errors.first { throw ModelFailure("refusal: \(producer.partition): \(error)") }
                guard counts.outstanding == 0 else { throw NotYet("\(producer.partition) has \(counts)") }
            }
        }
    }

    private func awaitCommits(of producers: [BulkProducer]) throws {
        for producer in producers {
            let acknowledged = producer.counts.change { $0.acknowledged }
            try driver.eventually("loss", every: Self.lookInterval) {
                let end = try site.client.bounds(of: producer.partition).upperBound
                guard end == acknowledged else {
                    throw NotYet("\(producer.partition) has \(end) of \(acknowledged) batches")
                }
            }
        }
    }

    private static func checkNothingHasMoved(in image: ClusterImage) throws {
        for broker in image.brokers.values where !broker.isActive || broker.demotion != nil {
            throw ModelFailure(
                "harm: broker \(broker.id) is \(broker.demotion.map { "demoted \($0.reason)" } ?? "fenced")")
        }
        for state in image.topics[topic]?.partitions ?? [] {
            guard state.leader != state.replicas.first || state.inSyncReplicas.count < 3 else { continue }
            throw ModelFailure("harm: \(state.leader) leads \(state.replicas), with \(state.inSyncReplicas) in sync")
        }
    }
}
