import MartletAdmin
import MartletClient
import MartletClocks
import MartletTesting
import Testing

@testable import MartletStreams

private let input = Topic("input", key: .string, value: .int64)

private func counting(key: Serde<String>) -> Topology {
    Topology { $0.stream(from: input).count(in: Store("s", key: key, value: .int64)) }
}

private func windows(size: Int = 60, advance: Int? = nil, grace: Int = 10) -> Topology {
    let store = WindowStore(
        "s", size: .seconds(size), advance: advance.map { .seconds($0) }, grace: .seconds(grace), key: .string,
        value: .int64)
    return Topology { $0.stream(from: input).count(in: store) }
}

private func sessions(gap: Int = 60) -> Topology {
    let store = SessionStore("s", gap: .seconds(gap), grace: .seconds(10), key: .string, value: .int64)
    return Topology { $0.stream(from: input).count(in: store) }
}

private func repartitioning(key: Serde<String>) -> Topology {
    Topology {
        $0.stream(from: input).repartition("r", key: key, value: .int64).count(
            in: Store("s", key: .string, value: .int64))
    }
}

/// Both directions can decode the other's bytes, and encode them in the same way again.
private let reversed = Serde<String>(
    encode: { text, _ in text.utf8.reversed() },
    decode: { bytes, _ in String(decoding: bytes.reversed(), as: UTF8.self) })

private let irreversible = Serde<String>(
    encode: { text, _ in [UInt8(text.count)] }, decode: { _, _ in throw Planned() })

/// The first task of one topology writes its stores, and that of another one opens them.
struct StoreSignatureTests {
    private let database: StateDatabase

    init() throws { database = try StateDatabase(directory: nil) }

    @discardableResult
    private func open(_ topology: Topology, partitionCount: Int = 1) async throws -> StreamTask {
        let plan = try topology.makePlan(applicationID: "test")
        let settings = StreamTask.Settings(
            errorPolicy: .stop, latePolicy: .stop, producer: .init(), maximumTimeAhead: nil,
            partitionCount: partitionCount)
        let task = try StreamTask(of: plan.subtopologies[0], partition: 0, plan: plan, settings: settings) { index, _ in
            let changelog = Changelog(
                topic: plan.stores[index].name, topicID: "", validityMs: 0, maximumRecordBytes: 999)
            return try PartitionStore(changelog: changelog, partition: 0, database: database)
        }
        try await task.verifyStores()
        return task
    }

    /// - Parameter isSigned: false for the state of an earlier version.
    private func write(_ topology: Topology, isSigned: Bool = true, partitionCount: Int = 1) async throws {
        let task = try await open(topology, partitionCount: partitionCount)
        let record = try await input.record(key: "ann", value: 1, timestamp: time(61_000))
        task.inputs[0].append(ConsumerRecord(record), size: 1)
        _ = try await task.process(at: TaskTime(wallTime: WallTime(timestamp: 100_000)), limit: .max) { false }
        for store in task.stores {
            if !isSigned { try store.write(nil, to: store.slot(for: StoreKey.signature)) }
            store.didCommit(lastRecord: nil, startedAt: WallTime(timestamp: 0))
            try store.save(emptyingCache: true)
        }
    }

    private func expectRefusal(of topology: Topology, partitionCount: Int = 1) async {
        let error = await #expect(throws: StreamsError.self) {
            _ = try await open(topology, partitionCount: partitionCount)
        }
        #expect(error?.code == .incompatibleTopic && error?.description.contains("undo the change") == true)
    }

    @Test(arguments: [true, false]) func otherWindowsAreRefused(isSigned: Bool) async throws {
        try await write(windows(), isSigned: isSigned)
        try await open(windows())
        for changed in [windows(size: 300), windows(advance: 40), windows(grace: 20)] {
            await expectRefusal(of: changed)
        }
    }

    @Test(arguments: [true, false]) func anotherGapIsRefused(isSigned: Bool) async throws {
        try await write(sessions(), isSigned: isSigned)
        try await open(sessions())
        await expectRefusal(of: sessions(gap: 30))
    }

    @Test func anotherOperatorAndMorePartitionsAreRefused() async throws {
        try await write(counting(key: .string))
        await expectRefusal(of: sessions())
        await expectRefusal(of: counting(key: .string), partitionCount: 2)
    }

    @Test(arguments: 0..<3, [false, true]) func onlyTheSameEncodingOfKeysIsAccepted(stored: Int, isSent: Bool)
        async throws
    {
        let topologies = [.string, .json(String.self), reversed, irreversible].map(isSent ? repartitioning : counting)
        try await write(topologies[stored])
        try await open(topologies[stored])
        for other in topologies.indices where other != stored { await expectRefusal(of: topologies[other]) }
    }

    @Test func aSerdeThatCannotDecodeItsKeysIsAccepted() async throws {
        try await write(counting(key: irreversible))
        try await open(counting(key: irreversible))
        await expectRefusal(of: counting(key: .string))
    }

    /// The task has partition 0, which is blank, and only partition 1 has state.
    @Test(.timeLimit(.minutes(3))) func aBlankPartitionHasToFitTheOthers() async throws {
        try await write(windows(), partitionCount: 2)
        let signed = try await open(windows(), partitionCount: 2).stores[0]
        let signature = try #require(try signed.committedEntry(for: StoreKey.signature))
        let broker = try TestBroker()
        defer { broker.stop() }
        try await KafkaClient.withClient(broker.clientConfiguration) { client in
            @Sendable func verify(_ topology: Topology) async throws {
                let blank = try await StoreSignatureTests().open(topology, partitionCount: 2)
                try await blank.verifyBlankStores(client: client)
            }
            try await client.admin.createTopic("s", partitions: 2)
            try await verify(windows(size: 300))
            try await client.producer.send(
                ProducerRecord(topic: "s", key: StoreKey.signature, value: signature.changelogValue, partition: 1))
            try await verify(windows())
            let error = await #expect(throws: StreamsError.self) { try await verify(windows(size: 300)) }
            #expect(error?.description.contains("store s has windows of 60000 ms") == true)
        }
    }

    /// An earlier version has written the elements of a set in any order.
    @Test func anEarlierVersionsKeyThatWouldGetOtherBytesIsRefused() async throws {
        let sorting = Serde<String>(
            encode: { text, _ in text.utf8.sorted(by: >) },
            decode: { bytes, _ in String(decoding: bytes, as: UTF8.self) })
        try await write(counting(key: .string), isSigned: false)
        try await open(counting(key: .string))
        await expectRefusal(of: counting(key: sorting))
    }
}
