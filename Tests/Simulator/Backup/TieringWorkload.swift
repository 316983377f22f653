import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaProtocol
import MartletModelSupport
import MartletRuntime

/// Makes a site's topic with retention a tiered one, and checks what its replicas serve.
final class TieringWorkload {
    private let site: Site
    private let history: Shared<RecordHistory>
    private let driver: SimulationDriver
    private var generator: SeededGenerator

    init(in site: Site, history: Shared<RecordHistory>, _ driver: SimulationDriver, seed: UInt64) {
        self.site = site
        self.history = history
        self.driver = driver
        generator = SeededGenerator(seed: seed)
    }

    private var partition: TopicPartition { TopicPartition(topic: site.topics.retained, partition: 0) }

    /// - Parameter topic: nil for the site's own.
    func enable(_ topic: String? = nil) throws {
        let topic = topic ?? partition.topic
        let localBytes = generator.chance(0.7) ? "0" : "2000"
        driver.note("\(topic) is tiered, and keeps \(localBytes) bytes on the disks")
        try site.client.set("local.retention.bytes", localBytes, of: .topic(topic))
        try site.client.set("remote.storage.enable", "true", of: .topic(topic))
    }

    /// Ends local retention until the next `enable`, and deletes the records that may have left a disk.
    func keepAllRecordsOnDisks() throws {
        try driver.eventually("tiering") {
            try site.client.set("local.retention.bytes", nil, of: .topic(partition.topic))
            try driver.pass(.seconds(1))
            try site.deleteRecords(before: site.client.bounds(of: partition).upperBound, noting: history)
        }
    }

    /// Turns tiering off and on again, which deletes the records that have left the disks.
    func disableBriefly() throws {
        driver.note("\(partition.topic) is no longer tiered")
        history.change { [partition] in $0.deletions[partition, default: .init()].allowedStart = .max }
        try site.client.set("remote.log.delete.on.disable", "true", of: .topic(partition.topic))
        try site.client.set("remote.storage.enable", "false", of: .topic(partition.topic))
        try driver.pass(.milliseconds(1 << Int64.random(in: 0...10, using: &generator)))
        try enable()
    }

    /// Reads one replica from its start while faults go on. It may fail, but must not serve anything wrong.
    func readDuringFaults() throws {
        let bounds = try site.client.bounds(of: partition)
        guard let broker = try site.client.partitions()[partition]?.isrNodes.randomElement(using: &generator) else {
            return
        }
        let read = try CommittedRead(of: partition, bounds, isStable: false, on: broker, site.client)
        try history.change { try $0.take(read, of: partition, from: "\(partition) on broker \(broker)") }
    }

    /// Every in-sync replica serves all records that nobody has deleted. The writers have to be at rest.
    func compare() throws {
        try driver.eventually("tiering") {
            let bounds = try site.client.bounds(of: partition)
            for broker in try site.client.partitions()[partition]?.isrNodes ?? [] {
                let localStart = try site.client.logStartOffset(of: partition, on: broker, isLocal: true)
                let read = try CommittedRead(of: partition, bounds, isStable: true, on: broker, site.client)
                try check(read, from: max(read.logStartOffset, bounds.lowerBound), "\(partition) on broker \(broker)")
                driver.note("broker \(broker) has served \(bounds), and has the offsets from \(localStart) on its disk")
            }
            let view: CommittedRead.ConsoleView = generator.chance(0.5) ? .newestMatches : .pages
            let shown = try CommittedRead(of: partition, as: view, site.client)
            try check(shown, from: shown.logStartOffset, "\(partition) in the console")
        }
    }

    private func check(_ read: CommittedRead, from start: Int64, _ place: String) throws {
        try history.change { history in
            try history.take(read, of: partition, from: place)
            try history.checkNothingIsLost(read, of: partition, from: start, isCompacted: false, in: place)
            try history.checkDeletions(read, of: partition, in: place)
        }
    }
}
