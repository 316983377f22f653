import MartletBytes
import MartletClocks
import MartletMetadata
import Testing

@testable import MartletController

@Suite struct SessionKeyTests {
    private var cluster: TestCluster

    init() throws { cluster = try TestCluster(brokers: 2) }

    /// The first byte of each stored key.
    private var numbers: [UInt8] { cluster.image.accounts.sessionKeys.map { $0.publicKey[0] } }

    private mutating func store(_ number: UInt8, of broker: NodeID, atHour hour: Int64 = 0) throws {
        let key = SessionKey(broker: broker, publicKey: [UInt8](repeating: number, count: 32))
        try cluster.take(cluster.controller.store(sessionKey: key, now: WallTime(timestamp: hour * 3_600_000)).records)
    }

    @Test mutating func aKeyStaysWhileItsBrokerRunsAndUntilItsSessionsHaveExpired() throws {
        try store(1, of: 1)
        try store(2, of: 2)
        try store(3, of: 2, atHour: 100)
        try store(3, of: 2, atHour: 101)
        try store(4, of: 2, atHour: 108)
        #expect(numbers == [1, 2, 3, 4])
        try store(5, of: 2, atHour: 110)
        #expect(numbers == [1, 3, 4, 5])
        var copy = try TestCluster(brokers: 0)
        try copy.take(cluster.image.snapshotRecords())
        #expect(copy.image.accounts.sessionKeys == cluster.image.accounts.sessionKeys)
    }

    @Test mutating func aBrokerThatKeepsRestartingDisplacesOnlyItsOwnKeys() throws {
        try store(0, of: 1)
        for number in 1...UInt8(40) { try store(number, of: 2) }
        #expect(numbers.count == 1 + Controller.maximumSessionKeysPerBroker)
        #expect(numbers.first == 0 && numbers.last == 40)
    }

    @Test mutating func aLowerFormatLevelStoresNone() throws {
        try cluster.take([.formatLevel(.seven)])
        try store(1, of: 1)
        #expect(numbers.isEmpty)
    }
}
