import Foundation
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletTesting
import Testing

/// A single broker whose log directory is restored from an archive.
@Suite struct RestoredDirectoryTests {
    private func leaderEpoch(of server: TestBroker) throws -> Int32 {
        let response = try WireClient(port: server.port).call(MetadataRequest(topics: nil), version: 12)
        return try #require(response.topics.first { $0.name == "t" }?.partitions.first?.leaderEpoch)
    }

    @Test func restoresInQuickSuccessionUseNoLeaderEpochTwice() throws {
        let server = try TestBroker()
        defer { server.stop() }
        try WireClient(port: server.port).createTopic("t", partitions: 1)
        var lastEpoch = try leaderEpoch(of: server)
        server.stop(keepingData: true)
        let temporary = try TemporaryDirectory()
        defer { extendLifetime(temporary) }
        let archive = temporary.path + "/archive"
        try FileManager.default.copyItem(atPath: server.directory, toPath: archive)

        for _ in 0..<5 {
            try FileManager.default.removeItem(atPath: server.directory)
            try FileManager.default.copyItem(atPath: archive, toPath: server.directory)
            try server.start()
            let epoch = try leaderEpoch(of: server)
            #expect(epoch > lastEpoch)
            lastEpoch = epoch
            server.kill()
        }
    }
}
