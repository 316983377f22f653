public import FoundationEssentials
import MartletBytes
import MartletKafkaClientCore

/// A record that was read. ``Topic/decode(_:)`` gives its key and value their types.
///
/// It keeps the memory of the records that were fetched with it alive. ``key``, ``value`` and ``headers`` are copies, which do not.
public struct ConsumerRecord: Sendable, CustomStringConvertible {
    let chunk: FetchedChunk
    let index: Int
    var ticket = RecordTicket.none

    /// The consumer's position after this record.
    var nextOffset: Int64 { chunk.position(after: index + 1).offset }
    /// Milliseconds since 1970; negative if it has none.
    package var timestampMs: Int64 { chunk.entries[index].timestamp }

    public var topic: String { chunk.partition.topic }
    public var partition: Int { Int(chunk.partition.partition) }
    public var topicPartition: TopicPartition { TopicPartition(chunk.partition) }
    public var offset: Int64 { chunk.entries[index].offset }
    /// The position from which this record is read again.
    public var position: LogPosition { LogPosition(chunk.position(after: index)) }
    /// The position after this record. Commit or store it when the record is processed.
    public var nextPosition: LogPosition {
        let leaderEpoch = chunk.entries[index].leaderEpoch
        return LogPosition(CoreLogPosition(topicID: chunk.end.topicID, offset: offset + 1, leaderEpoch: leaderEpoch))
    }
    /// The producer's time, or with `message.timestamp.type=LogAppendTime` the broker's; nil if it has none.
    public var timestamp: Date? {
        chunk.entries[index].timestamp < 0 ? nil : Date(milliseconds: chunk.entries[index].timestamp)
    }
    public var key: [UInt8]? { chunk.copy(of: chunk.entries[index].key) }
    /// Nil is a tombstone.
    public var value: [UInt8]? { chunk.copy(of: chunk.entries[index].value) }
    public var headers: [Header] { chunk.headers(of: chunk.entries[index]) }

    /// Lends the value for the duration of `body`, without the copy that ``value`` makes.
    ///
    /// - Throws: what `body` throws.
    public func withUnsafeValue<Result>(_ body: (UnsafeRawBufferPointer?) throws -> Result) rethrows -> Result {
        try chunk.withBytes(of: chunk.entries[index].value, body)
    }

    /// Its place, such as `orders-3@42`.
    public var description: String { "\(chunk.partition)@\(offset)" }
}

extension ConsumerRecord {
    /// Makes a record for a unit test, without a broker. Marking it does nothing, and no transaction can consume it.
    public init(
        topic: String, partition: Int = 0, offset: Int64 = 0, key: [UInt8]? = nil, value: [UInt8]?,
        headers: [Header] = [], timestamp: Date? = nil
    ) {
        var builder = FetchedChunk.Builder(capacity: 0)
        Self.lend(key, value) { key, value in
            builder.append(
                offset: min(offset, .max - 1), leaderEpoch: -1, timestamp: timestamp?.milliseconds ?? -1, key: key,
                value: value, headerCount: headers.count)
        }
        for header in headers {
            Self.lend(Array(header.key.utf8), header.value) { builder.appendHeader(key: $0, value: $1) }
        }
        self.init(chunk: builder.finish(TopicPartition(topic, partition).core, at: .unverified(offset: .max)), index: 0)
    }

    /// Makes a record for a unit test as if `record` had been written, and read at this offset.
    public init(_ record: ProducerRecord, offset: Int64 = 0) {
        self.init(
            topic: record.topic, partition: record.partition ?? 0, offset: offset, key: record.key, value: record.value,
            headers: record.headers, timestamp: record.timestamp)
    }

    private static func lend(
        _ key: [UInt8]?, _ value: [UInt8]?, to body: (UnsafeRawBufferPointer?, UnsafeRawBufferPointer?) -> Void
    ) {
        (key ?? []).withUnsafeBytes { keyBytes in
            (value ?? []).withUnsafeBytes { valueBytes in
                body(key == nil ? nil : keyBytes, value == nil ? nil : valueBytes)
            }
        }
    }
}

/// One or more consecutive records of one partition.
public struct ConsumerBatch: RandomAccessCollection, Sendable {
    let chunk: FetchedChunk
    let range: Range<Int>
    let firstTicket: RecordTicket

    /// Its share of the chunk's memory, in bytes.
    package var size: Int { chunk.size * range.count / chunk.entries.count }

    public var topicPartition: TopicPartition { TopicPartition(chunk.partition) }
    public var startIndex: Int { 0 }
    public var endIndex: Int { range.count }

    public subscript(index: Int) -> ConsumerRecord {
        var ticket = firstTicket
        ticket.number += index
        return ConsumerRecord(chunk: chunk, index: range[range.lowerBound + index], ticket: ticket)
    }
}

/// Records, or a change of what a consumer reads.
public enum ConsumerEvent: Sendable {
    case records(ConsumerBatch)
    /// The group has added these partitions to the member's. Their records come after this: it is the time to load their state, or to seek.
    case assigned([TopicPartition])
    /// The group takes these partitions away, and waits until the next event is requested: it is the last chance to
    /// mark or commit their records.
    case revoked([TopicPartition])
    /// These partitions may belong to another member already, and cannot be committed.
    case lost([TopicPartition])
    /// The offset is not in the log, usually because of retention. Reading goes on at ``KafkaConsumer/Configuration/offsetReset``.
    /// After an unclean election it goes on at the offset to which the log was truncated.
    case offsetReset(TopicPartition, from: Int64)
}
