import Bytes
import KafkaClientCore
import KafkaProtocolMore
import Mirroring
import Runtime

extension CombinedModelRun {
    /// What an operator does, or what happens to a machine. Faults last until `repair`.
    enum Operation: CaseIterable {
        case kill, losePower, restart, pause, isolate, etcdAway
        /// Only one broker of a site is left, while `min.insync.replicas` is lowered.
        case lowerMinimum
        case slowDisk, fullDisk, brieflyFullDisk, failingDisk
        case move
        /// A partition is moved off a broker that is down, and back.
        case moveAwayAndBack
        case deleteRecords, changeSetting, limitRetention
        case throttleMirror, pauseMirror
        case addToCatalog, removeFromCatalog
    }

    /// A request may fail because of the faults that are there. That is noted, and the run goes on.
    func perform(_ operation: Operation) throws {
        let index = Int.random(in: sites.indices, using: &generator)
        let (site, member) = (sites[index], any(sites[index].members))
        driver.note("\(operation): \(site.name), broker \(member.id)")
        do {
            switch operation {
            case .kill: member.kill()
            case .losePower: member.losePower(using: &generator)
            case .restart:
                try site.stop(member)
                try member.start()
            case .pause: member.isPaused = true
            case .isolate:
                driver.simulation.withNetworkFaults { $0.isolate(member.address) }
                member.setCutOff(true)
            case .etcdAway: site.etcd.setAway(true)
            case .lowerMinimum: try lowerMinimum(in: site, leaving: member)
            case .slowDisk: trouble(member, .slow(.milliseconds(Int64.random(in: 6...60, using: &generator))))
            case .fullDisk: trouble(member, .full)
            case .brieflyFullDisk: trouble(member, .brieflyFull(seed: generator.next()))
            case .failingDisk: trouble(member, .failing)
            case .move: try move(anyPartition(in: site), in: site)
            case .moveAwayAndBack: try moveAwayAndBack(anyPartition(in: site), from: member, in: site)
            case .deleteRecords: try deleteRecords(in: site)
            case .changeSetting: try changeSetting(in: site)
            case .limitRetention: try limitRetention(in: site)
            case .throttleMirror: try throttleMirror(in: site)
            case .pauseMirror: try alterMirror(in: site, ["state": "paused"])
            case .addToCatalog: try catalogs[index].add(any(Catalog.Kind.allCases), in: life, through: member, driver)
            case .removeFromCatalog:
                try catalogs[index].remove(any(Catalog.Kind.allCases), in: life, through: member, driver)
            }
        } catch let obstacle as NotYet {
            driver.note("\(operation) fails: \(obstacle.reason)")
        }
    }

    private func any<Element>(_ elements: [Element]) -> Element {
        elements[Int.random(in: elements.indices, using: &generator)]
    }

    /// Of any topic, also of a copy or an internal one.
    private func anyPartition(in site: Site) throws -> TopicPartition {
        let all = try site.client.partitions().keys.sorted()
        guard !all.isEmpty else { throw NotYet("a broker knows no topic") }
        return any(all)
    }

    private func trouble(_ member: ClusterMember, _ trouble: ClusterMember.DiskTrouble) {
        if member.hasStarted, member.diskTrouble == nil { member.diskTrouble = trouble }
    }

    private func move(_ partition: TopicPartition, in site: Site) throws {
        let count = partition.topic.hasPrefix("_") ? 3 : Int.random(in: 1...3, using: &generator)
        let replicas = Array(site.brokers.shuffled(using: &generator).prefix(count))
        driver.note("\(partition) moves to \(replicas)")
        try site.client.move(partition, to: replicas)
    }

    private func moveAwayAndBack(_ partition: TopicPartition, from member: ClusterMember, in site: Site) throws {
        let others = site.brokers.filter { $0 != member.node.rawValue }.shuffled(using: &generator).prefix(2)
        guard others.count == 2, !partition.topic.hasPrefix("_") else { return }
        driver.note("\(partition) moves to \(others), and back")
        member.kill()
        try site.client.move(partition, to: Array(others))
        try driver.pass(.seconds(Int64.random(in: 1...10, using: &generator)))
        try site.client.move(partition, to: [member.node.rawValue] + others)
    }

    private func lowerMinimum(in site: Site, leaving member: ClusterMember) throws {
        for other in site.members where other !== member {
            try site.stop(other)
            try passSome()
        }
        let value = any(["1", "1", "2"])
        try site.client.set("min.insync.replicas", value, of: .topic(site.topics.retained))
        try alterMirror(in: site, ["topic.min.insync.replicas": value])
    }

    private func deleteRecords(in site: Site) throws {
        let partition = TopicPartition(topic: site.topics.retained, partition: 0)
        let bounds = try site.client.bounds(of: partition)
        let offset = Int64.random(in: bounds.lowerBound...bounds.upperBound, using: &generator)
        driver.note("the records of \(partition) before \(offset) are deleted")
        changeDeletions(of: partition) { $0.allowedStart = max($0.allowedStart, offset) }
        try site.client.deleteRecords(of: partition, before: offset)
        changeDeletions(of: partition) { $0.acknowledgedStart = max($0.acknowledgedStart, offset) }
    }

    private func limitRetention(in site: Site) throws {
        changeDeletions(of: TopicPartition(topic: site.topics.retained, partition: 0)) { $0.allowedStart = .max }
        let (name, value) = any([("retention.bytes", "4000"), ("retention.ms", "3000"), ("retention.ms", "-1")])
        try site.client.set(name, value, of: .topic(site.topics.retained))
    }

    private func changeDeletions(of partition: TopicPartition, _ change: (inout RecordHistory.Deletions) -> Void) {
        history.change { change(&$0.deletions[partition, default: .init()]) }
    }

    private func changeSetting(in site: Site) throws {
        let (name, values) = any([
            ("min.insync.replicas", ["1", "2", "3"]), ("segment.ms", ["50", "5000"]),
            ("index.interval.bytes", ["1", "4096"]), ("min.compaction.lag.ms", ["0", "500"]),
        ])
        let (topic, value) = (any([site.topics.compacted, site.topics.retained]), any(values))
        driver.note("\(topic) gets \(name)=\(value)")
        try site.client.set(name, value, of: .topic(topic))
    }

    /// Lasts until the mirror's fetches are further apart than the source keeps its markers.
    private func throttleMirror(in site: Site) throws {
        guard mirrors.contains(where: { $0.target === site }) else { return }
        try alterMirror(in: site, ["bytes.per.second": any(["500", "2000", "5000"])])
        try driver.pass(.seconds(Int64.random(in: 4...16, using: &generator)))
    }

    private func alterMirror(in site: Site, _ settings: [String: String?]) throws {
        for (source, target) in mirrors where target === site {
            try site.client.send(MirrorCommand(.alter, source.name, settings: settings))
        }
    }
}
