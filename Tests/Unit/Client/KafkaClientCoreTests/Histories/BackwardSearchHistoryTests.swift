import MartletBytes
import MartletKafkaClientCore
import MartletRuntime
import MartletScriptedLinks
import Testing

@testable import MartletTopicRecords

/// A search from the newest record goes on after its log has changed. It has yet to read a to d.
struct BackwardSearchHistoryTests {
    @Test(arguments: [LogHistory.truncation, .restore, .cleanElection])
    func itFailsIfTheRestWasReplaced(after history: LogHistory) throws {
        let log = ChangingLog()
        var selection = RecordSelection(
            topic: log.partition.topic, topicID: log.topicID, ranges: [log.partition: 0..<4], unavailable: [])
        selection.leaderEpochs[log.partition] = 2
        log.apply(history)

        var outcome: Result<[Int64], ClientError>?
        let search = NewestFirstSearch<Int64>(
            selection, filter: RecordFilter(RecordConditions()), isolationLevel: .readUncommitted, limit: 10,
            maximumBytes: 1 << 20, client: log.test.client, makeCopier: { { record, _ in record.offset } },
            completion: { outcome = $0.map(\.records) })
        search.start()
        log.test.loop.run(limit: .seconds(10))
        switch try #require(outcome) {
        case .success(let offsets): #expect(history == .cleanElection && offsets == [3, 2, 1, 0])
        case .failure(let error): #expect(history != .cleanElection && error.code == .logTruncated)
        }
    }
}
