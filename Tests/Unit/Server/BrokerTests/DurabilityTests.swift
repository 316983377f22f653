import MartletBroker
import MartletBytes
import MartletConfiguration
import MartletFiles
import MartletKafkaProtocol
import MartletLogStorage
import MartletSimulatedDisk
import Testing

@Suite struct DurabilityTests {
    private static let directSyncs = ["martlet.wal.max.bytes": "0"]

    private func start(
        on fileSystem: any FileSystem, in directory: String, settings: [String: String] = [:]
    ) throws -> BrokerServer {
        var input = ConfigurationInput()
        input.arguments = [
            .init(key: "listeners", value: "PLAINTEXT://127.0.0.1:0"), .init(key: "log.dirs", value: directory),
        ]
        input.arguments += settings.map { .init(key: $0.key, value: $0.value) }
        return try BrokerServer.start(BrokerConfiguration(input), fileSystem: fileSystem)
    }

    /// A `kill -9` keeps the page cache, so it proves nothing about syncs. The recorded file system calls do.
    @Test(arguments: [Int16(-1), 1]) func noAcknowledgementLeavesBeforeItsSync(acks: Int16) throws {
        let directory = try TemporaryDirectory()
        let recording = RecordingFileSystem(RealFileSystem())
        let server = try start(on: recording, in: directory.path, settings: DurabilityTests.directSyncs)
        defer { server.stop() }
        let client = try WireClient(port: try #require(server.endpoints.first).port)
        try client.createTopic("t")
        let log = "\(directory.path)/t-0/00000000000000000000.log"
        var end: Int64 = 0
        for number in 0..<50 {
            let response = try client.produce(Array("record \(number)".utf8), to: "t", acks: acks)
            #expect(response.error == .none)
            #expect(response.baseOffset == Int64(number))
            let begin = end
            end += Int64(response.batchSize)
            #expect(recording.trace.isDurable(log, begin..<end), "acknowledged before it was synced: \(number)")
        }
    }

    @Test(arguments: [Int16(-1), 1]) func whatTheWriteAheadLogHasAcknowledgedSurvivesAPowerLoss(acks: Int16) throws {
        let disk = SimulatedFileSystem()
        let server = try start(
            on: disk, in: "/data",
            settings: ["martlet.wal.buffer.min.partitions": "1", "martlet.wal.max.bytes": "262144"])
        let client = try WireClient(port: try #require(server.endpoints.first).port)
        try client.createTopic("t")
        var bytes = 0
        repeat {
            let response = try client.produce(Array("record".utf8), to: "t", acks: acks)
            try #require(response.error == .none && response.baseOffset < 10_000)
            bytes += response.batchSize
        } while try WriteAheadReplay(in: "/data", disk)?.byteCount ?? 0 < 500
        var generator = SeededGenerator(seed: 1)
        let crashed = disk.crash(using: &generator, isJournaled: false)
        server.stop()
        let restarted = try start(on: crashed, in: "/data")
        defer { restarted.stop() }
        let consumer = try WireClient(port: try #require(restarted.endpoints.first).port)
        #expect(try consumer.fetch("t", from: 0, maximumWait: 10_000).records.count == bytes)
    }

    /// The first check with topics that are not synced before the acknowledgement. It must find records that are not
    /// durable, which shows that the check works.
    @Test func thePageCacheClassDoesNotWaitForTheSync() throws {
        let directory = try TemporaryDirectory()
        let recording = RecordingFileSystem(RealFileSystem())
        let server = try start(
            on: recording, in: directory.path, settings: ["log.flush.interval.messages": "9223372036854775807"])
        defer { server.stop() }
        let client = try WireClient(port: try #require(server.endpoints.first).port)
        try client.createTopic("t")
        let response = try client.produce(Array("record".utf8), to: "t")
        #expect(response.error == .none)
        #expect(
            !recording.trace.isDurable("\(directory.path)/t-0/00000000000000000000.log", 0..<Int64(response.batchSize)))
    }

    /// A record that a consumer has read must survive a crash, so records are not served before they are durable.
    @Test func nothingIsFetchedBeforeItsSync() throws {
        let directory = try TemporaryDirectory()
        let recording = RecordingFileSystem(RealFileSystem())
        let server = try start(on: recording, in: directory.path, settings: DurabilityTests.directSyncs)
        defer { server.stop() }
        let port = try #require(server.endpoints.first).port
        let (producer, consumer) = (try WireClient(port: port), try WireClient(port: port))
        try producer.createTopic("t")
        let batch = WireClient.batch(Array("record".utf8))
        for number in 0..<20 {
            try producer.sendProduce(batch, to: "t", partition: 0)
            let fetched = try consumer.fetch("t", from: Int64(number), maximumWait: 10_000)
            #expect(fetched.records.count == batch.count)
            let begin = Int64(number * batch.count)
            #expect(
                recording.trace.isDurable(
                    "\(directory.path)/t-0/00000000000000000000.log", begin..<begin + Int64(batch.count)))
            _ = try producer.receiveProduced()
        }
    }

    /// Syncing thousands of logs one after another would take minutes.
    @Test func aCleanStopSyncsManyLogsTogether() throws {
        let directory = try TemporaryDirectory()
        let recording = RecordingFileSystem(RealFileSystem())
        let server = try start(
            on: recording, in: directory.path, settings: ["log.flush.interval.messages": "9223372036854775807"])
        let client = try WireClient(port: try #require(server.endpoints.first).port)
        try client.createTopic("t", partitions: 20)
        var sizes: [Int] = []
        for partition in Int32(0)..<20 {
            sizes.append(try client.produce(Array("record".utf8), to: "t", partition: partition).batchSize)
        }
        recording.mark("stop")
        server.stop()
        let events = recording.events
        let stop = try #require(events.firstIndex { $0.kind == .mark("stop") })
        let logSyncs = events[stop...].filter { event in
            if case .syncBegan = event.kind { event.path.hasSuffix(".log") } else { false }
        }
        #expect(logSyncs.isEmpty)
        for (partition, size) in sizes.enumerated() {
            let log = "\(directory.path)/t-\(partition)/00000000000000000000.log"
            #expect(recording.trace.isDurable(log, 0..<Int64(size)))
        }
    }
}
