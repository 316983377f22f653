import MartletAdminCore
import MartletBucketModels
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletMetadata
import MartletModelSupport
import MartletRemoteService
import MartletRemoteStorage
import MartletRuntime
import MartletServerAdmin

/// Gives a site a backup, disturbs its bucket, restores it into new sites, and checks what they serve.
final class BackupWorkload {
    /// The most frequent rounds and the shortest window that a seed can choose.
    static let shortRounds = ["martlet.remote.interval.ms": "100", "martlet.remote.restore.window.ms": "6000"]
    /// How many points `checkCuts` looks at.
    static let checkedCutCount = 5
    private static let url = "file:///simulated"
    private static let healthyLatencyMs: Int64 = 20

    let bucket = SimulatedBucket()
    /// For the brokers of the site.
    let settings: [String: String]
    private let windowMs: Int64
    private let driver: SimulationDriver
    private var generator: SeededGenerator
    /// Each restored site has machines of its own.
    private var nextMachine = 20
    private(set) var restoreCount = 0

    /// - Parameters:
    ///   - isLeisurely: whether rounds are rare, for a run with quiet periods of many minutes.
    ///   - fixedSettings: replace those that the seed chooses.
    init(isLeisurely: Bool = false, fixedSettings: [String: String] = [:], _ driver: SimulationDriver, seed: UInt64) {
        self.driver = driver
        generator = SeededGenerator(seed: seed)
        let intervalMs: Int64 = isLeisurely ? 20_000 : [100, 500, 3_000].randomElement(using: &generator) ?? 0
        let randomWindowMs: Int64 =
            isLeisurely ? 200_000 : [6_000, 20_000, 600_000].randomElement(using: &generator) ?? 0
        windowMs = fixedSettings["martlet.remote.restore.window.ms"].flatMap { Int64($0) } ?? randomWindowMs
        settings = [
            "martlet.remote.url": Self.url, "martlet.remote.interval.ms": "\(intervalMs)",
            "martlet.remote.restore.window.ms": "\(windowMs)",
        ].merging(fixedSettings) { $1 }
        // A healthy bucket is faster than the writers, even if each request uploads only 2 KiB.
        bucket.state.change { $0.longestLatencyMs = Self.healthyLatencyMs }
    }

    // MARK: Faults

    /// Lasts until `repair`.
    func disturbBucket() {
        var faults = BucketModel.Faults()
        if generator.chance(0.5) {
            driver.note("the bucket is away")
            faults.overload = 1
        } else {
            driver.note("the bucket is slow, and fails now and then")
            bucket.state.change { $0.longestLatencyMs = 200 }
            (faults.overload, faults.lostResponse, faults.lateArrival) = (0.1, 0.05, 0.05)
        }
        bucket.state.change { [faults] in $0.faults = faults }
    }

    func repair() {
        bucket.state.change { state in
            state.faults = BucketModel.Faults()
            state.longestLatencyMs = Self.healthyLatencyMs
        }
    }

    /// Lets one upload take longer than the window. If it belongs to a rewrite, rounds and garbage collections go on.
    func stallAnUpload(of site: Site) throws {
        guard windowMs <= 6_000 else { return }
        let store = try checkpoint(site).store
        try driver.pass(.milliseconds(Int64.random(in: 0...1_000, using: &generator)))
        driver.note("an upload stalls")
        bucket.state.change { [windowMs] in $0.nextUploadDelayMs = 2 * windowMs }
        try driver.pass(.milliseconds(2 * windowMs + 4_000))
        try verify(store, from: site)
    }

    // MARK: Commands

    /// Repeats the beginning of a restore, each time with a faster bucket. In a long run the logs grow, until preparing
    /// a restore takes longer than a short window keeps its point.
    func retryRestore<Value>(_ what: String, _ attempt: () throws -> Value) throws -> Value {
        let latencyMs = bucket.state.change { $0.longestLatencyMs }
        defer { bucket.state.change { $0.longestLatencyMs = latencyMs } }
        return try driver.eventually(what) {
            defer { bucket.state.change { $0.longestLatencyMs = max($0.longestLatencyMs / 2, 1) } }
            return try attempt()
        }
    }

    /// Does what `martlet remote checkpoint` does.
    @discardableResult
    func checkpoint(_ site: Site) throws -> (store: StoreID, point: PointName) {
        try driver.eventually("checkpoint") {
            let status: ManageBackupResponse = try site.client.call(within: .seconds(600)) {
                $0.client.admin.backup.send(.checkpoint, completion: $1)
            }
            guard status.isPointComplete, let store = StoreID(text: status.store), let point = PointName(status.point)
            else { throw NotYet("the point is partial: \(status.problems)") }
            return (store, point)
        }
    }

    /// Every point that is retained, and every pin, has all its objects.
    func verify(_ store: StoreID, from site: Site) throws {
        let report: StoreVerification.Report = try driver.eventually("verifying") {
            try onBucket(from: site) { bucket, completion in
                StoreVerification(of: store, in: bucket, point: nil, readsRecords: false).run(completion: completion)
            }
        }
        guard report.isIntact else { throw ModelFailure("bucket: \(report.damagedPoints) \(report.damage)") }
    }

    /// Waits until all records of a new point can be read. Earlier points may stay damaged.
    func awaitIntactPoint(of site: Site) throws {
        try driver.eventually("bucket", every: .seconds(10)) {
            let (store, point) = try checkpoint(site)
            let report: StoreVerification.Report = try onBucket(from: site) { bucket, completion in
                StoreVerification(of: store, in: bucket, point: point, readsRecords: true).run(completion: completion)
            }
            guard report.isIntact else { throw NotYet("\(report.damagedPoints) \(report.damage)") }
        }
    }

    /// Checks the newest complete points against the high watermarks, none of which may have fallen.
    func checkCuts(of site: Site) throws {
        let store = try checkpoint(site).store
        // Each point has its own listing, because reading all of them can take longer than a short window lasts.
        for newerCount in 0..<Self.checkedCutCount {
            try driver.eventually("reading points") {
                let points: PointList = try onBucket(from: site) { $0.listPoints(of: store, completion: $1) }
                guard let name = points.retained.filter(\.isComplete).dropLast(newerCount).last else { return }
                let point = try read(name, of: store, from: site)
                try site.highWatermarks.change { try $0.checkOneInstant(point) }
            }
        }
    }

    private func read(_ point: PointName, of store: StoreID, from site: Site) throws -> RestorePoint {
        try onBucket(from: site) { bucket, completion in
            ClusterRestore(from: store, in: bucket).choose(.named(point), allowsPartial: false) { result in
                completion(result.map(\.point))
            }
        }
    }

    /// Runs an operation of the commands on the machine of a site's client.
    private func onBucket<Value: Sendable>(
        from site: Site, _ operation: @escaping @Sendable (Bucket, @escaping RemoteCompletion<Value>) -> Void
    ) throws -> Value {
        try site.client.call(within: .seconds(600)) { [bucket] links, done in
            let client = Bucket(
                bucket.makeClient(on: links.eventLoop), environment: EventLoopEnvironment(links.eventLoop))
            operation(client) { done($0.mapError { ClientError(.disconnected, "\($0)") }) }
        }
    }

    // MARK: Restores

    /// Restores a complete point of the past, and checks that it shows one instant. The original goes on meanwhile.
    func checkEarlierPoint(of site: Site, history: Shared<RecordHistory>) throws {
        let store = try checkpoint(site).store
        let restored: Site = try retryRestore("restoring") {
            let points: PointList = try onBucket(from: site) { $0.listPoints(of: store, completion: $1) }
            guard let point = points.retained.filter(\.isComplete).randomElement(using: &generator) else {
                throw ModelFailure("bucket: no complete point is left")
            }
            return try restore(point, of: store, site: site)
        }
        defer { restored.end() }
        try checkContents(of: restored, history: history)
        try verify(store, from: site)
    }

    /// Restores a point that is taken now, while the writers go on, and checks that it shows one instant.
    func checkRestoreDuringWrites(of site: Site, history: Shared<RecordHistory>) throws {
        let restored = try restoreNewPoint(of: site)
        defer { restored.end() }
        try checkContents(of: restored, history: history)
    }

    /// Restores a point that is taken now, while nobody writes, and checks that it has everything.
    ///
    /// - Parameter check: for what else the restored site has to have.
    func checkNewestPoint(of site: Site, history: Shared<RecordHistory>, _ check: (Site) throws -> Void = { _ in })
        throws
    {
        var restored = try restoreNewPoint(of: site)
        defer { restored.end() }
        for generation in 1...(generator.chance(0.3) ? 2 : 1) {
            if generation == 2 {
                // Its first points refer to objects of the original's store.
                let first = restored
                defer { first.end() }
                restored = try restoreNewPoint(of: first)
            }
            try checkContents(of: restored, history: history) { history, read, partition, place in
                let isCompacted = partition.topic == site.topics.compacted
                try history.checkNothingIsLost(
                    read, of: partition, from: read.logStartOffset, isCompacted: isCompacted, in: place)
                try history.checkDeletions(read, of: partition, in: place)
            }
            try check(restored)
        }
    }

    private func restoreNewPoint(of site: Site) throws -> Site {
        try retryRestore("restoring") {
            let (store, point) = try checkpoint(site)
            return try restore(point, of: store, site: site)
        }
    }

    /// Does what `martlet remote restore` does, and starts the new brokers with some faults.
    private func restore(_ point: PointName, of store: StoreID, site: Site) throws -> Site {
        let size = generator.chance(0.5) ? 1 : 3
        let firstID = nextMachine
        let ids = (firstID..<firstID + size).map { NodeID(Int32($0)) }
        let target: RestoreTarget = size == 1 ? .standalone(ids[0]) : .cluster(ids)
        driver.note("\(site.name) is restored to brokers \(ids) from \(point)")
        let image = try prepareRestore(of: point, in: store, for: target, from: site)
        nextMachine = nextMachine + 3 < 96 ? nextMachine + 3 : 20
        restoreCount += 1
        // Only the pin keeps the objects of a point that expires before the brokers start.
        if windowMs <= 20_000, generator.chance(0.3) { try driver.pass(.milliseconds(2 * windowMs)) }
        let restored = try Site(
            site.name, firstID: firstID, size: size, site.settings, driver, seed: generator.next(), bucket: bucket,
            restoredMetadata: image)
        for _ in 0..<Int.random(in: 0...2, using: &generator) {
            try driver.pass(.milliseconds(1 << Int64.random(in: 6...11, using: &generator)))
            let member = restored.members[Int.random(in: 0..<size, using: &generator)]
            driver.note("broker \(member.id) loses power during the restore")
            member.losePower(using: &generator)
            try restored.repair()
        }
        return restored
    }

    private func prepareRestore(
        of point: PointName, in store: StoreID, for target: RestoreTarget, from site: Site
    ) throws -> ClusterImage {
        let chosen = try read(point, of: store, from: site)
        return try onBucket(from: site) { bucket, completion in
            ClusterRestore(from: store, in: bucket).prepare(
                chosen, for: target, retention: RestoredRetention(of: chosen), url: Self.url, writesToBucket: true,
                completion: completion)
        }
    }

    /// Reads a restored site, checks that it shows one instant of the history, and passes each partition to `check`.
    private func checkContents(
        of restored: Site, history: Shared<RecordHistory>,
        _ check: (RecordHistory, CommittedRead, TopicPartition, _ place: String) throws -> Void = { _, _, _, _ in }
    ) throws {
        try restored.awaitHealth()
        try driver.eventually("reading the restored site") {
            for member in restored.members { try member.check() }
            var contents: [TopicPartition: RestoredPartition] = [:]
            let states = try restored.client.partitions()
            // A point may be older than the topics.
            for partition in restored.partitions {
                guard let broker = states[partition]?.isrNodes.randomElement(using: &generator) else { continue }
                let bounds = try restored.client.bounds(of: partition)
                let read = try CommittedRead(of: partition, bounds, isStable: true, on: broker, restored.client)
                contents[partition] = RestoredPartition(
                    read: read, isCompacted: partition.topic == restored.topics.compacted)
            }
            try history.change { history in
                try history.takeOneInstant(contents)
                for partition in restored.partitions {
                    guard let read = contents[partition]?.read else { continue }
                    try check(history, read, partition, "the restored \(partition)")
                }
            }
        }
    }
}
