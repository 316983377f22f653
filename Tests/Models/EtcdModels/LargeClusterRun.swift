import MartletBytes
import MartletClocks
import MartletConfiguration
import MartletController
import MartletEtcdStore
import MartletKafkaMessages
import MartletMetadata
import MartletModelSupport

/// The control plane of a large cluster: each broker has its own metadata log, image and controller, over one model of etcd.
/// There are no logs of partitions, and no faults of the network.
package final class LargeClusterRun {
    /// What one step has cost.
    package struct Step {
        package let name: String
        /// The metadata records that it has stored.
        package let records: Int64
        /// Simulated milliseconds until all brokers had them. Computing takes no simulated time.
        package let milliseconds: Int64
    }

    private static let rackCount = 3
    private static let partitionsOfTopic = 500
    private static let timeoutMs: Int64 = 120_000

    private let etcd = EtcdModelCluster(seed: 1)
    private let configuration: BrokerConfiguration
    private let partitionCount: Int
    private var brokers: [DecidingBroker] = []
    private var image: ClusterImage { brokers[0].follower.image }

    /// - Parameters:
    ///   - brokerCount: at least 6.
    ///   - partitionCount: is rounded down to topics of 500 partitions, which have three replicas.
    package init(brokerCount: Int, partitionCount: Int) throws {
        configuration = try BrokerConfiguration(ConfigurationInput())
        self.partitionCount = partitionCount
        brokers = (0..<brokerCount).map { DecidingBroker(NodeID(Int32($0 + 1)), etcd, configuration) }
    }

    /// - Throws: a `ModelFailure` if a change is not stored, a partition has no leader, or two brokers disagree.
    package func run(report: (Step) -> Void) throws {
        let last = brokers[brokers.count - 1]
        let brokersOfOneRack = brokers.filter { rack(of: $0) == rack(of: brokers[1]) }
        report(try step("the brokers register") { try found() })
        report(try step("the topics are created") { try createTopics() })
        report(try step("a broker dies") { fence([last]) })
        report(try step("it is in sync again") { try bringBack([last]) })
        report(try step("a rack dies") { fence(brokersOfOneRack) })
        report(try step("it is in sync again") { try bringBack(brokersOfOneRack) })
        report(try step("a new broker reads a snapshot") { try addBrokerAfterSnapshot() })
        guard brokers.allSatisfy({ $0.follower.image == image }) else { throw ModelFailure("the images differ") }
        guard count(where: { $0.inSyncReplicas.count < 3 }) == 0 else { throw ModelFailure("replicas are not in sync") }
    }

    private func step(_ name: String, _ body: () throws -> Void) throws -> Step {
        let firstOffset = image.position.offset
        let start = etcd.clock.now
        try body()
        try settle()
        guard count(where: { $0.leader == .none }) == 0 else { throw ModelFailure("\(name): leaders are missing") }
        return Step(name: name, records: image.position.offset - firstOffset, milliseconds: etcd.clock.now - start)
    }

    /// Waits until all decisions are stored, and all brokers have read them.
    private func settle() throws {
        let deadline = etcd.clock.now + LargeClusterRun.timeoutMs
        while !brokers.allSatisfy({ $0.isIdle && $0.follower.image.position == image.position }) {
            guard etcd.clock.now < deadline else { throw ModelFailure("the brokers do not come to rest") }
            etcd.clock.advance(by: 1)
        }
        if let failure = brokers.lazy.compactMap(\.failure).first { throw failure }
    }

    private func count(where matches: (PartitionState) -> Bool) -> Int {
        image.topics.all.reduce(0) { $0 + $1.partitions.count(where: matches) }
    }

    private func rack(of broker: DecidingBroker) -> String {
        "rack-\(Int(broker.id.rawValue) % LargeClusterRun.rackCount)"
    }

    // MARK: Steps

    private func found() throws {
        try settle()
        brokers[0].decide { $0.bootstrap(isShared: true).records }
        try settle()
        try start(brokers)
    }

    /// Registers and unfences all of them at the same time.
    private func start(_ starting: [DecidingBroker]) throws {
        for broker in starting {
            var registration = BrokerRegistration(
                brokerId: broker.id, incarnationId: UUID.random(using: &etcd.generator),
                endpoints: [BrokerEndpoint(listener: "PLAINTEXT", host: "localhost", port: 9092, securityProtocol: 0)],
                rack: rack(of: broker), logDirectories: [UUID(high: 1, low: UInt64(broker.id.rawValue))])
            registration.isFenced = true
            broker.decide { [registration] in $0.registerBroker(registration).records }
        }
        try settle()
        for broker in starting {
            broker.decide { [id = broker.id] in $0.unfenceBroker(id, epoch: $0.image.epoch(of: id)).records }
        }
        try settle()
    }

    private func createTopics() throws {
        let topicCount = partitionCount / LargeClusterRun.partitionsOfTopic
        let topicsInRequest = Controller.maximumPartitionsPerRequest / LargeClusterRun.partitionsOfTopic
        for first in stride(from: 0, to: topicCount, by: topicsInRequest) {
            var request = CreateTopicsRequest()
            request.topics = (first..<min(first + topicsInRequest, topicCount)).map { number in
                var topic = CreateTopicsRequest.CreatableTopic()
                topic.name = "topic-\(number)"
                topic.numPartitions = Int32(LargeClusterRun.partitionsOfTopic)
                topic.replicationFactor = 3
                return topic
            }
            brokers[0].decide { [etcd, request] in $0.createTopics(request, using: &etcd.generator).records }
            try settle()
        }
        guard image.topics.count == topicCount else { throw ModelFailure("topics were refused") }
    }

    private func fence(_ dead: [DecidingBroker]) {
        let registrations = dead.map { (id: $0.id, epoch: image.epoch(of: $0.id)) }
        brokers[0].decide { $0.fenceBrokers(registrations).records }
    }

    /// All leaders then ask for their full in-sync replicas at the same time.
    private func bringBack(_ returning: [DecidingBroker]) throws {
        try start(returning)
        let changes = Dictionary(grouping: inSyncExpansions(), by: \.leader)
        for broker in brokers {
            guard let own = changes[broker.id] else { continue }
            broker.decide { $0.alterPartitions(own).records }
        }
    }

    private func inSyncExpansions() -> [InSyncChange] {
        let image = image
        var changes: [InSyncChange] = []
        for topic in image.topics.all {
            for (index, state) in topic.partitions.enumerated() where state.inSyncReplicas.count < state.replicas.count
            {
                changes.append(
                    InSyncChange(
                        topicID: topic.id, partition: Int32(index), leader: state.leader,
                        brokerEpoch: image.epoch(of: state.leader), leaderEpoch: state.leaderEpoch,
                        partitionEpoch: state.partitionEpoch,
                        inSyncReplicas: state.replicas.map { (id: $0, epoch: image.epoch(of: $0)) }))
            }
        }
        return changes
    }

    private func addBrokerAfterSnapshot() throws {
        brokers[0].writeSnapshot()
        try settle()
        brokers.append(DecidingBroker(NodeID(Int32(brokers.count + 1)), etcd, configuration))
    }
}

/// A broker that follows the metadata, and makes a decision again until no other one overtakes it.
private final class DecidingBroker {
    let id: NodeID
    let follower = MetadataFollower()
    private(set) var failure: ModelFailure?
    private let etcd: EtcdModelCluster
    private let configuration: BrokerConfiguration
    private let log: EtcdMetadataLog
    private var isCaughtUp = false
    private var isBusy = false

    var isIdle: Bool { isCaughtUp && !isBusy }

    init(_ id: NodeID, _ etcd: EtcdModelCluster, _ configuration: BrokerConfiguration) {
        self.id = id
        self.etcd = etcd
        self.configuration = configuration
        let client = EtcdModelClient(etcd)
        client.isReliable = true
        log = EtcdMetadataLog(
            client, timers: client, random: SeededGenerator(seed: etcd.generator.next()),
            settings: EtcdMetadataLog.Settings(prefix: "/martlet/large/"))
        log.follow({ [follower] in follower.receive($0) }, caughtUp: { [unowned self] in isCaughtUp = true })
    }

    func decide(_ decision: @escaping (Controller) -> [MetadataRecord]) {
        isBusy = true
        let records = decision(Controller(configuration: configuration, image: follower.image))
        log.propose(records, behind: follower.newestEntry, now: WallTime(timestamp: etcd.clock.now)) { [self] outcome in
            switch outcome {
            case .overtaken: decide(decision)
            case .stored: finish(problem: nil)
            case .refused(let reason), .failed(let reason): finish(problem: reason)
            }
        }
    }

    func writeSnapshot() {
        isBusy = true
        log.writeSnapshot(of: follower.image, now: WallTime(timestamp: etcd.clock.now)) { [self] in
            finish(problem: $0)
        }
    }

    private func finish(problem: String?) {
        isBusy = false
        if let problem { failure = ModelFailure("broker \(id): \(problem)") }
    }
}

extension ClusterImage {
    fileprivate func epoch(of broker: NodeID) -> BrokerEpoch { brokers[broker]?.epoch ?? .unknown }
}
