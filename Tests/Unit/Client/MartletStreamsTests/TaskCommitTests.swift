import MartletClient
import MartletClocks
import Testing

@testable import MartletStreams

private let input = Topic("input", key: .string, value: .int64)
private let output = Topic("output", key: .string, value: .int64)

/// One task, whose commits, restarts and barriers the test makes itself.
struct TaskCommitTests {
    enum Interruption: CaseIterable { case none, abort, restart }

    private let now = TaskTime(wallTime: WallTime(timestamp: 1_000_000))
    private let database: StateDatabase

    init() throws { database = try StateDatabase(directory: nil) }

    /// Opens a task of the last subtopology.
    private func open(_ topology: Topology) throws -> StreamTask {
        let plan = try topology.makePlan(applicationID: "test")
        let settings = StreamTask.Settings(
            errorPolicy: .stop, latePolicy: .stop, producer: .init(), maximumTimeAhead: nil, partitionCount: 1)
        let subtopology = try #require(plan.subtopologies.last)
        let task = try StreamTask(of: subtopology, partition: 0, plan: plan, settings: settings) { index, _ in
            let changelog = Changelog(
                topic: plan.stores[index].name, topicID: "", validityMs: 0, maximumRecordBytes: 999)
            return try PartitionStore(changelog: changelog, partition: 0, database: database)
        }
        for store in task.stores {
            try store.finishRestoring(startedAt: WallTime(timestamp: 0), now: WallTime(timestamp: 0))
        }
        return task
    }

    private func fetch(_ records: [ProducerRecord], from start: Int64, into task: StreamTask) {
        for offset in Int(start)..<records.count {
            task.inputs[0].append(ConsumerRecord(records[offset], offset: Int64(offset)), size: 1)
        }
        task.inputs[0].fetchedOffset = Int64(records.count)
        task.inputs[0].lag = 0
    }

    /// Returns the results.
    private func commit(_ task: StreamTask) async throws -> [String] {
        var results: [String] = []
        for record in task.outputs.records {
            let (key, value) = try await output.decode(ConsumerRecord(record))
            results.append("\(key) \(value)")
        }
        task.clearOutputs()
        for store in task.stores {
            _ = try store.changelogRecords()
            store.didCommit(lastRecord: nil, startedAt: WallTime(timestamp: 0))
            try store.save(emptyingCache: true)
        }
        return results
    }

    @Test(arguments: Interruption.allCases)
    func anOffsetWaitsForTheWindowsThatItsRecordCloses(interruption: Interruption) async throws {
        let store = WindowStore("s", size: .seconds(1), grace: .zero, key: .string, value: .int64)
        let topology = Topology {
            $0.stream(from: input).count(in: store).finalResults.map { ($0.key, $1) }.write(to: output)
        }
        var records: [ProducerRecord] = []
        for (key, milliseconds) in [("a", 1), ("b", 2), ("c", 3), ("d", 1_000), ("e", 2_000)] as [(String, Int64)] {
            records.append(try await input.record(key: key, value: 0, timestamp: time(milliseconds)))
        }
        var task = try open(topology)
        fetch(records, from: 0, into: task)
        var results: [String] = []
        for _ in 0..<20 {
            _ = try await task.process(at: now, limit: .max) { true }
            results += try await commit(task)
            let offset = task.inputs[0].processedOffset
            #expect(results.count >= [0, 0, 0, 0, 3, 4][Int(offset)])
            switch interruption {
            case .none: continue
            case .abort:
                _ = try await task.process(at: now, limit: .max) { false }
                task.rollBack()
            case .restart: task = try open(topology)
            }
            fetch(records, from: offset, into: task)
        }
        #expect(results == ["a 1", "b 1", "c 1", "d 1"])
        #expect(task.inputs[0].processedOffset == 5)
    }

    /// The task runs for two seconds around each full hour.
    @Test func aHistoryExpiresBesideAQuietStreamInSpiteOfRestarts() async throws {
        let rows = Topic("rows", key: .string, value: .int64)
        let store = Store("s", history: .milliseconds(100), key: .string, value: .int64)
        let topology = Topology { builder in
            let table = builder.table(from: rows, in: store)
            builder.stream(from: input).leftJoin(table) { value, _ in value }.write(to: output)
        }
        let row = try await rows.record(key: "a", value: 1, timestamp: time(1_000))
        var watermarks: [Int64] = []
        for hour in [1, 2] as [Int64] {
            let task = try open(topology)
            if hour == 1 { fetch([row], from: 0, into: task) }
            for input in task.inputs { input.lag = 0 }
            for second in [hour * 3_600 - 1, hour * 3_600 + 1] {
                let clock = TaskTime(wallTime: WallTime(timestamp: second * 1_000))
                _ = try await task.process(at: clock, limit: .max) { false }
            }
            _ = try await commit(task)
            watermarks.append(task.stores[0].watermark)
        }
        #expect(watermarks == [-1, 900])
    }

    /// An earlier version has written the first three records.
    @Test func noRecordOvertakesARepartitionedOneWithoutAStamp() async throws {
        let topology = Topology {
            $0.stream(from: input).repartition("r", key: .string, value: .int64)
                .aggregate(in: Store("s", key: .string, value: .int64), initial: 0) { $0 = $0 * 10 + $1 }
                .changes.mapValues { _, value in value ?? 0 }.write(to: output)
        }
        var records: [ProducerRecord] = []
        for (value, milliseconds) in [(1, 30), (2, 10), (3, 20), (4, 5)] as [(Int64, Int64)] {
            records.append(try await input.record(key: "a", value: value, timestamp: time(milliseconds)))
        }
        let stamp = SenderStamp(senderTime: 5, partition: 0, eventTime: 5, emissionTime: 0)
        records[3].headers.append(Header(SenderStamp.headerName, stamp.bytes))
        let task = try open(topology)
        fetch(records, from: 0, into: task)
        _ = try await task.process(at: now, limit: .max) { false }
        task.lanes[0].takeRequest()?.ends = [task.inputs[0].source: 4]
        _ = try await task.process(at: now, limit: .max) { false }
        #expect(try await commit(task) == ["a 1", "a 12", "a 123", "a 1234"])
    }
}
