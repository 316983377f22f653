import MartletBroker
import MartletBytes
import MartletConfiguration
import MartletFiles
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletSimulatedDisk
import Testing

/// A disk that fails once: afterwards no shard may acknowledge writes to it.
@Suite struct FailedDiskTests {
    private let disk = SimulatedFileSystem()

    /// Without a write-ahead log by default, so that the next produce meets the failed sync of a segment.
    private func start(shards: Int, writeAheadBytes: Int = 0, on disk: SimulatedFileSystem? = nil) throws
        -> BrokerServer
    {
        var input = ConfigurationInput()
        input.arguments = [
            .init(key: "listeners", value: "PLAINTEXT://127.0.0.1:0"), .init(key: "log.dirs", value: "/data"),
            .init(key: "martlet.shards", value: "\(shards)"),
            .init(key: "martlet.wal.max.bytes", value: "\(writeAheadBytes)"),
        ]
        return try BrokerServer.start(BrokerConfiguration(input), fileSystem: disk ?? self.disk)
    }

    /// It has more queries than are read at a time.
    @Test func aFailedReadOfATimestampIsAnError() throws {
        let server = try start(shards: 1)
        defer { server.stop() }
        let client = try WireClient(port: try #require(server.endpoints.first).port)
        try client.createTopic("t", settings: ["message.timestamp.type": "LogAppendTime"])
        for _ in 0..<20 { #expect(try client.produce([1], to: "t").error == .none) }
        let queries = (Int64(0)...20).map { DescribeLagRequest.LogQuery(topic: "t", partition: 0, offset: $0) }
        let rows = try client.call(DescribeLagRequest(logs: queries), version: 0).logs
        #expect(rows.allSatisfy { $0.errorCode == .none && $0.highWatermark == 20 })
        #expect(rows.firstIndex { $0.timestamp == -1 } == 20)

        disk.withFaults { $0.script(.readCached, on: ".log", .cold) }
        disk.withFaults { $0.script(.read, on: ".log", .broken) }
        let failed = try client.call(DescribeLagRequest(logs: [queries[0]]), version: 0).logs
        #expect(failed.map(\.errorCode) == [.kafkaStorageError])
    }

    /// An error in a directory concerns all shards that use it, also those that had requested no sync at that time.
    @Test(arguments: [FileOperation.sync, .write]) func oneFailureStopsEveryShard(operation: FileOperation) throws {
        let server = try start(shards: 2)
        defer { server.stop() }
        let client = try WireClient(port: try #require(server.endpoints.first).port)
        try client.createTopic("t", partitions: 8)
        for partition in Int32(0)..<8 {
            #expect(try client.produce([1], to: "t", partition: partition).error == .none)
        }
        disk.withFaults { $0.script(operation, on: ".log", .broken) }
        #expect(try client.produce([2], to: "t", partition: 0).error == .kafkaStorageError)
        for partition in Int32(0)..<8 {
            #expect(try client.produce([3], to: "t", partition: partition).error == .kafkaStorageError)
            let fetched = try client.fetch("t", partition: partition, from: 0)
            #expect(fetched.error == .none)
            #expect(fetched.highWatermark == 1)
        }
    }

    /// The sync of a segment fails in a checkpoint, long after its records were acknowledged: no file may be recycled then.
    @Test(arguments: [".wal", ".log"]) func aFailedSyncWithAWriteAheadLogLosesNothing(suffix: String) throws {
        let server = try start(shards: 1, writeAheadBytes: 128 << 10)
        let client = try WireClient(port: try #require(server.endpoints.first).port)
        try client.createTopic("t", partitions: 2)
        var acknowledged: Int64 = 0
        func produceRound() throws -> Bool {
            try #require(acknowledged < 10_000)
            guard try produce(client, partitions: 2) == [.none, .none] else { return false }
            acknowledged += 1
            return true
        }
        while (try? disk.list("/data/write-ahead-log").count) != 8 { try #require(try produceRound()) }
        disk.withFaults { $0.script(.sync, on: suffix, .broken, skipping: 5) }
        while try produceRound() {}
        #expect(try produce(client, partitions: 2) == [.kafkaStorageError, .kafkaStorageError])
        server.stop()
        var generator = SeededGenerator(seed: 1)
        let restarted = try start(shards: 1, on: disk.crash(using: &generator, isJournaled: false))
        defer { restarted.stop() }
        let consumer = try WireClient(port: try #require(restarted.endpoints.first).port)
        for partition in Int32(0)..<2 {
            #expect(try consumer.fetch("t", partition: partition, from: 0).highWatermark >= acknowledged)
        }
    }

    /// The kernel reports a lost page once to each open file. Another process that syncs the file system first does not
    /// hide the error from the broker.
    @Test func anErrorThatSomebodyElseWasToldOfIsMet() throws {
        let server = try start(shards: 1)
        defer { server.stop() }
        let client = try WireClient(port: try #require(server.endpoints.first).port)
        try client.createTopic("t", partitions: 8)
        #expect(try produce(client, partitions: 8).allSatisfy { $0 == .none })
        disk.withFaults { $0.script(.syncFileSystem, .broken) }
        let other = try disk.volume(of: "/")
        #expect(throws: FileError.self) { try other.sync() }
        // A slow broker may spread the writes over rounds so small that each syncs its files one by one.
        let isErrorMet = try (0..<100).contains { _ in try produce(client, partitions: 8).contains(.kafkaStorageError) }
        #expect(isErrorMet)
        #expect(try produce(client, partitions: 8).allSatisfy { $0 == .kafkaStorageError })
    }

    /// A failed sync may have lost records of any shard. A clean stop must not sync the rest and regard these records
    /// as durable.
    @Test func aCleanStopTrustsNoDiskThatHasFailed() throws {
        let server = try start(shards: 2)
        let client = try WireClient(port: try #require(server.endpoints.first).port)
        try client.createTopic("t", partitions: 16)
        try client.createTopic("lazy", partitions: 4, settings: ["flush.messages": "1000"])
        for partition in Int32(0)..<4 {
            #expect(try client.produce([1], to: "lazy", partition: partition).error == .none)
        }
        disk.withFaults { $0.script(.syncFileSystem, .broken) }
        #expect(try produce(client, partitions: 16).contains(.kafkaStorageError))
        server.stop()

        let file = try disk.open("/data/recovery-point-offset-checkpoint", .read)
        var bytes = [UInt8](repeating: 0, count: Int(try file.size()))
        _ = try bytes.withUnsafeMutableBytes { try file.read(into: $0, at: 0) }
        let lines = String(decoding: bytes, as: UTF8.self).split(separator: "\n")
        #expect(lines.filter { $0.hasPrefix("lazy ") && $0.split(separator: " ")[2] != "0" } == [])
    }

    /// One batch for each partition in one request, so that one round syncs them all.
    private func produce(_ client: WireClient, partitions: Int32) throws -> [ErrorCode] {
        let batch = WireClient.batch([7])
        try client.send(.produce, version: 7) { (writer) throws(EncodeError) in
            try writer.write(nil as String?, compact: false)
            writer.write(Int16(-1))
            writer.write(Int32(10_000))
            writer.write(Int32(1))
            try writer.write("t", compact: false)
            writer.write(partitions)
            for partition in 0..<partitions {
                writer.write(partition)
                try writer.write(batch, compact: false)
            }
        }
        return try client.receive(.produce, version: 7) { (cursor) throws(DecodeError) in
            try cursor.skip(4)
            _ = try cursor.string(compact: false)
            var errors: [ErrorCode] = []
            for _ in 0..<(try cursor.int32()) {
                try cursor.skip(4)
                errors.append(ErrorCode(rawValue: try cursor.int16()))
                try cursor.skip(24)
            }
            return errors
        }
    }
}
