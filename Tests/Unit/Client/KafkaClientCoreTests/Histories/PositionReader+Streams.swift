import FoundationEssentials
import MartletBytes
import MartletClient
import MartletTestSupport

@testable import MartletStreams

extension PositionReader {
    /// Restores a store from the log as its changelog, and saves it. The steps after that are those of `AssignedTask`.
    func storeCheckpoint(of log: ChangingLog) throws -> Resume {
        let database = try StateDatabase(directory: nil)
        func openStore() throws -> PartitionStore {
            let changelog = Changelog(
                topic: log.partition.topic, topicID: log.topicID.description, validityMs: 1_000,
                maximumRecordBytes: 1_000)
            return try PartitionStore(changelog: changelog, partition: 0, database: database)
        }
        func records(from offset: Int64) -> [ConsumerRecord] {
            log.records.filter { $0.offset >= offset }.map {
                ConsumerRecord(
                    topic: log.partition.topic, offset: $0.offset, key: $0.letter.bytes, value: nil,
                    timestamp: Date(milliseconds: $0.timestamp))
            }
        }
        let store = try openStore()
        try store.reset(now: 0)
        for record in records(from: 0) { try store.restore(record) }
        try store.save(emptyingCache: true)
        return {
            let reopened = try openStore()
            guard reopened.reasonToReset(now: 0) == nil, let last = reopened.checkpoint.lastRecord,
                let first = records(from: last.offset).first, ChangelogPosition(of: first) == last
            else { return log.letters(from: 0) }
            return log.letters(from: last.offset + 1)
        }
    }
}
