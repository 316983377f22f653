import Bytes
import KafkaClientCore
import KafkaProtocol
import KafkaProtocolMore
import Mirroring
import Runtime

/// Two Kafka clusters in which all features are used at the same time, while brokers end and disks are slow, full or fail.
///
/// `east` has three or four brokers. `west` begins as a single broker, and grows and shrinks. One has a mirror of the other, or
/// both have. After each life all faults end, and every replica is read and compared with the model.
package final class CombinedModelRun: ModelRun {
    package static let lives = 4

    let driver: SimulationDriver
    let sites: [Site]
    /// The mirror in `target` has the name of its source.
    let mirrors: [(source: Site, target: Site)]
    let history = Shared(RecordHistory())
    var catalogs: [Catalog]
    var generator: SeededGenerator
    private(set) var life = 0
    /// Each run has its own mixture, so that what is frequent does not hide what needs peace.
    private let operations: [Operation]
    private var writers: [SiteClient] = []

    package var trace: [String] { driver.trace }
    package var duration: Interval { driver.simulation.duration }
    /// How many records are known to be committed.
    package var committedRecords: Int {
        history.change { history in history.records.count { history.outcomes[$0.transaction] == .committed } }
    }

    package init(seed: UInt64) throws {
        var generator = SeededGenerator(seed: seed)
        driver = SimulationDriver(seed: generator.next())
        let east = try Site("east", firstID: 1, size: generator.chance(0.5) ? 3 : 4, driver, seed: generator.next())
        let west = try Site("west", firstID: 11, size: 1, driver, seed: generator.next())
        sites = [east, west]
        mirrors = Array([(east, west), (west, east)].shuffled(using: &generator).prefix(generator.chance(0.5) ? 1 : 2))
        catalogs = sites.map(Catalog.init)
        operations = Operation.allCases.filter { _ in generator.chance(0.5) } + [.slowDisk, .addToCatalog]
        self.generator = generator
        driver.check = { [sites, history] in
            for site in sites { try site.check() }
            if let failure = history.change({ $0.failure }) { throw failure }
        }
    }

    deinit {
        driver.check = {}
        for client in writers + sites.map(\.client) { client.kill() }
        for member in sites.flatMap(\.members) { member.kill() }
    }

    package func live() throws {
        life += 1
        driver.note("life \(life) begins")
        do {
            if life == 1 { try begin() }
            history.change { $0.isPaused = false }
            if generator.chance(sites[1].isCluster ? 0.3 : 0.8) {
                try sites[1].isCluster ? sites[1].shrink() : sites[1].grow()
            }
            for _ in 0..<Int.random(in: 2...10, using: &generator) {
                try perform(operations[Int.random(in: operations.indices, using: &generator)])
                try passSome()
                if generator.chance(0.25) { try repair() }
            }
            try repair()
            try passSome()
            try settle()
            try compare()
        } catch let obstacle as NotYet {
            throw ModelFailure("a request fails without any fault: \(obstacle.reason)")
        }
    }

    func passSome() throws { try driver.pass(.milliseconds(1 << Int64.random(in: 4...12, using: &generator))) }

    func repair() throws {
        driver.note("all faults end")
        driver.simulation.withNetworkFaults { $0.mendLinks() }
        for site in sites { try site.repair() }
    }

    private func begin() throws {
        for site in sites {
            try site.createTopics()
            for number in 0..<3 {
                let writer = try SiteClient(
                    on: 200 + writers.count, bootstrap: site.members.map(\.id), driver, seed: generator.next())
                let id = number == 0 ? nil : "\(site.name)\(number)"
                writer.post { [history, partitions = site.partitions, seed = generator.next()] links in
                    RecordWriter(links, history, to: partitions, transactionalID: id, seed: seed).run()
                }
                writers.append(writer)
            }
        }
        for (source, target) in mirrors {
            let settings: [MirrorSettings.Key: String?] = [
                .source: source.brokers.map { "10.0.0.\($0):9092" }.joined(separator: ","), .topics: "*",
                .rules: generator.chance(0.5) ? "all" : "covering", .schemaContext: ".\(source.name)",
                .followsDeletions: "\(generator.chance(0.5))",
            ]
            let texts = Dictionary(uniqueKeysWithValues: settings.map { ($0.key.rawValue, $0.value) })
            try target.client.send(MirrorCommand(.create, source.name, settings: texts))
        }
    }

    /// Lets the writers finish, and the mirrors run at full speed.
    private func settle() throws {
        history.change { $0.isPaused = true }
        for site in sites { try site.awaitHealth() }
        guard try driver.wait(atMost: .seconds(120), until: { history.change { $0.busyWriters == 0 } }) else {
            throw ModelFailure("settling: a writer does not finish")
        }
        let running: [String: String?] = ["state": "running", MirrorSettings.Key.bytesPerSecond.rawValue: nil]
        for (source, target) in mirrors {
            try driver.eventually("settling") {
                _ = try target.client.send(MirrorCommand(.alter, source.name, settings: running))
            }
        }
    }
}

// MARK: - Comparing with the model

extension CombinedModelRun {
    private func compare() throws {
        driver.note("comparing")
        for site in sites {
            for partition in site.partitions {
                try driver.eventually("reading") { try compare(partition, in: site) }
            }
        }
        for (source, target) in mirrors {
            for partition in source.partitions {
                try driver.eventually("mirroring") { try compare(partition, of: source, copiedTo: target) }
            }
        }
        for (site, catalog) in zip(sites, catalogs) {
            for holder in [site] + mirrors.filter({ $0.source === site }).map(\.target) {
                try driver.eventually("catalog") { try catalog.check(in: holder, driver) }
            }
        }
    }

    private func compare(_ partition: TopicPartition, in site: Site) throws {
        let bounds = try site.client.bounds(of: partition)
        try readReplicas(of: partition, bounds, in: site) { history, read, place in
            // A replica may have deleted what the leader still has, or the other way round.
            let start = max(read.logStartOffset, bounds.lowerBound)
            let isCompacted = partition.topic == site.topics.compacted
            try history.checkNothingIsLost(read, of: partition, from: start, isCompacted: isCompacted, in: place)
            try history.checkDeletions(read, of: partition, in: place)
        }
    }

    /// A copy may miss tombstones and what the source has deleted, and may halt; it never shows what the source has aborted.
    private func compare(_ partition: TopicPartition, of source: Site, copiedTo target: Site) throws {
        let original = try source.client.bounds(of: partition)
        let topics = try target.client.send(MirrorCommand(.describe, source.name)).flatMap(\.topics)
        let statuses = topics.first { $0.name == partition.topic }?.partitions
        guard let status = statuses?.first(where: { $0.index == partition.partition }) else {
            throw NotYet("\(target.name) has no copy of \(partition)")
        }
        if status.copyState == .halted {
            driver.note("the copy of \(partition) has halted: \(status.problem ?? "")")
            try target.client.send(MirrorCommand(.recopy, source.name, topics: [partition.topic]))
            throw NotYet("the copy of \(partition) halts: \(status.problem ?? "")")
        }
        let bounds = try target.client.bounds(of: partition)
        guard bounds.upperBound >= original.upperBound else {
            throw NotYet(
                "the copy of \(partition) has \(bounds) of \(original): \(status.problem ?? "\(status.copyState)")")
        }
        try readReplicas(of: partition, bounds, in: target) { history, read, place in
            let start = max(read.logStartOffset, bounds.lowerBound, original.lowerBound)
            let isCompacted = partition.topic == source.topics.compacted
            try history.checkNothingIsLost(read, of: partition, from: start, isCompacted: isCompacted, in: place)
        }
    }

    private func readReplicas(
        of partition: TopicPartition, _ bounds: Range<Int64>, in site: Site,
        _ check: (RecordHistory, CommittedRead, _ place: String) throws -> Void
    ) throws {
        guard let state = try site.client.partitions()[partition] else { throw NotYet("\(partition) is not known") }
        for broker in state.isrNodes {
            let read = try CommittedRead(of: partition, bounds, on: broker, site.client)
            let place = "\(partition) on broker \(broker)"
            try history.change { history in
                try history.take(read, of: partition, from: place)
                try check(history, read, place)
            }
        }
    }
}
