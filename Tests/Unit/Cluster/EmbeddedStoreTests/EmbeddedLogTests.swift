import MartletBytes
import MartletEmbeddedStore
import MartletEmbeddedStoreModels
import MartletFiles
import MartletMetadata
import MartletSimulatedDisk
import MartletTestSupport
import Testing

@Suite struct EmbeddedLogTests {
    let disk: SimulatedFileSystem

    init() throws { disk = try newDisk() }

    private func feature(_ level: Int16) -> MetadataRecord {
        .featureLevel(FeatureLevelRecord(name: "f", level: level))
    }

    private func open(_ jobs: any StoreJobs = DirectJobs()) throws -> (log: EmbeddedLog, follower: MetadataFollower) {
        var opened: Result<EmbeddedLog, StoreError>?
        EmbeddedLog.open(directory, on: disk, now: 0, jobs: jobs) { opened = $0 }
        let log = try #require(opened).get()
        let follower = MetadataFollower()
        log.follow(follower.receive) {}
        #expect(follower.failure == nil)
        return (log, follower)
    }

    private func propose(
        _ records: [MetadataRecord], to log: EmbeddedLog, behind entry: ProposalID
    ) throws -> ProposalOutcome {
        var outcome: ProposalOutcome?
        log.propose(records, behind: entry, now: 7) { outcome = $0 }
        return try #require(outcome)
    }

    private func position(_ offset: Int64, _ epoch: Int32 = 1) -> MetadataPosition {
        MetadataPosition(offset: offset, controllerEpoch: epoch)
    }

    @Test func anEntryReachesTheFollowerBeforeItsOutcome() throws {
        let (log, follower) = try open()
        var lines: [String] = []
        follower.subscribe { lines.append("\($0.image.position.offset)") }
        log.propose([feature(1), feature(2)], behind: .none, now: 7) { lines.append("\($0)") }
        #expect(lines == ["1", "\(ProposalOutcome.stored(position(1)))"])
        #expect(try propose([], to: log, behind: follower.newestEntry) == .stored(position(1)))
        #expect(lines.count == 2)
    }

    @Test func aProposalBehindAnOldEntryIsOvertaken() throws {
        let (log, follower) = try open()
        #expect(try propose([feature(1)], to: log, behind: .none) == .stored(position(0)))
        #expect(try propose([feature(2)], to: log, behind: .none) == .overtaken)
        #expect(try propose([], to: log, behind: .none) == .overtaken)
        #expect(follower.image.features == ["f": 1])
        #expect(try propose([feature(2)], to: log, behind: follower.newestEntry) == .stored(position(1)))
    }

    @Test func anImageComesBackFromSnapshotAndEntries() throws {
        let (log, follower) = try open()
        for number in 1...10 as ClosedRange<Int32> {
            let topic = TopicRecord(name: "t\(number)", id: UUID(high: 1, low: UInt64(number)))
            _ = try propose([.topic(topic), feature(Int16(number))], to: log, behind: follower.newestEntry)
            if number == 5 { log.writeSnapshot(of: follower.image, now: 0) { #expect($0 == nil) } }
        }
        log.close(now: 0) { #expect($0 == nil) }
        #expect(
            try propose([feature(1)], to: log, behind: follower.newestEntry) == .refused("the metadata log is closed"))

        let (next, again) = try open()
        #expect(again.image == follower.image && again.newestEntry == follower.newestEntry)
        #expect(try propose([feature(11)], to: next, behind: again.newestEntry) == .stored(position(20, 2)))
    }

    @Test func aDroppedSecretIsErasedFromAllFilesAlsoAfterARestart() throws {
        let (first, before) = try open()
        func filesWithSecret() throws -> Int {
            try disk.storeFiles().values.count { String(decoding: $0, as: UTF8.self).contains("s3cret") }
        }
        _ = try propose([.mirror(.settings(mirror: "m", ["sasl.password": "s3cret"]))], to: first, behind: .none)
        first.writeSnapshot(of: before.image, now: 0) { #expect($0 == nil) }
        _ = try propose([.mirror(.removal(mirror: "m")), feature(1)], to: first, behind: before.newestEntry)
        #expect(try filesWithSecret() == 2)

        let (log, follower) = try open()
        let end = try #require(follower.droppedSecretsEnd)
        log.eraseHistory(before: end, keeping: follower.image, now: 0) { #expect($0 == nil) }
        #expect(try filesWithSecret() == 0)
        _ = try propose([feature(2)], to: log, behind: follower.newestEntry)
        let (_, again) = try open()
        #expect(again.image == follower.image && again.droppedSecretsEnd == nil)
    }

    @Test func aFullDiskRefusesAndChangesNothing() throws {
        let (log, follower) = try open()
        _ = try propose([feature(1)], to: log, behind: .none)
        disk.withFaults { $0.script(.write, .full) }
        guard case .refused = try propose([feature(2)], to: log, behind: follower.newestEntry) else {
            Issue.record("a full disk takes a record")
            return
        }
        #expect(follower.image.features == ["f": 1])
        #expect(try propose([feature(3)], to: log, behind: follower.newestEntry) == .stored(position(1)))
    }

    /// After a failed write or sync the log itself finds out whether the entry was stored.
    @Test(arguments: [FileOperation.write, .sync]) func aPassingFaultIsRepaired(operation: FileOperation) throws {
        let (log, follower) = try open()
        _ = try propose([feature(1)], to: log, behind: .none)
        disk.withFaults { $0.script(operation, .broken) }
        let outcome = try propose([feature(2)], to: log, behind: follower.newestEntry)
        // An entry that was written but not synced is found. An entry that was not written is written in the next
        // epoch.
        #expect(outcome == .stored(position(1, operation == .sync ? 1 : 2)))
        #expect(try open().follower.image == follower.image)
    }

    /// Proposals fail while the files cannot be read. Once they can, the first entry is found in the log.
    @Test func aFailedEntryThatWasStoredOvertakesTheNext() throws {
        let (log, follower) = try open()
        _ = try propose([feature(1)], to: log, behind: .none)
        disk.withFaults {
            $0.script(.sync, .broken)
            $0.script(.syncDirectory, .broken, times: 2)
        }
        for level in 2...3 as ClosedRange<Int16> {
            guard case .failed = try propose([feature(level)], to: log, behind: follower.newestEntry) else {
                Issue.record("a broken disk takes a record")
                return
            }
            #expect(follower.image.features == ["f": 1])
        }
        #expect(try propose([feature(4)], to: log, behind: follower.newestEntry) == .overtaken)
        #expect(follower.image.features == ["f": 2])
        #expect(try propose([feature(4)], to: log, behind: follower.newestEntry) == .stored(position(2, 2)))
    }

    @Test func recordsOfALaterVersionAreNamed() throws {
        var store = try EmbeddedStore.open(directory, on: disk, now: 0).store
        _ = try store.append([EncodedRecord(type: 9999, version: 0, payload: [])], fencedBy: 0, now: 0)
        #expect(throws: StoreError.record(offset: 0, .unknownType(9999))) { try open() }
    }

    /// The caller's thread never waits. Jobs run one after another, in the order of the calls.
    @Test func jobsRunOneAfterAnother() throws {
        let jobs = HeldJobs()
        var opened: EmbeddedLog?
        EmbeddedLog.open(directory, on: disk, now: 0, jobs: jobs) { opened = try? $0.get() }
        #expect(opened == nil)
        jobs.runAll()
        let log = try #require(opened)
        let follower = MetadataFollower()
        log.follow(follower.receive) {}
        var lines: [String] = []
        log.propose([feature(1)], behind: .none, now: 0) { _ in lines.append("first") }
        log.writeSnapshot(of: follower.image, now: 0) { _ in lines.append("snapshot") }
        log.propose([feature(2)], behind: .none, now: 0) { lines.append("\($0)") }
        log.close(now: 0) { _ in lines.append("closed") }
        #expect(lines.isEmpty && jobs.count == 1)
        jobs.runAll()
        #expect(lines == ["first", "snapshot", "overtaken", "closed"])
    }
}

/// Holds jobs back until the test runs them.
private final class HeldJobs: StoreJobs {
    private var held: [() -> Void] = []
    var count: Int { held.count }

    func run<Result: Sendable>(_ job: @escaping @Sendable () -> Result, completion: @escaping (Result) -> Void) {
        held.append { completion(job()) }
    }

    func runAll() {
        while !held.isEmpty { held.removeFirst()() }
    }
}
