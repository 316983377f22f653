import MartletBroker
import MartletConfiguration
import MartletFiles
import MartletKafkaProtocol
import MartletRuntime
import MartletSimulatedDisk
import Synchronization
import Testing

/// Every change in one of two log directories hangs.
@Suite struct HangingDirectoryTests {
    private final class Freezer: Sendable {
        let isFrozen = Atomic(false)
        let thaw: Rendezvous<Bool>

        init() throws { thaw = try Rendezvous() }

        func hold(_ event: FileEvent) {
            guard isFrozen.load(ordering: .relaxed), event.kind != .opened(created: false) else { return }
            _ = thaw.wait()
        }
    }

    @Test func theOtherDirectoryIsServed() throws {
        let healthy = try TemporaryDirectory()
        let frozen = try TemporaryDirectory()
        let freezer = try Freezer()
        let files = RecordingFileSystem(RealFileSystem()) { [path = frozen.path] event in
            if event.path.hasPrefix(path) { freezer.hold(event) }
        }
        var input = ConfigurationInput()
        input.arguments = [
            .init(key: "listeners", value: "PLAINTEXT://127.0.0.1:0"), .init(key: "martlet.shards", value: "1"),
            .init(key: "log.dirs", value: "\(healthy.path),\(frozen.path)"),
            .init(key: "martlet.disk.timeout.ms", value: "1000"),
        ]
        let server = try BrokerServer.start(BrokerConfiguration(input), fileSystem: files)
        defer { server.stop() }
        let port = try #require(server.endpoints.first).port
        let client = try WireClient(port: port)
        // The partitions alternate between the directories. More of them hang than a pool has threads.
        try client.createTopic("t", partitions: 16)
        let hanging = Array(stride(from: Int32(1), to: 16, by: 2))
        freezer.isFrozen.store(true, ordering: .relaxed)
        defer { freezer.thaw.put(true) }

        for partition in hanging { try client.sendProduce(WireClient.batch([1]), to: "t", partition: partition) }
        #expect(try WireClient(port: port).produce([2], to: "t", partition: 0).error == .none)
        for _ in hanging { #expect(try client.receiveProduced().error == .requestTimedOut) }
        #expect(try client.produce([3], to: "t", partition: 1).error == .kafkaStorageError)
        #expect(try client.produce([4], to: "t", partition: 0).baseOffset == 1)
        try client.createTopic("new", partitions: 2)
        #expect(try client.produce([5], to: "new", partition: 1).error == .none)

        // The batch that has timed out is stored, and the refused one is not.
        freezer.thaw.put(true)
        #expect(try client.fetch("t", partition: 1, from: 0, maximumWait: 30_000).highWatermark == 1)
    }
}
