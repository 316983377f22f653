import MartletBytes
import MartletClocks
import MartletFiles
import MartletLogModels
import MartletLogStorage
import MartletModelSupport
import MartletSimulatedDisk
import MartletTestSupport
import MartletWriteAheadLog
import Testing

/// One log with the write-ahead log of its directory, driven as the disk scheduler does it. Its first batch is synced.
private final class LoggedHarness {
    static let partition = TopicPartition(topic: "t", partition: 0)
    static let id = TopicIDPartition(topicID: UUID(high: 2, low: 2), partition: 0)
    static let segment = "00000000000000000000.log"

    let disk = SimulatedFileSystem()
    let directory: LogDirectory
    let harness: LogHarness
    private var writer = WriteAheadWriter(limit: 1 << 20, salt: 1)
    var log: Log { harness.log }

    init(_ configuration: LogConfiguration = LogConfiguration()) throws {
        directory = try LogDirectory.open("/data", disk, clusterID: "c", nodeID: 1, newID: UUID(high: 1, low: 1))
        try directory.takeOver()
        let path = try directory.createPartition(LoggedHarness.partition, topicID: LoggedHarness.id.topicID)
        harness = try LogHarness(disk, path, configuration: configuration)
        writer.refused()
        while let order = writer.wantedFile { writer.add(try directory.createWriteAheadFile(order), for: order) }
        try harness.append(Batch())
    }

    /// Appends a batch to the log's buffer and to the write-ahead log. Its confirmation is left to the caller.
    @discardableResult
    func buffer(_ batch: Batch = Batch(), leaderEpoch: LeaderEpoch = 0) throws -> Range<Int64> {
        var bytes = batch.bytes
        return try bytes.withUnsafeMutableBytes { bytes in
            _ = log.append(bytes, leaderEpoch: leaderEpoch, now: harness.now)
            try #require(log.canBufferStaged(now: harness.now))
            var entry = ByteWriter()
            let offsets = log.encodeNextWrite(as: LoggedHarness.id, into: &entry)
            let encoded = entry.finish()
            log.bufferStaged(
                Slice(buffer: encoded, offset: WriteAheadEntry.writeHeaderSize, count: bytes.count), now: harness.now)
            _ = try writer.append([encoded])
            return offsets
        }
    }

    func flush() throws {
        guard let flush = try log.takeFlush() else { return }
        try flush.perform()
        log.flushEnded(isWritten: true)
    }

    func sync() throws {
        log.requestSyncOfLoggedWrites()
        try flush()
        try log.syncDue(now: harness.now)
    }

    func release() throws {
        let offset = try #require(log.beginRelease())
        var entry = ByteWriter()
        WriteAheadEntry.writeRelease(LoggedHarness.id, endOffset: offset, into: &entry)
        log.endRelease(upTo: offset, isDurable: try writer.append([entry.finish()]))
    }

    func truncate(to offset: Int64) throws {
        let truncation = log.beginTruncation(at: harness.settle(log.cut(before: offset)), now: harness.now)
        log.endTruncation(try truncation.perform())
    }

    /// The log as a start finds it on this disk.
    func restart(on disk: SimulatedFileSystem) throws -> LogHarness {
        let replay = try WriteAheadReplay(in: "/data", disk)
        try replay?.perform()
        _ = try replay?.finish()
        return try LogHarness(disk, harness.directory, afterCrashWith: 1)
    }
}

@Suite struct WriteAheadTests {
    @Test(arguments: TestSettings.cases(0..<8, quick: 2)) func theLogIsWhatTheModelSays(part: Int) throws {
        var run = try WriteAheadModelRun(seed: TestSettings.seed &+ UInt64(part))
        let failure = try run.runAllLives()
        #expect(failure?.description == nil, "\(failure?.trace.joined(separator: "\n") ?? "")")
    }

    @Test func aBufferedBatchIsReadAtOnceAndAcknowledgedWhenConfirmed() throws {
        let logged = try LoggedHarness()
        let offsets = try logged.buffer(Batch(count: 3, timestamp: 1_700_000_100_000))
        #expect(try logged.harness.content(LoggedHarness.segment).count == Batch().bytes.count)
        #expect(try logged.harness.offsets() == [0...0, 1...3])
        #expect(logged.harness.settle(logged.log.offset(forTimestamp: 1_700_000_100_001))?.offset == 2)
        #expect(logged.log.acknowledgeableOffset == 1 && !logged.log.isSyncDue(now: logged.harness.now))
        logged.log.writeConfirmed(offsets)
        #expect(logged.log.acknowledgeableOffset == 4 && logged.log.recoveryPoint == 1)
    }

    @Test func aLogWithoutAnOpenFileIsBufferedReadAndFlushed() throws {
        let logged = try LoggedHarness()
        try logged.buffer()
        logged.log.closeIdleFiles()
        try logged.buffer()
        #expect(logged.log.openFileCount == 0)
        #expect(try logged.harness.offsets() == [0...0, 1...1, 2...2])
        logged.log.closeIdleFiles()
        try logged.flush()
        #expect(try logged.harness.content(LoggedHarness.segment).count == 3 * Batch().bytes.count)
    }

    @Test func aFileThatWasClosedWithUnsyncedWritesIsSyncedWithItsFileSystem() throws {
        let logged = try LoggedHarness()
        try logged.buffer()
        try logged.flush()
        logged.log.closeIdleFiles()
        logged.disk.withFaults { $0.script(.syncFileSystem, on: "", .error(5)) }
        #expect(throws: FileError.self) { try logged.sync() }
        #expect(logged.log.syncedOffset == 1 && logged.log.failure != nil)
    }

    @Test func aFlushCanLeaveItsFileClosed() throws {
        let logged = try LoggedHarness()
        logged.log.closeIdleFiles()
        try logged.buffer()
        #expect(logged.log.isSeldomWritten && !logged.log.needsVolumeSync)
        try #require(logged.log.takeFlushWithoutOpening()).perform()
        logged.log.flushEnded(isWritten: true)
        #expect(logged.log.openFileCount == 0 && logged.log.needsVolumeSync)
        #expect(try logged.harness.content(LoggedHarness.segment).count == 2 * Batch().bytes.count)
    }

    @Test(arguments: [false, true]) func leaderEpochsAreOverwrittenOnlyIfTheyCanBeRebuilt(isStartMoved: Bool) throws {
        let logged = try LoggedHarness()
        try logged.buffer(leaderEpoch: 1)
        try logged.buffer(leaderEpoch: 2)
        try logged.flush()
        if isStartMoved { _ = logged.log.deleteRecords(before: 1) }
        logged.log.requestSyncOfLoggedWrites()
        let sync = try #require(logged.log.takeSync(now: logged.harness.now))
        #expect(try sync.prepare(forVolumeSync: true).hasTemporaryEpochs == isStartMoved)
    }

    @Test func aConfirmationBehindARefusedWriteWaitsForTheSync() throws {
        let logged = try LoggedHarness()
        let (first, second) = (try logged.buffer(), try logged.buffer())
        logged.log.writeRefused(first)
        logged.log.writeConfirmed(second)
        #expect(logged.log.acknowledgeableOffset == 1 && logged.log.isSyncDue(now: logged.harness.now))
        try logged.sync()
        #expect(logged.log.acknowledgeableOffset == 3)
    }

    @Test func aTopicThatStopsSyncingAcknowledgesNothingThatKillWouldLose() throws {
        let logged = try LoggedHarness()
        try logged.buffer()
        var unsynced = LogConfiguration()
        unsynced.flushMessages = .max
        logged.log.configure(unsynced)
        #expect(logged.log.acknowledgeableOffset == 1)
    }

    @Test func aBufferThatFindsNoSpaceIsStillRead() throws {
        let logged = try LoggedHarness()
        logged.log.writeConfirmed(try logged.buffer())
        logged.disk.withFaults { $0.script(.write, on: ".log", .full) }
        #expect(throws: FileError.self) { try logged.log.takeFlush()?.perform() }
        logged.log.flushEnded(isWritten: false)
        #expect(try logged.harness.offsets() == [0...0, 1...1])
        #expect(logged.log.close() == nil)
        try logged.sync()
        #expect(logged.log.syncedOffset == 2)
    }

    @Test func aReplayRestoresBatchesProducersAndEpochs() throws {
        let logged = try LoggedHarness()
        let batch = Batch(count: 2, producer: (id: 7, epoch: 0, sequence: 0))
        try logged.buffer(batch, leaderEpoch: 3)
        var generator = SeededGenerator(seed: 1)
        let restarted = try logged.restart(on: logged.disk.crash(using: &generator, isJournaled: false))
        #expect(try restarted.offsets() == [0...0, 1...2])
        #expect(restarted.log.latestLeaderEpoch == 3)
        #expect(try restarted.append(batch, leaderEpoch: 3).baseOffset == 1, "the producer's retry is a duplicate")
        #expect(try restarted.fileSystem.status("/data/write-ahead-log") == nil)
    }

    @Test func aPowerLossDuringTheReplayLosesNothing() throws {
        var generator = SeededGenerator(seed: 1)
        for changes in 0..<20 {
            let logged = try LoggedHarness()
            for _ in 0..<3 { try logged.buffer() }
            let disk = logged.disk.crash(using: &generator, isJournaled: false)
            disk.cutPower(afterChanges: changes)
            _ = try? logged.restart(on: disk)
            #expect(try logged.restart(on: disk.crash(using: &generator, isJournaled: false)).log.logEndOffset == 4)
        }
    }

    @Test func aTruncationWaitsForTheReleaseAndNothingComesBack() throws {
        let logged = try LoggedHarness()
        for _ in 0..<3 { logged.log.writeConfirmed(try logged.buffer()) }
        try logged.sync()
        #expect(!logged.log.isIdle && !logged.log.isAtRest)
        try logged.release()
        try logged.truncate(to: 2)
        #expect(try logged.restart(on: logged.disk.kill()).log.logEndOffset == 2)
    }

    @Test func aDamagedReleaseLetsNoWriteReplaceNewerBatches() throws {
        let logged = try LoggedHarness()
        logged.log.writeConfirmed(try logged.buffer(Batch(fill: 1)))
        try logged.sync()
        try logged.release()
        try logged.truncate(to: 1)
        try logged.harness.append(Batch(count: 2, fill: 2))
        try logged.buffer()
        try logged.disk.open("/data/write-ahead-log/1-0.wal", .readWrite).writeAll([0xFF], at: 4_096 + 50)
        let disk = logged.disk.kill()
        #expect(try WriteAheadReplay(in: "/data", disk)?.damagedFrames == [1..<2])
        #expect(try logged.restart(on: disk).offsets() == [0...0, 1...2, 3...3])
        #expect(try disk.list("/data").contains("write-ahead-log.1-damaged"))
    }

    @Test func compactionWaitsForTheRelease() throws {
        var configuration = LogConfiguration()
        (configuration.cleanupPolicy, configuration.segmentBytes) = (.compact, 2 * Batch().bytes.count)
        let logged = try LoggedHarness(configuration)
        logged.log.writeConfirmed(try logged.buffer())
        try logged.flush()
        try logged.harness.append(Batch())
        #expect(logged.log.beginCompaction(lastStableOffset: 3, now: logged.harness.now) == nil)
        try logged.release()
        #expect(logged.log.beginCompaction(lastStableOffset: 3, now: logged.harness.now) != nil)
    }

    /// Otherwise a checkpoint would take the batches for synced, and a power loss before the deletion would lower the log's end.
    @Test func retentionWaitsForTheSync() throws {
        let logged = try LoggedHarness()
        logged.log.writeConfirmed(try logged.buffer())
        let later = logged.harness.now + .milliseconds(30 * 86_400_000)
        #expect(logged.log.enforceRetention(now: later, highWatermark: 2) == nil && logged.log.awaitsSync)
        try logged.sync()
        #expect(logged.log.enforceRetention(now: later, highWatermark: 2) != nil)
    }

    @Test func toolsSeeWhatAReplayWouldWrite() throws {
        let logged = try LoggedHarness()
        try logged.buffer(Batch(count: 4))
        let (disk, path) = (logged.disk.kill(), logged.harness.directory)
        let replay = try WriteAheadReplay.covering("\(path)/\(LoggedHarness.segment)", disk)
        #expect(try LogEnd(of: path, recoveryPoint: 1, disk, after: replay).offset == 5)
        #expect(try LogVerifier(disk).verify(partition: path, after: replay).batches == 2)
        #expect(try LogEnd(of: path, recoveryPoint: 1, disk).offset == 1, "nothing was written")
    }

    @Test func onlyADirectoryWithoutOneHasKafkasVersion() throws {
        let logged = try LoggedHarness()
        func lines() throws -> [Substring] {
            String(decoding: try logged.disk.readAll("/data/meta.properties") ?? [], as: UTF8.self).split(
                separator: "\n")
        }
        #expect(try lines().contains("version=1001"))
        try logged.directory.markCleanShutdown(brokerEpoch: 1)
        #expect(try lines().contains("version=1"))
        #expect(try !logged.disk.list("/data").contains { $0.hasPrefix("write-ahead-log") })
    }
}
