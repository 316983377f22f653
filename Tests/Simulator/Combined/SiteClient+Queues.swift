import MartletAdminCore
import MartletBytes
import MartletKafkaClientCore
import MartletKafkaConnections
import MartletKafkaMessages
import MartletKafkaProtocol
import MartletRecords
import MartletRuntime

/// What the headers of a dead letter say.
struct ObservedDeadLetter {
    /// The letter's own offset in the dead-letter topic.
    let offset: Int64
    /// The record that has died, like `topic-0@17`.
    let job: String
    let deliveryCount: Int
    let time: WallTime

    init(_ record: ConsumedRecord) {
        func text(_ name: DeadLetterHeader) -> String {
            let header = record.headers.first { DeadLetterHeader(key: $0.key) == name }
            guard let value = header?.value else { return "" }
            return String(decoding: value, as: UTF8.self)
        }
        offset = record.offset
        job = "\(text(.topic))-\(text(.partition))@\(text(.offset))"
        deliveryCount = Int(text(.deliveryCount)) ?? .max
        time = WallTime(timestamp: record.timestamp)
    }
}

extension SiteClient {
    func progress(ofShareGroup group: String) throws -> [TopicPartition: ShareProgress] {
        try call { $0.client.admin.groups.progress(ofShareGroup: group, completion: $1) }
    }

    /// Throws `NotYet` unless the group has finished all records of the partitions.
    func checkIsAtEnd(shareGroup group: String, of partitions: [TopicPartition]) throws {
        let progress = try progress(ofShareGroup: group)
        for partition in partitions {
            let log = try bounds(of: partition)
            guard let state = progress[partition] else { throw NotYet("\(group) has no state in \(partition)") }
            guard state.start == log.upperBound else {
                throw NotYet("\(group) is not at \(log.upperBound), the end of \(partition): \(state)")
            }
        }
    }

    func readDeadLetters(in partitions: [TopicPartition]) throws -> [ObservedDeadLetter] {
        try readRecords(in: partitions) { record, _ in ObservedDeadLetter(record) }
    }

    /// Reads the partitions from their starts to their present ends, and returns a row for each record.
    func readRecords<Row: Sendable>(
        in partitions: [TopicPartition], makeRow: @escaping @Sendable (ConsumedRecord, TopicPartition) -> Row
    ) throws -> [Row] {
        try readRecords(at: bounds(ofAll: partitions), makeRow: makeRow)
    }

    /// Returns a row for each committed record at these offsets.
    func readRecords<Row: Sendable>(
        at ranges: OffsetRanges, makeRow: @escaping @Sendable (ConsumedRecord, TopicPartition) -> Row
    ) throws -> [Row] {
        try call { links, done in
            var rows: [Row] = []
            // Its own completion keeps the reader alive.
            var reader: RangeReader?
            reader = RangeReader(ranges.mapValues(LogRange.unverified), client: links.client) { record, partition in
                rows.append(makeRow(record, partition))
                return true
            } completion: { result in
                guard reader != nil else { return }
                reader = nil
                done(result.map { rows })
            }
        }
    }

    func bounds(ofAll partitions: [TopicPartition]) throws -> OffsetRanges {
        try call { $0.client.bounds(of: partitions, completion: $1) }
    }
}
