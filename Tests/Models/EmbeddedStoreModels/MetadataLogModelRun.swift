import MartletBytes
import MartletClocks
import MartletEmbeddedStore
import MartletFiles
import MartletMetadata
import MartletModelSupport
import MartletSimulatedDisk

/// The embedded metadata log and its follower through several lives, on a disk that fails, fills up and loses power. What was
/// said to be stored is there, what was refused is not, and what failed is either there or not, for all later readers.
package struct MetadataLogModelRun: ModelRun {
    private static let directory = "/data/metadata"

    private var generator: SeededGenerator
    private var disk: SimulatedFileSystem
    /// What the follower has to have.
    private var expected = ClusterImage.empty
    /// Proposals that failed: one of them at most may be in the log.
    private var failed: [[MetadataRecord]] = []
    private var nextValue = 0
    package private(set) var trace: [String] = []
    package private(set) var crashes = 0
    /// How often a log that had failed took a change in the same life.
    package private(set) var repairs = 0

    package init(seed: UInt64) throws {
        generator = SeededGenerator(seed: seed)
        disk = SimulatedFileSystem(seed: seed)
        try disk.createDirectory("/data")
        try disk.syncDirectory("/")
    }

    package mutating func live() throws {
        if generator.chance(0.5) { disk.cutPower(afterChanges: Int.random(in: 0..<60, using: &generator)) }
        injectFaults()
        if let log = try open() {
            let follower = MetadataFollower()
            log.follow(follower.receive) {}
            try compare(follower, "after the start")
            failed = []
            var hasFailed = false
            while !generator.chance(0.04) {
                if generator.chance(0.05) { injectFaults() }
                if generator.chance(0.05) { writeSnapshot(log, follower) }
                hasFailed = try propose(log, follower, afterFailure: hasFailed)
            }
            if generator.chance(0.3) { log.close(now: WallTime(timestamp: 0)) { _ in } }
        }
        let isCrash = generator.chance(0.7)
        note(isCrash ? "crash" : "kill")
        disk = isCrash ? disk.crash(using: &generator) : disk.kill()
        if isCrash { crashes += 1 }
    }

    private mutating func open() throws -> EmbeddedLog? {
        var outcome: Result<EmbeddedLog, StoreError>?
        EmbeddedLog.open(MetadataLogModelRun.directory, on: disk, now: WallTime(timestamp: 0), jobs: DirectJobs()) {
            outcome = $0
        }
        switch outcome {
        case .success(let log): return log
        case .failure(.disk(let error)), .failure(.stopped(let error)): note("not opened: \(error)")
        case .failure(let error): throw ModelFailure("at record \(expected.position.offset): \(error)")
        case nil: throw ModelFailure("the log does not open")
        }
        return nil
    }

    /// - Returns: whether the proposal failed.
    private mutating func propose(_ log: EmbeddedLog, _ follower: MetadataFollower, afterFailure: Bool) throws -> Bool {
        let records = generator.chance(0.1) ? [] : randomRecords()
        let isLate = follower.newestEntry != .none && generator.chance(0.1)
        var response: ProposalOutcome?
        log.propose(records, behind: isLate ? .none : follower.newestEntry, now: WallTime(timestamp: 0)) {
            response = $0
        }
        guard let outcome = response else { throw ModelFailure("a proposal without an outcome") }
        note("\(records.count) records\(isLate ? ", late" : ""): \(outcome)")
        switch outcome {
        case .stored(let position):
            guard !isLate else { throw ModelFailure("stored behind an entry that is not the newest") }
            guard position == follower.image.position else { throw ModelFailure("stored at \(position)") }
            if !records.isEmpty {
                if afterFailure { repairs += 1 }
                expected = try image(behind: expected, records, like: follower)
                failed = []
            }
        case .overtaken:
            guard isLate || follower.image != expected else { throw ModelFailure("overtaken by nobody") }
        case .refused: break
        case .failed: if !isLate { failed.append(records) }
        }
        try compare(follower, "after a proposal")
        if case .failed = outcome { return true }
        return afterFailure && records.isEmpty
    }

    private mutating func writeSnapshot(_ log: EmbeddedLog, _ follower: MetadataFollower) {
        var problem: String?
        log.writeSnapshot(of: follower.image, now: WallTime(timestamp: 0)) { problem = $0 }
        note("snapshot: \(problem ?? "written")")
    }

    /// Compares what the follower has with what it has to have; what failed may have come to light.
    private mutating func compare(_ follower: MetadataFollower, _ moment: String) throws {
        if let failure = follower.failure { throw ModelFailure("\(moment): \(failure)") }
        if follower.image != expected {
            for records in failed {
                let other = try image(behind: expected, records, like: follower)
                guard other == follower.image else { continue }
                note("what had failed is there")
                expected = other
                failed = []
            }
        }
        guard follower.image == expected else {
            throw ModelFailure("\(moment): \(follower.image.position), expected is \(expected.position)")
        }
    }

    /// - Parameter follower: tells the epoch of the records.
    private func image(
        behind image: ClusterImage, _ records: [MetadataRecord], like follower: MetadataFollower
    ) throws -> ClusterImage {
        var delta = ClusterDelta(base: image)
        try delta.replay(
            MetadataBatch(
                firstOffset: image.position.offset + 1, controllerEpoch: follower.image.position.controllerEpoch,
                time: 0, records: records))
        return delta.image
    }

    private mutating func injectFaults() {
        let operations: [FileOperation] = [.write, .sync, .syncDirectory]
        let operation = operations.randomElement(using: &generator) ?? .write
        let (skipped, times) = (Int.random(in: 0..<6, using: &generator), Int.random(in: 1...3, using: &generator))
        let kind = Int.random(in: 0..<6, using: &generator)
        disk.withFaults {
            switch kind {
            case 0, 1: $0.script(operation, .broken, skipping: skipped, times: times)
            case 2: $0.script(.write, .full, skipping: skipped, times: times)
            default: $0.shortWrites = 0.2
            }
        }
    }

    private mutating func randomRecords() -> [MetadataRecord] {
        (0..<Int.random(in: 1...3, using: &generator)).map { _ in
            nextValue += 1
            let key = "key\(Int.random(in: 0..<10, using: &generator))"
            // Without zeros, as damage would look like a write that a power loss has torn.
            let value = String(repeating: "v", count: generator.chance(0.2) ? 3_000 : 3) + "\(nextValue)"
            return .configuration(ConfigurationRecord(resource: .topic("t"), key: key, value: value))
        }
    }

    private mutating func note(_ text: String) {
        if trace.count >= 400 { trace.removeFirst(200) }
        trace.append(text)
    }
}
