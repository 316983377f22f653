import MartletBytes
import MartletDiskScheduler
import MartletFiles
import MartletLogModels
import MartletLogStorage
import MartletSimulatedDisk
import MartletTestSupport
import Testing

@Suite struct SyncRoundsTests {
    /// The first sync of a log opens its directory, which takes a descriptor.
    @Test(arguments: [(code: 24, succeeds: true), (code: 5, succeeds: false)] as [(Int32, Bool)])
    func aLackOfDescriptorsIsNoFailureOfTheDisk(code: Int32, succeeds: Bool) throws {
        let disk = SimulatedFileSystem(seed: 7)
        var configuration = LogConfiguration()
        configuration.flushMessages = 1
        try disk.createDirectory("/t-0")
        let recovered = try LogRecovery.recover(
            directory: "/t-0", fileSystem: disk, configuration: configuration, wasCleanShutdown: true,
            recoveryPoint: nil, logStartOffset: nil, now: 1)
        let log = Log(recovered)
        var rounds = SyncRounds(on: try disk.volume(of: "/t-0"))
        var batch = Batch().bytes
        batch.withUnsafeMutableBytes { bytes in
            _ = log.append(bytes, leaderEpoch: 0, now: 1)
            #expect(log.writeStaged(now: 1) == nil)
        }
        let sync = try #require(log.takeSync(now: 1))
        disk.withFaults { $0.script(.syncDirectory, .error(code)) }
        let remainders = try? rounds.perform([sync]).get()
        #expect((remainders != nil) == succeeds)
    }
}
