import MartletBytes
import MartletFiles
import MartletLogModels
import MartletLogStorage
import MartletModelSupport
import MartletSimulatedDisk
import MartletTestSupport
import Testing

/// What a log with a few records costs, and how many of them are recovered together.
@Suite struct SmallLogTests {
    private let disk = SimulatedFileSystem()

    @Test(arguments: [true, false]) func aSmallLogHasNoIndexesAndNoSnapshot(isStoppedCleanly: Bool) throws {
        let harness = try LogHarness(disk, "/t-0")
        let batch = Batch(count: 2, producer: (id: 7, epoch: 0, sequence: 0))
        try harness.append(batch)
        try harness.reopen(cleanly: isStoppedCleanly)
        #expect(try disk.list("/t-0") == ["00000000000000000000.log", "leader-epoch-checkpoint"])
        #expect(harness.events.allSatisfy { $0.level == .info })
        guard case .duplicate = try harness.append(batch) else { throw ModelFailure("the producer is forgotten") }
        #expect(harness.settle(harness.log.offset(forTimestamp: 0))?.offset == 0)
    }

    @Test func aLogThatHasOutgrownItsFirstBlockGetsIndexesAtAStop() throws {
        let harness = try LogHarness(disk, "/t-0")
        while harness.log.size <= 4_096 { try harness.append(Batch()) }
        try harness.reopen()
        #expect(try disk.list("/t-0").contains("00000000000000000000.timeindex"))
        #expect(harness.events.allSatisfy { $0.level == .info })
    }

    @Test(arguments: 0..<10 as Range<UInt64>) func logsThatAreRecoveredTogetherSurviveAPowerLoss(seed: UInt64) throws {
        let directories = ["/t-0", "/t-1"]
        for directory in directories {
            let harness = try LogHarness(disk, directory)
            try disk.syncDirectory("/")
            try harness.append(Batch(), leaderEpoch: 1)
            try harness.append(Batch().bytes, leaderEpoch: 2, sync: false)
        }
        let restarted = disk.kill()
        let volume = try restarted.volume(of: "/")
        let logs = try directories.map {
            try LogRecovery.recover(
                directory: $0, fileSystem: restarted, configuration: LogConfiguration(), wasCleanShutdown: false,
                recoveryPoint: 1,
                logStartOffset: nil, now: 0, defersSync: true)
        }
        try LogRecovery.sync(logs, on: volume)
        var generator = SeededGenerator(seed: seed)
        let crashed = restarted.crash(using: &generator, isJournaled: false)
        for directory in directories {
            let harness = try LogHarness(crashed, directory, afterCrashWith: 2)
            #expect(try harness.offsets() == [0...0, 1...1])
            #expect(harness.log.latestLeaderEpoch == 2 && harness.events.allSatisfy { $0.level == .info })
        }
    }
}
