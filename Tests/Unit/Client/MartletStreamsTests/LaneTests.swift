import MartletClient
import MartletClocks
import Testing

@testable import MartletStreams

/// One record waits for its table, whose reader is caught up and yet has not reached the end.
struct LaneTests {
    /// Lets a minute pass, and returns the second in which the record was joined.
    ///
    /// - Parameter table: for each second, how far a reader of committed records gets, and where the log ends.
    private func secondOfJoin(table: (Int64) -> (stable: Int64, end: Int64)) async throws -> Int64? {
        let events = Topic("events", key: .string, value: .int64)
        let rows = Topic("rows", key: .string, value: .int64)
        let topology = Topology { builder in
            let stream = builder.stream(from: events)
            let values = builder.table(from: rows, in: Store("values", key: .string, value: .int64))
            stream.leftJoin(values) { value, _ in value }.write(to: Topic("joined", key: .string, value: .int64))
        }
        let task = try makeTask(of: topology)
        let record = try await events.record(key: "a", value: 1, timestamp: time(1))
        task.inputs[0].append(ConsumerRecord(record), size: 1)
        task.inputs[0].fetchedOffset = 1
        for input in task.inputs { input.lag = 0 }

        for second in 0..<60 as Range<Int64> {
            task.inputs[1].fetchedOffset = table(second).stable
            _ = try await task.process(at: TaskTime(wallTime: WallTime(timestamp: second * 1_000)), limit: .max) {
                false
            }
            if task.counts.records == 1 { return second }
            for lane in task.lanes { lane.takeRequest()?.ends = [0: 1, 1: table(second).end] }
        }
        return nil
    }

    private func makeTask(of topology: Topology) throws -> StreamTask {
        let plan = try topology.makePlan(applicationID: "test")
        let database = try StateDatabase(directory: nil)
        let settings = StreamTask.Settings(
            errorPolicy: .stop, latePolicy: .stop, producer: .init(), maximumTimeAhead: nil, partitionCount: 1)
        return try StreamTask(of: plan.subtopologies[0], partition: 0, plan: plan, settings: settings) { index, _ in
            let changelog = Changelog(
                topic: plan.stores[index].name, topicID: "", validityMs: 0, maximumRecordBytes: 999)
            return try PartitionStore(changelog: changelog, partition: 0, database: database)
        }
    }

    @Test func overlappingTransactionsDelayAJoinOnlyUntilTheFirstOnesHaveEnded() async throws {
        let joined = try await secondOfJoin { second in (stable: second, end: second + 30) }
        #expect(joined == 30)
    }

    @Test func aJoinGoesOnAfterTheEndOfItsTableHasFallen() async throws {
        let joined = try await secondOfJoin { second in (stable: 50, end: second == 0 ? 100 : 50) }
        #expect(joined != nil)
    }
}
