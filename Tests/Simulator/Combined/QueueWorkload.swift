import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletModelSupport
import MartletRecords
import MartletRuntime

/// A share group that reads the committed records of a site's topics, with pauses between retries and with dead letters.
final class QueueWorkload {
    /// The brokers' settings that let the locks of forgotten records end soon.
    static let shortLocks = [
        "group.share.record.lock.duration.ms": "2000", "group.share.min.record.lock.duration.ms": "1000",
    ]

    private let site: Site
    let group: String
    private let deadLetters: TopicPartition
    private let history = Shared(QueueHistory())
    private var workers: [SiteClient] = []

    /// Returns when the group has its start positions, which are the ends of the logs.
    init(in site: Site, firstMachine: Int, _ driver: SimulationDriver, using generator: inout SeededGenerator) throws {
        self.site = site
        group = "\(site.name).queue"
        deadLetters = TopicPartition(topic: "dlq.\(site.name)", partition: 0)
        try site.client.createTopic(
            NewTopic(
                name: deadLetters.topic, partitionCount: 1, replicationFactor: Int16(min(site.members.count, 3)),
                configuration: [("errors.deadletterqueue.group.enable", "true")]))
        let settings = [
            ("share.isolation.level", "read_committed"), ("share.delivery.count.limit", "3"),
            ("errors.deadletterqueue.topic.name", deadLetters.topic),
            ("errors.deadletterqueue.copy.record.enable", "\(generator.chance(0.5))"),
            ("martlet.share.retry.backoff.ms", generator.chance(0.5) ? "0" : "300"),
        ]
        for (name, value) in settings { try site.client.set(name, value, of: .group(group)) }
        for machine in firstMachine..<firstMachine + 2 {
            workers.append(
                try SiteClient(on: machine, bootstrap: site.members.map(\.id), driver, seed: generator.next()))
            workers.last?.post { [history, group, topics = site.topics, seed = generator.next()] in
                QueueWorker(
                    $0, ShareConsumer(client: $0.client, group: group, topics: [topics.compacted, topics.retained]),
                    history, seed: seed
                ).run()
            }
        }
        try driver.eventually("queue") { try site.client.checkIsAtEnd(shareGroup: group, of: site.partitions) }
    }

    deinit { for worker in workers { worker.kill() } }

    /// Every committed record that nothing may remove is accepted or has a dead letter, and no aborted one was delivered.
    func compare(with written: Shared<RecordHistory>) throws {
        if let failure = history.change({ $0.failure }) { throw failure }
        try site.client.checkIsAtEnd(shareGroup: group, of: site.partitions)
        let dead = Set(try site.client.readDeadLetters(in: [deadLetters]).map(\.job))
        let history = history.change { $0 }
        let written = written.change { $0 }
        for partition in site.partitions {
            for offset in written.lastingOffsets(of: partition, isCompacted: partition.topic == site.topics.compacted) {
                let place = "\(partition)@\(offset)"
                guard history.accepted.contains(place) || dead.contains(place) else {
                    throw ModelFailure("queue: \(place) is neither accepted nor dead")
                }
            }
        }
        for number in history.delivered where written.outcomes[written.records[number].transaction] == .aborted {
            throw ModelFailure("queue: record \(number) was aborted, and delivered")
        }
    }
}

/// What the workers have seen and done. Places are like `topic-0@17`.
private struct QueueHistory {
    /// Numbers in the `RecordHistory`.
    var delivered: Set<Int> = []
    /// Also if the acknowledgement has failed.
    var accepted: Set<String> = []
    /// When an accept or a reject was confirmed.
    var finished: [String: MonotonicTime] = [:]
    var failure: ModelFailure?
}

/// Takes some records, and after a while accepts, releases, rejects or forgets each.
private final class QueueWorker: ShareConsumerDelegate {
    private let links: SiteClient.Links
    private let consumer: ShareConsumer
    private let history: Shared<QueueHistory>
    private var generator: SeededGenerator
    private var held: [String: (receipt: ShareReceipt, number: Int)] = [:]

    init(_ links: SiteClient.Links, _ consumer: ShareConsumer, _ history: Shared<QueueHistory>, seed: UInt64) {
        (self.links, self.consumer, self.history, generator) = (links, consumer, history, SeededGenerator(seed: seed))
        consumer.delegate = self
    }

    func run() {
        consumer.demand = .random(in: 1...40, using: &generator)
        _ = links.loop.schedule(after: .milliseconds(1 << Int64.random(in: 4...9, using: &generator))) { [self] in
            acknowledge()
        }
    }

    func shareConsumer(_ consumer: ShareConsumer, received record: ConsumedRecord, _ receipt: ShareReceipt) {
        let (place, number) = (
            "\(receipt.partition)@\(receipt.offset)", CommittedRead.row(record, receipt.partition).number
        )
        held[place] = (receipt, number)
        history.change {
            $0.delivered.insert(number)
            if $0.finished[place] ?? .distantFuture < receipt.fetchedAt {
                $0.failure = ModelFailure("queue: \(place) is delivered after its acknowledgement")
            }
        }
    }

    func shareConsumer(_ consumer: ShareConsumer, finished partition: TopicPartition) {
        if !held.isEmpty { consumer.demand = 0 }
    }

    func shareConsumer(_ consumer: ShareConsumer, warned error: ClientError) {}

    func shareConsumer(_ consumer: ShareConsumer, failed error: ClientError) {
        history.change { $0.failure = ModelFailure("queue: a worker fails: \(error)") }
    }

    /// Every seventh record is never accepted.
    private func acknowledge() {
        var ended: [String] = []
        for (place, (receipt, number)) in exchange(&held, with: [:]) where !generator.chance(0.01) {
            let type: AcknowledgeType = generator.chance(0.1) ? .release : number.isMultiple(of: 7) ? .reject : .accept
            consumer.acknowledge(receipt, as: type, reason: type == .reject ? "job \(number) is bad" : nil)
            if type == .accept { history.change { $0.accepted.insert(place) } }
            if type != .release { ended.append(place) }
        }
        consumer.flush { [self] result in
            for place in ended where (try? result.get()) != nil {
                history.change { [now = links.loop.now] in $0.finished[place] = now }
            }
            run()
        }
    }
}
