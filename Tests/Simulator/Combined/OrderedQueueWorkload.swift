import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletModelSupport
import MartletRecords
import MartletRuntime

/// A share group with an order by key and with delays, over a topic of its own. In half of the runs its dead records
/// block their keys, until the workload has them delivered again or skipped.
final class OrderedQueueWorkload {
    private static let producerMachine = 245
    private static let workerMachines = [246, 247]

    private let site: Site
    private let topic: String
    private let group: String
    private let deadLetters: TopicPartition
    private let history = Shared(OrderedQueueHistory())
    private var clients: [SiteClient] = []
    private var generator: SeededGenerator

    private var partitions: [TopicPartition] { (0..<2).map { TopicPartition(topic: topic, partition: $0) } }

    init(in site: Site, _ driver: SimulationDriver, seed: UInt64) throws {
        self.site = site
        topic = "\(site.name).mails"
        group = "\(site.name).mailers"
        deadLetters = TopicPartition(topic: "dlq.\(topic)", partition: 0)
        generator = SeededGenerator(seed: seed)
        try createTopicsAndGroup()
        let bootstrap = site.members.map(\.id)
        let producer = try SiteClient(on: Self.producerMachine, bootstrap: bootstrap, driver, seed: generator.next())
        producer.post { [history, topic, seed = generator.next()] links in
            MailProducer(links, history, topic: topic, seed: seed).run()
        }
        clients.append(producer)
        for machine in Self.workerMachines {
            let worker = try SiteClient(on: machine, bootstrap: bootstrap, driver, seed: generator.next())
            worker.post { [history, group, topic, seed = generator.next()] links in
                let consumer = ShareConsumer(client: links.client, group: group, topics: [topic])
                MailWorker(links, consumer, history, seed: seed).run()
            }
            clients.append(worker)
        }
    }

    deinit { for client in clients { client.kill() } }

    private func createTopicsAndGroup() throws {
        let replicas = Int16(min(site.members.count, 3))
        try site.client.createTopic(NewTopic(name: topic, partitionCount: 2, replicationFactor: replicas))
        let optIn = ("errors.deadletterqueue.group.enable", "true")
        try site.client.createTopic(
            NewTopic(name: deadLetters.topic, partitionCount: 1, replicationFactor: replicas, configuration: [optIn]))
        let settings = [
            ("share.auto.offset.reset", "earliest"), ("share.delivery.count.limit", "10"),
            ("errors.deadletterqueue.topic.name", deadLetters.topic), ("martlet.share.retry.backoff.ms", "100"),
            ("martlet.share.retry.backoff.max.ms", "200"), ("martlet.share.order", "key"),
            ("martlet.share.order.on.dead", generator.chance(0.5) ? "block" : "continue"),
            ("martlet.share.delay.max.ms", "60000"),
        ]
        for (name, value) in settings { try site.client.set(name, value, of: .group(group)) }
    }

    func setProducing(_ isProducing: Bool) { history.change { $0.isProducing = isProducing } }

    /// Every job is accepted or has a dead letter, and none was delivered early or out of its key's order.
    ///
    /// - Throws: `NotYet` while jobs are unfinished.
    func compare() throws {
        if let failure = history.change({ $0.failure }) { throw failure }
        guard history.change({ $0.unconfirmedCount == 0 }) else { throw NotYet("jobs are being written") }
        try resolveBlockingRecords()
        try site.client.checkIsAtEnd(shareGroup: group, of: partitions)
        let dead = Set(try site.client.readDeadLetters(in: [deadLetters]).map(\.job))
        let jobs = try site.client.readRecords(in: partitions) { record, partition in
            (name: "\(partition)@\(record.offset)", key: record.key.map(Array.init))
        }
        let history = history.change { $0 }
        var previousByKey: [[UInt8]: String] = [:]
        for job in jobs {
            guard history.jobs[job.name]?.wasAccepted == true || dead.contains(job.name) else {
                throw ModelFailure("ordered queue: \(job.name) is neither accepted nor dead")
            }
            guard let key = job.key, history.jobs[job.name] != nil else { continue }
            if let previous = previousByKey.updateValue(job.name, forKey: key) {
                try history.checkOrder(of: previous, before: job.name, isDead: dead.contains(previous))
            }
        }
    }

    private func resolveBlockingRecords() throws {
        for (partition, progress) in try site.client.progress(ofShareGroup: group) {
            for blocked in progress.details?.deferral?.blockedKeys ?? [] where blocked.reason == .dead {
                // A redelivery whose response is lost would be repeated after its key has gone on.
                let isFirstAttempt = history.change { $0.resolved.insert("\(partition)@\(blocked.offset)").inserted }
                let action: DeadRecordAction = isFirstAttempt && generator.chance(0.5) ? .redeliver : .skip
                try site.client.call { [group, offset = blocked.offset] links, done in
                    links.client.admin.groups.resolve(
                        recordAt: offset, of: partition, in: group, by: action, completion: done)
                }
            }
        }
    }
}

/// What the producer and the workers have done. Jobs are named like `topic-0@17`.
private struct OrderedQueueHistory {
    struct Job {
        let firstReceived: MonotonicTime
        /// When the last fetch was sent that has brought it.
        var lastFetched: MonotonicTime
        /// When a worker has first tried to accept or reject it.
        var firstEnded: MonotonicTime?
        /// Also if the acknowledgement has failed.
        var wasAccepted = false
    }

    var isProducing = true
    var unconfirmedCount = 0
    var jobs: [String: Job] = [:]
    var resolved: Set<String> = []
    var failure: ModelFailure?

    /// Checks two delivered jobs of one key. A dead one may have used up its deliveries without an acknowledgement.
    func checkOrder(of earlierName: String, before laterName: String, isDead: Bool) throws {
        guard let earlier = jobs[earlierName], let later = jobs[laterName] else { return }
        guard isDead || earlier.firstEnded ?? .distantFuture <= later.firstReceived else {
            throw ModelFailure("ordered queue: \(laterName) is delivered before \(earlierName) is finished")
        }
        guard earlier.lastFetched <= later.firstReceived else {
            throw ModelFailure("ordered queue: \(earlierName) is delivered again after \(laterName)")
        }
    }
}

/// Writes some jobs now and then. Half have one of a few keys, and half have a time.
private final class MailProducer {
    private let links: SiteClient.Links
    private let history: Shared<OrderedQueueHistory>
    private let producer: Producer
    private let topic: String
    private var generator: SeededGenerator

    init(_ links: SiteClient.Links, _ history: Shared<OrderedQueueHistory>, topic: String, seed: UInt64) {
        self.links = links
        self.history = history
        self.topic = topic
        generator = SeededGenerator(seed: seed)
        var configuration = ProducerConfiguration()
        configuration.deliveryTimeout = .seconds(10)
        configuration.metadataTimeout = .seconds(10)
        producer = Producer(client: links.client, configuration: configuration)
    }

    func run() {
        if history.change({ $0.isProducing && $0.unconfirmedCount == 0 && $0.jobs.count < 2_000 }) {
            for _ in 0..<Int.random(in: 1...12, using: &generator) { sendJob() }
        }
        _ = links.loop.schedule(after: .milliseconds(.random(in: 100...1_000, using: &generator))) { [self] in run() }
    }

    private func sendJob() {
        let key = generator.chance(0.5) ? nil : [UInt8.random(in: 0..<16, using: &generator)]
        var headers: [RecordHeader] = []
        if generator.chance(key == nil ? 0.8 : 0.2) {
            // Round times, so that many jobs have the same.
            let time = (links.loop.wallTime.timestamp + .random(in: 0...10_000, using: &generator)) / 2_000 * 2_000
            headers.append(RecordHeader(key: DeliverAtHeader.name, value: DeliverAtHeader.value(for: time)))
        }
        history.change { $0.unconfirmedCount += 1 }
        producer.send(ProducerRecord(topic: topic, key: key, value: [], headers: headers)) { [history] _ in
            history.change { $0.unconfirmedCount -= 1 }
        }
    }
}

/// Takes some jobs, and after a while accepts, releases, rejects or forgets each.
private final class MailWorker: ShareConsumerDelegate {
    private let links: SiteClient.Links
    private let consumer: ShareConsumer
    private let history: Shared<OrderedQueueHistory>
    private var generator: SeededGenerator
    private var held: [String: ShareReceipt] = [:]

    init(_ links: SiteClient.Links, _ consumer: ShareConsumer, _ history: Shared<OrderedQueueHistory>, seed: UInt64) {
        self.links = links
        self.consumer = consumer
        self.history = history
        generator = SeededGenerator(seed: seed)
        consumer.delegate = self
    }

    func run() {
        consumer.demand = .random(in: 1...20, using: &generator)
        _ = links.loop.schedule(after: .milliseconds(.random(in: 20...300, using: &generator))) { [self] in
            acknowledge()
        }
    }

    func shareConsumer(_ consumer: ShareConsumer, received record: ConsumedRecord, _ receipt: ShareReceipt) {
        let name = "\(receipt.partition)@\(receipt.offset)"
        held[name] = receipt
        let header = record.headers.first { $0.key.elementsEqual(DeliverAtHeader.name.utf8) }
        let remainingMs = (header?.value.flatMap(DeliverAtHeader.time) ?? 0) - links.loop.wallTime.timestamp
        history.change { [now = links.loop.now] history in
            if remainingMs > 0 { history.failure = ModelFailure("ordered queue: \(name) is \(remainingMs) ms early") }
            var job = history.jobs[name] ?? OrderedQueueHistory.Job(firstReceived: now, lastFetched: receipt.fetchedAt)
            job.lastFetched = max(job.lastFetched, receipt.fetchedAt)
            history.jobs[name] = job
        }
    }

    func shareConsumer(_ consumer: ShareConsumer, finished partition: TopicPartition) {
        if !held.isEmpty { consumer.demand = 0 }
    }

    func shareConsumer(_ consumer: ShareConsumer, warned error: ClientError) {}

    func shareConsumer(_ consumer: ShareConsumer, failed error: ClientError) {
        history.change { $0.failure = ModelFailure("ordered queue: a worker fails: \(error)") }
    }

    private func acknowledge() {
        for (name, receipt) in exchange(&held, with: [:]) where !generator.chance(0.01) {
            let type: AcknowledgeType = generator.chance(0.15) ? .release : generator.chance(0.03) ? .reject : .accept
            consumer.acknowledge(receipt, as: type)
            guard type != .release else { continue }
            history.change { [now = links.loop.now] history in
                if history.jobs[name]?.firstEnded == nil { history.jobs[name]?.firstEnded = now }
                if type == .accept { history.jobs[name]?.wasAccepted = true }
            }
        }
        consumer.flush { [self] _ in run() }
    }
}
