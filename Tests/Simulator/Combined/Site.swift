import MartletAdminCore
import MartletBucketModels
import MartletBytes
import MartletConfiguration
import MartletEmbeddedStore
import MartletEtcdModels
import MartletEtcdStore
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletModelSupport
import MartletRuntime
import MartletSimulatedDisk

/// One of the two Kafka clusters of a `CombinedModelRun`: its brokers, its etcd, its topics, and a client for administration.
final class Site {
    /// How long the compacted topic keeps its tombstones and markers.
    static let deleteRetentionMs = "1000"

    let name: String
    let etcd = SimulatedEtcd()
    private(set) var members: [ClusterMember] = []
    let client: SiteClient
    /// nil while the first broker is alone, or about to be.
    private var metadata: CurrentMetadata?
    private var hasUnauditedMetadata = false
    private let audit = Shared(DurabilityAudit())
    /// Empty unless the site has a bucket.
    let highWatermarks = Shared(HighWatermarkHistory())
    let settings: [String: String]
    /// Gets the metadata after each change, and throws if it breaks an invariant of the model.
    var checkMetadata: (ClusterImage) throws -> Void = { _ in }
    private let bucket: SimulatedBucket?
    private let driver: SimulationDriver
    private var generator: SeededGenerator
    private var nextID: Int

    var isCluster: Bool { metadata != nil }
    var brokers: [Int32] { members.map(\.node.rawValue) }
    /// A compacted topic with two partitions, and one with retention.
    var topics: (compacted: String, retained: String) { ("\(name).state", "\(name).events") }
    var partitions: [TopicPartition] {
        [(topics.compacted, 0), (topics.compacted, 1), (topics.retained, 0)].map(TopicPartition.init)
    }

    /// - Parameters:
    ///   - size: the number of brokers. A single one runs without etcd.
    ///   - settings: override those that the site chooses for each broker.
    ///   - bucket: for settings that name an object store.
    ///   - restoredMetadata: what `martlet remote restore` has stored before the brokers start.
    init(
        _ name: String, firstID: Int, size: Int, _ settings: [String: String], _ driver: SimulationDriver, seed: UInt64,
        bucket: SimulatedBucket? = nil, restoredMetadata: ClusterImage? = nil
    ) throws {
        (self.name, self.settings, self.driver, nextID) = (name, settings, driver, firstID)
        self.bucket = bucket
        generator = SeededGenerator(seed: seed)
        client = try SiteClient(
            on: firstID + 100, bootstrap: Array(firstID..<firstID + size), driver, seed: generator.next())
        if size > 1, let restoredMetadata { try foundCluster(with: restoredMetadata) }
        if size > 1 { metadata = CurrentMetadata(of: "test", in: etcd) }
        for _ in 0..<size { try addMember(restoredMetadata: size == 1 ? restoredMetadata : nil) }
    }

    private func foundCluster(with image: ClusterImage) throws {
        let client = etcd.makeImmediateClient()
        let founder = LogFounder(
            client, timers: client, random: generator, prefix: "/martlet/test/",
            clusterID: UUID.random(using: &generator).description, id: ProposalID(UUID.random(using: &generator)))
        var isFounded = false
        founder.found(with: image) { isFounded = (try? $0.get()) != nil }
        guard isFounded else { throw ModelFailure("restore: etcd does not take the metadata") }
    }

    /// Ends all processes of the site.
    func end() {
        client.kill()
        for member in members { member.kill() }
    }

    private func addMember(restoredMetadata: ClusterImage? = nil) throws {
        let backoff = [20, 100, 1_000].randomElement(using: &generator) ?? 0
        let own = [
            ("martlet.shards", "\(Int.random(in: 1...4, using: &generator))"), ("min.insync.replicas", "2"),
            ("offsets.topic.num.partitions", "1"), ("transaction.state.log.num.partitions", "2"),
            ("transaction.abort.timed.out.transaction.cleanup.interval.ms", "1000"),
            ("log.cleaner.backoff.ms", "\(backoff)"), ("log.retention.check.interval.ms", "1000"),
            ("log.initial.task.delay.ms", "1000"), ("log.segment.delete.delay.ms", "1000"),
            ("replica.lag.time.max.ms", "3000"), ("auto.create.topics.enable", "false"),
            ("authorizer.class.name", BrokerKeys.standardAuthorizer), ("super.users", "User:ANONYMOUS"),
            ClusterMember.shortDemotions,
        ]
        let settings = own.filter { self.settings[$0.0] == nil } + settings.sorted(by: <).map { ($0.key, $0.value) }
        let member = try ClusterMember(
            nextID, settings: settings, isAlone: !isCluster, in: driver.simulation, etcd, using: &generator
        ) { [audit, highWatermarks, hasBucket = bucket != nil] replica in
            audit.change { $0.observe(replica) }
            if hasBucket { highWatermarks.change { $0.observe(replica) } }
        }
        nextID += 1
        members.append(member)
        member.bucket = bucket
        if let restoredMetadata {
            try member.disk.createDirectory(ClusterMember.directory)
            try member.disk.syncDirectory("/")
            try EmbeddedLog.write(
                restoredMetadata, to: "\(ClusterMember.directory)/metadata", on: member.disk,
                now: WallTime(timestamp: 0))
        }
        try member.start()
    }

    func createTopics() throws {
        let common = [("segment.ms", "\(1 << Int.random(in: 6...10, using: &generator))")]
        let compaction = [
            ("cleanup.policy", "compact"), ("min.cleanable.dirty.ratio", "0.01"),
            ("delete.retention.ms", Self.deleteRetentionMs),
        ]
        let factor = Int16(min(members.count, 3))
        try awaitHealth()
        for (topic, count, settings) in [(topics.compacted, 2, common + compaction), (topics.retained, 1, common)] {
            try client.createTopic(
                NewTopic(name: topic, partitionCount: Int32(count), replicationFactor: factor, configuration: settings))
        }
    }

    /// Throws if a broker may lead that lacks committed records.
    func checkDurability() throws {
        guard let metadata else { return }
        let hasChanged = metadata.update() || hasUnauditedMetadata
        hasUnauditedMetadata = false
        try audit.change { if hasChanged || $0.hasChanges { try $0.check(metadata.image) } }
        if hasChanged { try checkMetadata(metadata.image) }
    }

    /// Lets `checkDurability` pass over damaged replicas; nil ends that.
    func excuse(_ excuse: DurabilityAudit.Excuse?) {
        audit.change { $0.excuse = excuse }
        hasUnauditedMetadata = true
    }

    /// Ends all faults.
    func repair() throws {
        etcd.setAway(false)
        for member in members { try member.repair() }
    }

    /// Waits until every broker serves, and every replica is in sync. Internal topics of a cluster have three of them.
    func awaitHealth(except ignored: TopicPartition? = nil) throws {
        try driver.eventually("healing: \(name)") {
            if metadata?.update() == true { hasUnauditedMetadata = true }
            for member in members where !member.hasStarted || metadata?.image.brokers[member.node]?.isFenced == true {
                throw NotYet("broker \(member.id) does not serve")
            }
            for (partition, state) in try client.partitions() where partition != ignored {
                let wanted = partition.topic.hasPrefix("_") && isCluster ? 3 : 1
                guard state.leaderId < 0 || state.isrNodes.count < max(state.replicaNodes.count, wanted) else {
                    continue
                }
                throw NotYet(
                    "\(partition): leader \(state.leaderId), in sync \(state.isrNodes) of \(state.replicaNodes)")
            }
        }
    }

    func stop(_ member: ClusterMember) throws {
        guard member.hasStarted, !member.isPaused, member.diskTrouble == nil,
            let isClean = member.broker?.stop(within: .seconds(5))
        else { return member.kill() }
        guard try driver.wait(atMost: .seconds(60), until: { isClean() != nil }) else {
            throw ModelFailure("stop: broker \(member.id) does not stop")
        }
        member.close(isClean: isClean() == true)
    }
}

// MARK: - Writers

extension Site {
    /// Starts one writer without transactions, and two with them.
    func startWriters(noting history: Shared<RecordHistory>, using generator: inout SeededGenerator) throws
        -> [SiteClient]
    {
        var writers: [SiteClient] = []
        for number in 0..<3 {
            let writer = try SiteClient(on: 200 + number, bootstrap: members.map(\.id), driver, seed: generator.next())
            let id = number == 0 ? nil : "writer\(number)"
            writer.post { [partitions, seed = generator.next()] links in
                RecordWriter(links, history, to: partitions, transactionalID: id, seed: seed).run()
            }
            writers.append(writer)
        }
        return writers
    }

    /// Pauses the writers, and waits until they have finished and the site is healthy.
    func settle(_ history: Shared<RecordHistory>) throws {
        history.change { $0.isPaused = true }
        try awaitHealth()
        guard try driver.wait(atMost: .seconds(120), until: { history.change { $0.busyWriters == 0 } }) else {
            throw ModelFailure("settling: a writer does not finish")
        }
    }
}

// MARK: - Reading

extension Site {
    /// The internal topics are compacted too.
    func isCompacted(_ partition: TopicPartition) -> Bool { partition.topic != topics.retained }

    /// Every replica serves all that was committed and not deleted, and nothing else. The writers have to be at rest.
    func compareReplicas(with history: Shared<RecordHistory>) throws {
        for partition in partitions {
            try driver.eventually("reading") {
                let bounds = try client.bounds(of: partition)
                guard let state = try client.partitions()[partition] else {
                    throw NotYet("\(partition) is unknown")
                }
                for broker in state.replicaNodes {
                    let read = try CommittedRead(of: partition, bounds, isStable: true, on: broker, client)
                    let place = "\(partition) on broker \(broker)"
                    let start = max(read.logStartOffset, bounds.lowerBound)
                    try history.change { history in
                        try history.take(read, of: partition, from: place)
                        try history.checkNothingIsLost(
                            read, of: partition, from: start, isCompacted: isCompacted(partition), in: place)
                        try history.checkDeletions(read, of: partition, in: place)
                    }
                }
            }
        }
    }
}

// MARK: - Deleting records

extension Site {
    private var retained: TopicPartition { TopicPartition(topic: topics.retained, partition: 0) }

    func deleteSomeRecords(noting history: Shared<RecordHistory>, using generator: inout SeededGenerator) throws {
        let bounds = try client.bounds(of: retained)
        let offset = Int64.random(in: bounds.lowerBound...bounds.upperBound, using: &generator)
        try deleteRecords(before: offset, noting: history)
    }

    func deleteRecords(before offset: Int64, noting history: Shared<RecordHistory>) throws {
        driver.note("the records of \(retained) before \(offset) are deleted")
        changeDeletions(in: history) { $0.allowedStart = max($0.allowedStart, offset) }
        try client.deleteRecords(of: retained, before: offset)
        changeDeletions(in: history) { $0.acknowledgedStart = max($0.acknowledgedStart, offset) }
    }

    func limitRetention(noting history: Shared<RecordHistory>, using generator: inout SeededGenerator) throws {
        changeDeletions(in: history) { $0.allowedStart = .max }
        let limits = [("retention.bytes", "4000"), ("retention.ms", "3000"), ("retention.ms", "-1")]
        let (name, value) = limits[Int.random(in: limits.indices, using: &generator)]
        try client.set(name, value, of: .topic(topics.retained))
    }

    private func changeDeletions(in history: Shared<RecordHistory>, _ change: (inout RecordHistory.Deletions) -> Void) {
        history.change { [retained] in change(&$0.deletions[retained, default: .init()]) }
    }
}

// MARK: - Growing and shrinking

extension Site {
    /// Does what `martlet cluster grow` does, starts two more brokers, and gives every topic three replicas.
    func grow() throws {
        driver.note("\(name) grows")
        try driver.eventually("growing") {
            try client.set("martlet.metadata.store", GrowthMachine.store, of: .broker(brokers[0]))
        }
        metadata = CurrentMetadata(of: "test", in: etcd)
        for _ in 0..<2 { try addMember() }
        try driver.eventually("growing") {
            for partition in try client.partitions().keys.sorted() where !partition.topic.hasPrefix("_") {
                try client.move(partition, to: brokers.shuffled(using: &generator))
            }
        }
    }

    /// Does what `martlet cluster shrink` does.
    func shrink() throws {
        driver.note("\(name) shrinks")
        let (first, others) = (brokers[0], members.dropFirst())
        try driver.eventually("shrinking") {
            let elsewhere = try client.partitions().filter { $0.value.replicaNodes != [first] }.keys.sorted()
            for partition in elsewhere { try client.move(partition, to: [first]) }
            guard elsewhere.isEmpty else { throw NotYet("\(elsewhere) are on other brokers") }
        }
        for member in others { try stop(member) }
        members.removeLast(others.count)
        for id in others.map(\.node.rawValue) {
            try driver.eventually("shrinking") {
                try client.call { $0.client.admin.cluster.unregisterBroker(id, completion: $1) }
            }
        }
        metadata = nil
        try driver.eventually("shrinking") { try client.set("martlet.metadata.store", nil, of: .broker(first)) }
    }
}
